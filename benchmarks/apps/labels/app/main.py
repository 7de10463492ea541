"""Shipping labels: orders are queued in RabbitMQ, and a worker draws and stores each label."""

import json
import logging
import os
from uuid import UUID, uuid4

import pika
import psycopg
from broker import connect, open_channel
from db import query
from fastapi import FastAPI, HTTPException
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

FIXED = os.environ.get("FIXED") == "1"
PROPERTIES = pika.BasicProperties(delivery_mode=pika.DeliveryMode.Persistent) if FIXED else None
app = FastAPI(title="Shipping labels")


class Order(BaseModel):
    recipient: str = Field(min_length=1, max_length=80, pattern=r"^[^\x00]*$")
    address: str = Field(min_length=1, max_length=200, pattern=r"^[^\x00]*$")


class Accepted(Order):
    id: UUID


class Label(Accepted):
    svg: str


@app.exception_handler(psycopg.OperationalError)
async def unavailable(request, error):
    logging.error("database error: %s", error)
    return JSONResponse({"detail": "Service unavailable"}, 503)


@app.post("/labels", status_code=202)
def order_label(order: Order) -> Accepted:
    """Order a label. It can be fetched by its id once it has been drawn."""
    accepted = {"id": str(uuid4()), **order.model_dump()}
    try:
        with connect() as connection:
            channel = open_channel(connection)
            channel.confirm_delivery()
            channel.basic_publish("", "labels", json.dumps(accepted), PROPERTIES, mandatory=True)
    except Exception as error:
        logging.error("could not queue the order: %r", error)
        raise HTTPException(503, "Service unavailable") from error
    return accepted


@app.get("/labels/{label_id}")
def get_label(label_id: UUID) -> Label:
    if rows := query("SELECT * FROM labels WHERE id = %s", label_id):
        return rows[0]
    raise HTTPException(404, "No such label yet")
