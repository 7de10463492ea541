"""A notice board whose announcements go live at a set time, using APScheduler and PostgreSQL."""

import logging
import os
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from typing import Literal
from uuid import UUID

import psycopg
from apscheduler.schedulers.background import BackgroundScheduler
from db import query
from fastapi import FastAPI, HTTPException
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

FIXED = os.environ.get("FIXED") == "1"
scheduler = BackgroundScheduler(timezone=UTC, job_defaults={"misfire_grace_time": None} if FIXED else {})


class Draft(BaseModel):
    text: str = Field(min_length=1, max_length=2000, pattern=r"^[^\x00]*$")
    delay_seconds: int = Field(5, ge=2, le=30 * 86400)


class Announcement(BaseModel):
    id: UUID
    text: str
    status: Literal["scheduled", "published"]
    publish_at: datetime


def publish(announcement_id):
    query("UPDATE announcements SET status = 'published' WHERE id = %s", announcement_id)


def schedule(row):
    scheduler.add_job(
        publish,
        "date",
        run_date=row["publish_at"],
        args=[row["id"]],
        id=str(row["id"]),
        replace_existing=True,
    )


def restore_schedule():
    """The table is the record: whatever is unpublished and nearly due must have a job."""
    soon = datetime.now(UTC) + timedelta(minutes=1)
    for row in query("SELECT * FROM announcements WHERE status = 'scheduled' AND publish_at < %s", soon):
        schedule(row)


@asynccontextmanager
async def lifespan(app):
    scheduler.add_job(restore_schedule, "interval", seconds=5, next_run_time=datetime.now(UTC))
    scheduler.start()
    yield
    scheduler.shutdown(wait=False)


app = FastAPI(title="Announcements", lifespan=lifespan)


@app.exception_handler(psycopg.OperationalError)
async def unavailable(request, error):
    logging.error("database error: %s", error)
    return JSONResponse({"detail": "Service unavailable"}, 503)


@app.post("/announcements", status_code=201)
def add_announcement(draft: Draft) -> Announcement:
    publish_at = datetime.now(UTC) + timedelta(seconds=draft.delay_seconds)
    sql = "INSERT INTO announcements (text, publish_at) VALUES (%s, %s) RETURNING *"
    row = query(sql, draft.text, publish_at)[0]
    schedule(row)
    return row


@app.get("/announcements")
def board() -> list[Announcement]:
    return query("SELECT * FROM announcements WHERE status = 'published' ORDER BY publish_at DESC LIMIT 100")


@app.get("/announcements/{announcement_id}")
def get_announcement(announcement_id: UUID) -> Announcement:
    if rows := query("SELECT * FROM announcements WHERE id = %s", announcement_id):
        return rows[0]
    raise HTTPException(404, "No such announcement")
