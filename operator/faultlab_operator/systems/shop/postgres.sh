#!/usr/bin/env bash
# Runs one service's PostgreSQL. Only the orders database runs initdb; the others begin as copies of it.
# Other programs than PostgreSQL's get short options: in an Alpine image they are BusyBox's.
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

# Runs initdb or a single-user server, which refuse a uid that /etc/passwd does not name. Alpine images do
# not name the pod's, so this uses nss_wrapper as their own entrypoint does.
named() {
  local wrapper
  if id -un >/dev/null 2>&1; then "$@"; return; fi
  for wrapper in /usr/lib/libnss_wrapper.so /usr/lib/*/libnss_wrapper.so; do
    [ -e "$wrapper" ] || continue
    echo "postgres:x:$(id -u):$(id -g)::/tmp:/bin/false" >/tmp/passwd
    echo "postgres:x:$(id -g):" >/tmp/group
    LD_PRELOAD=$wrapper NSS_WRAPPER_PASSWD=/tmp/passwd NSS_WRAPPER_GROUP=/tmp/group "$@"
    return
  done
  echo "this image has neither a user $(id -u) nor nss_wrapper: use an official postgres image" >&2
  return 1
}

create() {
  named initdb --pgdata "$new" --username postgres --auth reject --encoding UTF8 --no-locale \
    --wal-segsize 1 --no-sync --no-instructions >/dev/null
  alone 'CREATE ROLE shop LOGIN REPLICATION'
}

copy() {
  local host
  host=$(grep -o "$first\.[-.a-z0-9]*" /config/config.json)
  until pg_isready --quiet --host "$host" --username shop --dbname postgres; do sleep 0.3; done
  pg_basebackup --pgdata "$new" --host "$host" --username shop --checkpoint fast --no-sync --no-manifest
  # The orders service may have been quicker than the copy.
  alone 'DROP OWNED BY shop'
}

alone() {
  named postgres --single -D "$new" "${settings[@]}" --fsync=off postgres >/dev/null \
    <<<"$1; GRANT CREATE ON SCHEMA public TO shop"
}

if [ ! -d "$PGDATA" ]; then
  rm -rf "$new"
  if [ "$POD_NAME" = "$first" ]; then create; else copy; fi
  sync -f "$new"
  mv "$new" "$PGDATA"
fi
# These name processes of an earlier container, whose numbers may be in use again.
rm -f "$PGDATA/postmaster.pid" /tmp/.s.PGSQL.*
chmod 700 "$PGDATA"
exec postgres "${settings[@]}"
