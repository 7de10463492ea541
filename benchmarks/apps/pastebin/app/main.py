"""A pastebin with HTML forms: Flask on PostgreSQL, with per-visitor rate limits counted in Redis."""

import os

import psycopg
from db import query
from flask import Flask, abort, redirect, render_template_string, request, url_for
from flask_limiter import Limiter
from flask_limiter.util import get_remote_address

FIXED = os.environ.get("FIXED") == "1"
INDEX = """<!doctype html><title>Pastebin</title><h1>Pastebin</h1>
<form method="post" action="{{ url_for('add_paste') }}">
  <label>Title <input name="title" maxlength="200" required></label>
  <label>Text <textarea name="body" required></textarea></label>
  <button>Save</button>
</form>
<ul>{% for paste in pastes %}
  <li><a href="{{ url_for('show_paste', paste_id=paste.id) }}">{{ paste.title }}</a></li>
{% endfor %}</ul>"""
PASTE = """<!doctype html><title>{{ title }}</title><h1>{{ title }}</h1>
<pre>{{ body }}</pre><a href="{{ url_for('index') }}">All pastes</a>"""

app = Flask(__name__)
app.config["MAX_CONTENT_LENGTH"] = 200_000
if FIXED:
    app.config.update(RATELIMIT_IN_MEMORY_FALLBACK_ENABLED=True, RATELIMIT_SWALLOW_ERRORS=True)
limiter = Limiter(
    get_remote_address,
    app=app,
    default_limits=["200 per second"],
    storage_uri=os.environ["REDIS_URL"],
    storage_options={"socket_timeout": 0.25, "socket_connect_timeout": 0.25},
)


@app.errorhandler(psycopg.OperationalError)
def unavailable(error):
    app.logger.error("database error: %s", error)
    return "Please try again in a moment.", 503


@app.get("/")
def index():
    pastes = query("SELECT id, title FROM pastes ORDER BY created_at DESC LIMIT 50")
    return render_template_string(INDEX, pastes=pastes)


@app.post("/pastes")
def add_paste():
    title, body = request.form["title"].strip(), request.form["body"]
    if not 0 < len(title) <= 200 or not body or "\x00" in title + body:
        abort(400, "A paste needs a short title and some text.")
    paste = query("INSERT INTO pastes (title, body) VALUES (%s, %s) RETURNING id", title, body)[0]
    return redirect(url_for("show_paste", paste_id=paste["id"]), 303)


@app.get("/pastes/<uuid:paste_id>")
def show_paste(paste_id):
    rows = query("SELECT title, body FROM pastes WHERE id = %s", paste_id)
    return render_template_string(PASTE, **rows[0]) if rows else abort(404)
