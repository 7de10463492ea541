"""Shared bookmarks: APIFlask on a psycopg2 pool with one connection for each server thread."""

import os
import select
import time

import psycopg2
from apiflask import APIFlask, Schema, abort, fields, validators
from psycopg2 import extensions
from psycopg2.extras import RealDictCursor
from psycopg2.pool import PoolError, ThreadedConnectionPool

FIXED = os.environ.get("FIXED") == "1"
TEXT = [validators.Length(1, 500), validators.Regexp(r"^[^\x00]*$")]
PATIENCE = 4


def wait(connection):
    """Give up on a server that has gone silent."""
    while (state := connection.poll()) != extensions.POLL_OK:
        sockets = ([connection], []) if state == extensions.POLL_READ else ([], [connection])
        if not any(select.select(*sockets, [], PATIENCE)):
            raise psycopg2.OperationalError("the database does not answer")


extensions.set_wait_callback(wait)
pool = ThreadedConnectionPool(
    8, 8, os.environ["DATABASE_URL"], cursor_factory=RealDictCursor, options="-c statement_timeout=3s"
)
app = APIFlask(__name__, title="Bookmarks")


def live_connection():
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        connection = pool.getconn()
        try:
            connection.autocommit = True
            connection.cursor().execute("SELECT 1")
            return connection
        except psycopg2.Error:
            connection.close()
            if FIXED:
                pool.putconn(connection)
    raise psycopg2.OperationalError("no working connection")


def query(sql, *params):
    connection = live_connection()
    try:
        with connection.cursor() as cursor:
            cursor.execute(sql, params)
            return cursor.fetchall()
    finally:
        pool.putconn(connection)


class Bookmark(Schema):
    id = fields.String(dump_only=True)
    title = fields.String(required=True, validate=TEXT)
    link = fields.String(required=True, validate=TEXT)


@app.errorhandler(psycopg2.OperationalError)
@app.errorhandler(psycopg2.InterfaceError)
@app.errorhandler(PoolError)
def unavailable(error):
    app.logger.error("database error: %s", error)
    return {"message": "Service unavailable"}, 503


@app.post("/bookmarks")
@app.input(Bookmark)
@app.output(Bookmark, status_code=201)
def add_bookmark(json_data):
    sql = "INSERT INTO bookmarks (title, link) VALUES (%s, %s) RETURNING *"
    return query(sql, json_data["title"], json_data["link"])[0]


@app.get("/bookmarks")
@app.output(Bookmark(many=True))
def recent_bookmarks():
    return query("SELECT * FROM bookmarks ORDER BY created_at DESC LIMIT 100")


@app.get("/bookmarks/<uuid:bookmark_id>")
@app.output(Bookmark)
def get_bookmark(bookmark_id):
    rows = query("SELECT * FROM bookmarks WHERE id = %s", str(bookmark_id))
    return rows[0] if rows else abort(404)
