"""Articles written in Markdown and rendered in the background. PostgreSQL records what is still to do."""

import logging
import threading
import time
from typing import Literal
from uuid import UUID

import psycopg
from db import query
from fastapi import FastAPI, HTTPException
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field
from worker import render

app = FastAPI(title="Articles")
DUE = """UPDATE articles SET queued_at = now() WHERE status = 'queued'
         AND (queued_at IS NULL OR queued_at < now() - interval '15 seconds') RETURNING id"""


class Draft(BaseModel):
    title: str = Field(min_length=1, max_length=200, pattern=r"^[^\x00]*$")
    markdown: str = Field(min_length=1, max_length=20_000, pattern=r"^[^\x00]*$")


class Article(Draft):
    id: UUID
    status: Literal["queued", "done"]
    html: str | None


def dispatch():
    """Hand new articles to the worker, and again those whose task was lost or failed."""
    while True:
        try:
            for article in query(DUE):
                render.delay(str(article["id"]))
        except Exception as error:
            logging.error("dispatch failed: %r", error)
        time.sleep(0.5)


threading.Thread(target=dispatch, daemon=True).start()


@app.exception_handler(psycopg.OperationalError)
async def unavailable(request, error):
    logging.error("database error: %s", error)
    return JSONResponse({"detail": "Service unavailable"}, 503)


@app.post("/articles", status_code=202)
def submit_article(draft: Draft) -> Article:
    sql = "INSERT INTO articles (title, markdown) VALUES (%s, %s) RETURNING *"
    return query(sql, draft.title, draft.markdown)[0]


@app.get("/articles/{article_id}")
def get_article(article_id: UUID) -> Article:
    if rows := query("SELECT * FROM articles WHERE id = %s", article_id):
        return rows[0]
    raise HTTPException(404, "No such article")
