#!/usr/bin/env bash
# Runs one PostgreSQL server for its keeper, which is in another container: this image has no Python.
# faultlab/systems/postgres/server.py describes the files `order` and `lease`. The arguments are the server's settings.
set -u
volume=${VOLUME:-/data} run=${RUN_DIR:-/tmp}
export PGDATA=$volume/postgres PGPASSWORD
PGPASSWORD=$(<"$PASSWORD_FILE")
settings=("$@") server='' serial='' deadline=0

stop() {
  # An immediate shutdown: a commit that still waits for a replica gets no answer.
  [ -z "$server" ] || { kill -QUIT "$server" 2>/dev/null; wait "$server"; }
  server=''
}

# Runs initdb or a single-user server, which refuse a uid that /etc/passwd does not name. Alpine images do
# not name the pod's, so this uses nss_wrapper as their own entrypoint does.
named() {
  local wrapper
  if id -un >/dev/null 2>&1; then "$@"; return; fi
  for wrapper in /usr/lib/libnss_wrapper.so /usr/lib/*/libnss_wrapper.so; do
    [ -e "$wrapper" ] || continue
    echo "postgres:x:$(id -u):$(id -g)::$run:/bin/false" >"$run/passwd"
    echo "postgres:x:$(id -g):" >"$run/group"
    LD_PRELOAD=$wrapper NSS_WRAPPER_PASSWD=$run/passwd NSS_WRAPPER_GROUP=$run/group "$@"
    return
  done
  echo "this image has neither a user $(id -u) nor nss_wrapper: use an official postgres image" >&2
  return 1
}

create() {
  # The settings are recorded here: a standby refuses to start with lower limits than its log was written with.
  named initdb --pgdata "$PGDATA.tmp" --username postgres --pwfile "$PASSWORD_FILE" --auth reject \
    --encoding UTF8 --no-locale --wal-segsize 4 --no-instructions &&
    named postgres --single -D "$PGDATA.tmp" "${settings[@]}" --synchronous_standby_names= postgres \
      >/dev/null <<<'CREATE ROLE faultlab LOGIN; GRANT CREATE ON SCHEMA public TO faultlab'
}

clone() {
  # The server syncs the copy when it starts.
  pg_basebackup --pgdata "$PGDATA.tmp" --checkpoint fast --no-sync --no-manifest --dbname \
    "host=$1 port=$2 user=postgres target_session_attrs=primary connect_timeout=3 keepalives_idle=1 \
     keepalives_interval=1 tcp_user_timeout=5000"
}

obey() {
  local verb host port
  read -r verb host port <"$run/order"
  echo "order: $verb $host"
  rm -rf "$PGDATA.tmp"
  case $verb in
    create) [ ! -d "$PGDATA" ] && create ;;
    clone) clone "$host" "$port" ;;
    *) false ;;
  esac &
  if wait $!; then mv "$PGDATA.tmp" "$PGDATA.new"; else pause 1; fi
  # Only a complete copy replaces the data.
  install_new
  rm -f "$run/order"
}

install_new() {
  [ ! -d "$PGDATA.new" ] || { rm -rf "$PGDATA" && mv "$PGDATA.new" "$PGDATA"; }
}

start() {
  # Whoever starts is a standby of nobody until its keeper says otherwise.
  chmod 700 "$PGDATA" && touch "$PGDATA/standby.signal" && : >"$PGDATA/postgresql.auto.conf" || exit
  postgres -k "$run" -c hba_file="$run/pg_hba.conf" "${settings[@]}" &
  server=$!
}

lease_is_over() {
  local now latest centiseconds
  read -r now _ </proc/uptime
  now=$((10#${now/./}))
  if read -r latest centiseconds 2>/dev/null <"$run/lease" && [ "$latest" != "$serial" ]; then
    serial=$latest deadline=$((now + centiseconds))
  fi
  ((now >= deadline))
}

# Sleeps without starting a process, by reading a pipe that nobody writes.
pause() { read -rt "$1" -u 3 || true; }

trap 'stop; exit 0' TERM INT
named true || exit  # A failed order is only tried again, so nobody would learn why.
[ -p "$run/pause" ] || mkfifo "$run/pause"
exec 3<>"$run/pause"
postgres --version >"$volume/version.tmp" && mv "$volume/version.tmp" "$volume/version"
printf '%s\n' 'local all all trust' 'host postgres faultlab all trust' \
  'host all,replication postgres all scram-sha-256' >"$run/pg_hba.conf"
# These name processes of an earlier container, whose numbers may be in use again.
rm -f "$PGDATA/postmaster.pid" "$run"/.s.PGSQL.*
install_new

while true; do
  if [ -e "$run/order" ]; then
    stop
    obey
  fi
  if [ -n "$server" ] && ! kill -0 "$server" 2>/dev/null; then
    stop
    pause 1
  elif [ -n "$server" ] && [ ! -e "$PGDATA/standby.signal" ] && lease_is_over; then
    echo "the lease is over: restarting as a standby"
    stop
  fi
  [ -n "$server" ] || [ ! -d "$PGDATA" ] || start
  pause 0.05
done
