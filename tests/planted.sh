#!/usr/bin/env bash
# Plants a bug in the storage or live nodes and shows that the robustness runs catch it: each is a substitution in
# one file, compiled through an overlay, so that the tree stays as it is.
#
#   tests/planted.sh <folder of the binaries> [runs]
#   tests/planted.sh fits    only looks whether the substitutions still fit their files
set -euo pipefail
bin=$(realpath "$1") runs=${2:-6}
[ "$1" = fits ] && fits=1 || fits=
root=$(git rev-parse --show-toplevel)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# plant <name> <role>/<file in its folder internal> <perl substitution> <faults> [further flags of the robustness runs]
plant() {
  local name=$1 role=${2%%/*} change=$3 faults=$4
  local file=$root/services/$role/internal/${2#*/}
  mkdir -p "$work/bin"
  perl -0pe "$change" "$file" > "$work/planted.go"
  if cmp -s "$file" "$work/planted.go"; then echo "planted: $name no longer fits $2"; exit 1; fi
  [ -z "$fits" ] || return 0
  printf '{"Replace":{"%s":"%s"}}' "$file" "$work/planted.go" > "$work/overlay.json"
  cp -f "$bin"/kalamdb-{storage,query,live,gateway} "$work/bin/"
  go build -overlay "$work/overlay.json" -tags duckdb_arrow -o "$work/bin/kalamdb-$role" "$root/services/allinone/cmd/kalamdb"
  local result=0
  "$work/robustness" -bin "$work/bin" -target cluster -keep "$work/logs-$name" \
    -recovery=false -erasure=false -disks=false -runs "$runs" -duration 25s -seed 1 -faults "$faults" "${@:5}" > "$work/out" 2>&1 || result=$?
  # A node that did not start, or a statement that failed, proves nothing: 3 says that the cluster gave a wrong answer.
  case $result in
    0) echo "planted: $name was NOT caught"; cat "$work/out"; exit 1 ;;
    3) echo "planted: $name was caught: $(grep -m1 FAILED "$work/out" | cut -c1-200)" ;;
    *) echo "planted: $name broke something else"; cat "$work/out"; exit 1 ;;
  esac
}

[ -n "$fits" ] || go build -tags duckdb_arrow -o "$work/robustness" "$root/tests/cmd/robustness"

plant "acknowledged before a majority has it" storage/shard/write.go \
  's/(future := s\.group\.Load\(\)\.Propose\(encoded\)\n)/$1\tpend.finish(nil)\n/' kill-storage,pause-storage
plant "a transaction is committed though what it read has changed" storage/shard/write.go \
  's/s\.checkReads\(reads\)/s.checkReads(nil)/' kill-query
plant "reads without asking whether it still leads" storage/raftgroup/verify.go \
  's/if g\.soleVoter\(\) \{/if true {/' pause-storage
# Subscriptions to counts would end with an error: the live node notices a row that leaves a count without having come.
plant "one change in 997 is not handed out" storage/watch/hub.go \
  's/h\.inBatch = true\n\treturn/h.inBatch = true\n\tif ch.GetSeq()%997 == 3 {\n\t\treturn true\n\t}\n\treturn/' kill-live -results=false
plant "a request that was done is done again" storage/shard/request.go \
  's/\t\t\tl\.n\+\+\n//' kill-query,kill-storage,pause-query
# Not counting a change would not do: the live node notices that itself, and ends the subscription with an error.
plant "one change in 97 of a result is not told" live/group/kept.go \
  's/(k\.position = ch\.GetSeq\(\)\n)(\tp\.tell)/$1\tif ch.GetSeq()%97 == 3 {\n\t\treturn\n\t}\n$2/' kill-live
plant "of two additions to a text within a frame the first is lost" live/group/frame.go \
  's/c = earlier\.Join\(c\)/_ = earlier/' kill-live
