"""The database settings that the API and the worker share."""

import os

from psycopg.conninfo import make_conninfo

# Without these timeouts, a connection to a server that has vanished would hang for many minutes.
CONNINFO = make_conninfo(
    os.environ["DATABASE_URL"],
    connect_timeout=2,
    tcp_user_timeout=3000,
    keepalives_idle=2,
    keepalives_interval=1,
)
