"""PostgreSQL access. Every statement has its own connection and transaction."""

import os

import psycopg
from psycopg.rows import dict_row


def query(sql, *params):
    with psycopg.connect(
        os.environ["DATABASE_URL"],
        row_factory=dict_row,
        connect_timeout=3,
        tcp_user_timeout=5000,
        keepalives_idle=5,
        keepalives_interval=2,
        options="-c statement_timeout=5s",
    ) as connection:
        cursor = connection.execute(sql, params)
        return cursor.fetchall() if cursor.description else []
