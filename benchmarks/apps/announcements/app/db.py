"""PostgreSQL access: one short-lived connection and one transaction per statement."""

import os

import psycopg
from psycopg.rows import dict_row

LIMITS = {
    "connect_timeout": 3,
    "tcp_user_timeout": 5000,
    "keepalives_idle": 5,
    "options": "-c statement_timeout=5s",
}


def query(sql, *params):
    with psycopg.connect(os.environ["DATABASE_URL"], row_factory=dict_row, **LIMITS) as connection:
        cursor = connection.execute(sql, params)
        return cursor.fetchall() if cursor.description else []
