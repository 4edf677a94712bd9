#!/usr/bin/env bash
# Measures how the everyday reads of an ordinary account change with the size of a table, with a policy, and after a
# flush to segments. One server has the 20,000 messages of chat.sql, and another has MESSAGES in further conversations.
# A missed target is reported in the figures and does not fail the script.
#
#   tests/everyday-size.sh <server> <folder with chat.sql>
set -euo pipefail
server=$(realpath "$1") chat=$2/chat.sql messages=${MESSAGES:-1000000} runs=${RUNS:-3}
pgbench=/usr/lib/postgresql/15/bin/pgbench
[ -x $pgbench ] || { echo "pgbench 15 is needed (Debian: apt-get install postgresql)"; exit 1; }
[ -e "$chat" ] || { echo "$2 has no chat.sql: name its folder with EVERYDAY=<folder>"; exit 1; }

small=${PORT:-25410} large=$((${PORT:-25410} + 10)) work=$(mktemp -d) pids=()
export PGPASSWORD=everyday-$RANDOM$RANDOM PGHOST=127.0.0.1 PGDATABASE=postgres
trap 'kill "${pids[@]}" && wait; rm -rf "$work"' EXIT
sql() { psql -p $(($1 + 3)) -U "$2" -qAt -v ON_ERROR_STOP=1 "${@:3}"; } # port, account, arguments of psql
for port in "$small" $large; do
  KALAMDB_ROOT_PASSWORD=$PGPASSWORD "$server" --storage.data_path "$work/$port" --server.port "$port" --server.grpc_port $((port + 1)) \
    --server.ops_port $((port + 2)) --server.pg_port $((port + 3)) --rate_limit.max_queries_per_sec 0 \
    --rate_limit.max_requests_per_ip_per_sec 0 --rate_limit.max_auth_requests_per_ip_per_sec 0 >"$work/$port.log" 2>&1 &
  pids+=($!)
  until sql "$port" root -c "" 2>/dev/null; do kill -0 $! || { cat "$work/$port.log"; exit 1; }; sleep 0.2; done
  sql "$port" root -c "CREATE USER ann WITH PASSWORD '$PGPASSWORD' ROLE user"
done

load() { # port, schema, kind of the tables, number of messages
  local setup from writer=ann
  [ "$3" = USER ] || writer=root
  setup=$(sed "/^-- variables/,\$d; s/\$S/$2/g; s/\$KIND/$3/g" "$chat")
  grep '^CREATE' <<<"$setup" | sql "$1" root
  grep -v '^CREATE' <<<"$setup" | sql "$1" $writer
  for ((from = 20001; from < $4; from += 20000)); do
    echo "INSERT INTO $2.conv SELECT id + $from / 100, title, unread, last_id + $from - 1, updated_at - interval '1 day' FROM $2.conv WHERE id <= 200;"
    echo "INSERT INTO $2.msg SELECT id + $from - 1, conv + $from / 100, author, body, meta, seen, at FROM $2.msg WHERE id <= 20000;"
  done | sql "$1" $writer
  [ "$3" = USER ] || sql "$1" root <<SQL
CREATE SHARED TABLE $2.members (user_id TEXT, conv BIGINT, PRIMARY KEY (user_id, conv)) WITH (ACCESS_LEVEL = 'PRIVATE');
INSERT INTO $2.members SELECT 'ann', i FROM generate_series(1, 200) i;
CREATE POLICY own ON $2.msg FOR SELECT USING (conv IN (SELECT conv FROM $2.members WHERE user_id = CURRENT_USER));
CREATE POLICY own ON $2.conv FOR SELECT USING (id IN (SELECT conv FROM $2.members WHERE user_id = CURRENT_USER));
CREATE POLICY everyone ON $2.people FOR SELECT USING (true);
SQL
}
for schema in hot cold; do load "$small" $schema USER 20000; done
load "$small" policy SHARED 20000
load $large hot USER "$messages"
load $large policy SHARED "$messages"
sql "$small" root -c "STORAGE FLUSH ALL IN cold" >/dev/null
flushes() { sql "$small" root -c "SELECT count(*) FROM system.jobs WHERE job_type = 'flush' AND status IN ($1)"; }
until [ "$(flushes "'completed', 'skipped'")" = 5 ]; do # one for each table
  [ "$(flushes "'failed', 'cancelled'")" = 0 ] || { cat "$work/$small.log"; exit 1; }
  sleep 0.2
done

latency() { # port, schema, shape, number of messages that the statements choose from; prints milliseconds
  {
    printf '\\set c random(1, %d)\n\\set m random(1, %d)\n' $(($4 / 100)) "$4"
    awk -v shape="-- shape: $3" '/^-- shape:/ { on = $0 == shape } on' "$chat" | sed "s/\$S/$2/g"
  } >"$work/shape.sql"
  $pgbench -n -M prepared -T 1 -p $(($1 + 3)) -U ann -f "$work/shape.sql" | awk '/^tps/ { print 1000 / $3 }'
}
echo "Medians of $runs runs. Large: $messages messages, of which 20,000 are read. Spread: all of them are read."
printf '%-20s %8s %8s %8s %8s %10s %14s\n' statement ms large spread cold "policy ms" "policy, large"
awk '/^-- shape:/ { name = substr($0, 11); next } name != "" && /^SELECT/ { print name } { name = "" }' "$chat" | while read -r shape; do
  for ((run = 0; run < runs; run++)); do
    echo "$(latency "$small" hot "$shape" 20000) $(latency $large hot "$shape" 20000) $(latency $large hot "$shape" "$messages")" \
      "$(latency "$small" cold "$shape" 20000) $(latency "$small" policy "$shape" 20000) $(latency $large policy "$shape" 20000)"
  done | awk '{ print $1, $2 / $1, $3 / $1, $4 / $1, $5, $6 / $5 }' >"$work/runs"
  median() { cut -d' ' -f"$1" "$work/runs" | sort -g | sed -n "$((runs / 2 + 1))p"; }
  printf '%-20s %8.3f %6.2f x %6.2f x %6.2f x %10.3f %12.2f x\n' "$shape" "$(median 1)" "$(median 2)" "$(median 3)" "$(median 4)" "$(median 5)" "$(median 6)"
done
