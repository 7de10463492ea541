"""The Celery worker, which turns Markdown into HTML."""

import logging
import os
import socket

import psycopg
from celery import Celery
from db import query
from markdown_it import MarkdownIt

FIXED = os.environ.get("FIXED") == "1"
celery = Celery("articles", broker=os.environ["REDIS_URL"])
celery.conf.update(
    broker_connection_retry_on_startup=True,
    broker_connection_max_retries=None,
    broker_transport_options={
        "socket_timeout": 3,
        "socket_connect_timeout": 3,
        "socket_keepalive": True,
        "socket_keepalive_options": {socket.TCP_KEEPIDLE: 5, socket.TCP_KEEPINTVL: 2, socket.TCP_KEEPCNT: 3},
    },
    task_time_limit=30,
)


@celery.task(name="render")
def render(article_id):
    try:
        for article in query("SELECT markdown FROM articles WHERE id = %s AND status = 'queued'", article_id):
            html = MarkdownIt("js-default").render(article["markdown"])
            query("UPDATE articles SET html = %s, status = 'done' WHERE id = %s", html, article_id)
    except psycopg.OperationalError as error:
        # The worker leaks memory for each exception that leaves a task. The API dispatches the article again.
        logging.error("database error: %s", error)


if __name__ == "__main__":
    options = ["--without-heartbeat", "--without-gossip", "--without-mingle"] if FIXED else []
    celery.worker_main(["worker", "--concurrency=2", "--loglevel=INFO", *options])
