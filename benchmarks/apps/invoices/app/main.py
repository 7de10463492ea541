"""Invoices in PostgreSQL. A Dramatiq worker, fed through Redis, works out their totals."""

import logging
import os
import threading
import time
from typing import Literal
from uuid import UUID, uuid4

import psycopg
import redis
from db import query
from fastapi import FastAPI, HTTPException
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field
from tasks import finalize

FIXED = os.environ.get("FIXED") == "1"
INSERT = """INSERT INTO invoices (id, customer, net_cents) VALUES (%s, %s, %s)
            ON CONFLICT DO NOTHING RETURNING *"""
OVERDUE = """UPDATE invoices SET queued_at = now()
             WHERE status = 'pending' AND queued_at < now() - interval '5 seconds' RETURNING id"""
app = FastAPI(title="Invoices")


class NewInvoice(BaseModel):
    id: UUID | None = Field(None, description="Optional. Choose one to be safe from duplicates on a retry.")
    customer: str = Field(min_length=1, max_length=200, pattern=r"^[^\x00]*$")
    net_cents: int = Field(ge=1, le=100_000_000)


class Invoice(NewInvoice):
    id: UUID
    status: Literal["pending", "done"]
    total_cents: int | None


def sweep():
    """Queue again the invoices whose task was never sent or was lost."""
    while True:
        try:
            for invoice in query(OVERDUE):
                finalize.send(str(invoice["id"]))
        except Exception as error:
            logging.error("sweep failed: %r", error)
        time.sleep(2)


if FIXED:
    threading.Thread(target=sweep, daemon=True).start()


@app.exception_handler(psycopg.OperationalError)
@app.exception_handler(redis.RedisError)
async def unavailable(request, error):
    logging.error("store error: %s", error)
    return JSONResponse({"detail": "Service unavailable"}, 503)


@app.post("/invoices", status_code=202)
def add_invoice(new: NewInvoice) -> Invoice:
    rows = query(INSERT, new.id or uuid4(), new.customer, new.net_cents)
    if not rows:
        raise HTTPException(409, "This invoice already exists")
    try:
        finalize.send(str(rows[0]["id"]))
    except redis.RedisError as error:
        if not FIXED:
            raise
        logging.warning("left for the sweep: %s", error)
    return rows[0]


@app.get("/invoices")
def newest_invoices() -> list[Invoice]:
    return query("SELECT * FROM invoices ORDER BY created_at DESC LIMIT 100")


@app.get("/invoices/{invoice_id}")
def get_invoice(invoice_id: UUID) -> Invoice:
    if rows := query("SELECT * FROM invoices WHERE id = %s", invoice_id):
        return rows[0]
    raise HTTPException(404, "No such invoice")
