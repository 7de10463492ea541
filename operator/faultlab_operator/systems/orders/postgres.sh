#!/usr/bin/env bash
# Runs one service's PostgreSQL. Only the orders database runs initdb; the others begin as copies of it.
set -eu
export PGDATA=/data/postgres
first=${POD_NAME%-*-db-0}-orders-db-0
new=$PGDATA.new

settings=(
  -k /tmp --listen_addresses='*' --hba_file=/tmp/pg_hba.conf --max_connections=60 --max_prepared_transactions=200
  --shared_buffers=16MB --max_wal_size=64MB --min_wal_size=8MB --jit=off
  --wal_keep_size=16MB  # Or the checkpoint of one copy removes the log that another still needs.
)
printf '%s\n' 'local all all trust' 'host postgres,replication shop all trust' >/tmp/pg_hba.conf

create() {
  initdb --pgdata "$new" --username postgres --auth reject --encoding UTF8 --no-locale --wal-segsize 1 \
    --no-sync --no-instructions >/dev/null
  alone 'CREATE ROLE shop LOGIN REPLICATION'
}

copy() {
  local host
  host=$(grep --only-matching "$first\.[-.a-z0-9]*" /config/config.json)
  until pg_isready --quiet --host "$host" --username shop --dbname postgres; do sleep 0.3; done
  pg_basebackup --pgdata "$new" --host "$host" --username shop --checkpoint fast --no-sync --no-manifest
  # The orders service may have been quicker than the copy.
  alone 'DROP OWNED BY shop'
}

alone() {
  postgres --single -D "$new" "${settings[@]}" --fsync=off postgres >/dev/null <<<"$1; GRANT CREATE ON SCHEMA public TO shop"
}

if [ ! -d "$PGDATA" ]; then
  rm -rf "$new"
  if [ "$POD_NAME" = "$first" ]; then create; else copy; fi
  sync --file-system "$new"
  mv "$new" "$PGDATA"
fi
# These name processes of an earlier container, whose numbers may be in use again.
rm -f "$PGDATA/postmaster.pid" /tmp/.s.PGSQL.*
chmod 700 "$PGDATA"
exec postgres "${settings[@]}"
