"""Electricity meter readings: the API queues them in RabbitMQ, and a worker stores them in PostgreSQL."""

import logging
from uuid import UUID, uuid4

import pika
import psycopg
from broker import QUEUE, open_channel
from db import query
from fastapi import FastAPI, HTTPException
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

PERSISTENT = pika.BasicProperties(delivery_mode=pika.DeliveryMode.Persistent)
app = FastAPI(title="Meter readings")


class NewReading(BaseModel):
    meter: str = Field(min_length=1, max_length=80, pattern=r"^[^\x00]*$")
    watt_hours: int = Field(ge=0, le=1_000_000_000)


class Reading(NewReading):
    id: UUID


@app.exception_handler(psycopg.OperationalError)
async def unavailable(request, error):
    logging.error("database error: %s", error)
    return JSONResponse({"detail": "Service unavailable"}, 503)


@app.post("/readings", status_code=202)
def submit_reading(new: NewReading) -> Reading:
    """Submit a reading. It can be fetched by its id once it has been stored."""
    reading = Reading(id=uuid4(), **new.model_dump())
    try:
        with open_channel() as channel:
            channel.confirm_delivery()
            channel.basic_publish("", QUEUE, reading.model_dump_json(), PERSISTENT, mandatory=True)
    except Exception as error:
        logging.error("could not queue the reading: %r", error)
        raise HTTPException(503, "Service unavailable") from error
    return reading


@app.get("/readings/{reading_id}")
def get_reading(reading_id: UUID) -> Reading:
    if rows := query("SELECT * FROM readings WHERE id = %s", reading_id):
        return rows[0]
    raise HTTPException(404, "No such reading yet")
