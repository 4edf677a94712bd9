#!/usr/bin/env bash
# Measures everyday statements beside PostgreSQL: a chat's queries on USER and on SHARED tables, then sysbench's reads and
# single statements. A missed target is reported in the figures and does not fail the script.
#
#   tests/everyday.sh <server> <folder with everyday.py and chat.sql> [chat | sysbench]
set -euo pipefail
server=$(realpath "$1") folder=$2 only=${3:-}
pg=/usr/lib/postgresql/15/bin
[ -x $pg/pgbench ] || { echo "PostgreSQL 15 is needed (Debian: apt-get install postgresql)"; exit 1; }
[ "$only" = chat ] || command -v sysbench >/dev/null || { echo "sysbench is needed (Debian: apt-get install sysbench)"; exit 1; }
[ "$only" = sysbench ] || [ -e "$folder/everyday.py" ] || { echo "$folder has no everyday.py: name its folder with EVERYDAY=<folder>"; exit 1; }

port=${PORT:-25400} password=everyday-$RANDOM$RANDOM work=$(mktemp -d)
as_postgres() { if [ "$(id -u)" = 0 ]; then (cd / && setpriv --reuid=postgres --regid=postgres --clear-groups "$@"); else "$@"; fi; }
stop() {
  [ ! -e "$work/pg/data/postmaster.pid" ] || as_postgres $pg/pg_ctl -D "$work/pg/data" -m immediate stop >/dev/null
  kill "$pid" && wait "$pid"
  rm -rf "$work"
}
KALAMDB_ROOT_PASSWORD=$password "$server" --storage.data_path "$work/data" --server.port "$port" --server.grpc_port $((port + 1)) \
  --server.ops_port $((port + 2)) --server.pg_port $((port + 3)) --rate_limit.max_queries_per_sec 0 \
  --rate_limit.max_service_queries_per_sec 0 --rate_limit.max_requests_per_ip_per_sec 0 \
  --rate_limit.max_auth_requests_per_ip_per_sec 0 >"$work/log" 2>&1 &
pid=$!
trap stop EXIT
export PGURL=postgres://root:$password@127.0.0.1:$((port + 3))/postgres
until psql "$PGURL" -qc "" 2>/dev/null; do kill -0 "$pid" || { cat "$work/log"; exit 1; }; sleep 0.2; done

if [ "$only" != sysbench ]; then
  for kind in USER SHARED; do
    echo "$kind tables"
    KIND=$kind python3 "$folder/everyday.py" "$folder/chat.sql" | tee "$work/chat" || grep -q '^geometric mean' "$work/chat"
  done
fi
[ "$only" != chat ] || exit 0

mkdir "$work/pg"
if [ "$(id -u)" = 0 ]; then chmod go+x "$work" && chown postgres "$work/pg"; fi
as_postgres $pg/initdb -D "$work/pg/data" -U root -A trust >/dev/null
as_postgres $pg/pg_ctl -D "$work/pg/data" -w -l "$work/pg/log" start \
  -o "-p $((port + 4)) -c listen_addresses=127.0.0.1 -c unix_socket_directories= -c shared_buffers=1GB -c jit=off" >/dev/null
bench() { # port, then the arguments of sysbench
  sysbench --db-driver=pgsql --pgsql-host=127.0.0.1 --pgsql-user=root --pgsql-password="$password" --pgsql-db=postgres \
    --table-size=100000 --auto_inc=off --skip_trx=on --rand-type=uniform --time="${TIME:-2}" --pgsql-port="$1" "${@:2}"
}
rate() { bench "$@" run | sed -n 's/.*transactions:.*(\([0-9.]*\) per sec.*/\1/p'; }
for at in $((port + 3)) $((port + 4)); do bench "$at" oltp_read_only prepare >/dev/null; done
psql -h 127.0.0.1 -p $((port + 4)) -U root -qc "VACUUM ANALYZE" postgres
echo "sysbench: time relative to PostgreSQL with 1 and with 8 clients"
for test in oltp_point_select oltp_read_only select_random_points select_random_ranges oltp_update_index oltp_update_non_index oltp_delete oltp_insert; do
  printf '%-24s' "$test"
  for clients in 1 8; do
    theirs=$(rate $((port + 4)) --threads=$clients "$test") ours=$(rate $((port + 3)) --threads=$clients "$test")
    awk -v theirs="$theirs" -v ours="$ours" 'BEGIN { printf " %6.2f x (%6.0f against %6.0f a second)", theirs / ours, ours, theirs }'
  done
  echo
done
