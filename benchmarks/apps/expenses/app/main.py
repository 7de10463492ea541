"""Shared trip expenses, kept in Redis."""

import logging
import os
from uuid import UUID, uuid4

import redis
from fastapi import FastAPI, HTTPException
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field
from redis.backoff import ExponentialBackoff
from redis.retry import Retry

FIXED = os.environ.get("FIXED") == "1"
APPEND_ONCE = "if redis.call('SADD', KEYS[2], ARGV[1]) == 1 then redis.call('RPUSH', KEYS[1], ARGV[2]) end"
store = redis.Redis.from_url(
    os.environ["REDIS_URL"],
    decode_responses=True,
    socket_timeout=1,
    retry=Retry(ExponentialBackoff(cap=0.5, base=0.05), 5),
    retry_on_error=[redis.ConnectionError, redis.TimeoutError],
)
app = FastAPI(title="Trip expenses")


class NewExpense(BaseModel):
    description: str = Field(min_length=1, max_length=200)
    amount_cents: int = Field(ge=1, le=100_000_000)


class Expense(NewExpense):
    id: UUID


class NewTrip(BaseModel):
    name: str = Field(min_length=1, max_length=200)


class Trip(NewTrip):
    id: UUID
    expenses: list[Expense] = []
    total_cents: int = 0


@app.exception_handler(redis.RedisError)
async def unavailable(request, error):
    logging.error("store error: %s", error)
    return JSONResponse({"detail": "Service unavailable"}, 503)


def trip_name(trip_id):
    if name := store.get(f"trip:{trip_id}"):
        return name
    raise HTTPException(404, "No such trip")


@app.post("/trips", status_code=201)
def add_trip(new: NewTrip) -> Trip:
    trip = Trip(id=uuid4(), name=new.name)
    store.set(f"trip:{trip.id}", trip.name)
    return trip


@app.get("/trips/{trip_id}")
def get_trip(trip_id: UUID) -> Trip:
    name = trip_name(trip_id)
    expenses = [Expense.model_validate_json(raw) for raw in store.lrange(f"expenses:{trip_id}", 0, -1)]
    return Trip(id=trip_id, name=name, expenses=expenses, total_cents=sum(e.amount_cents for e in expenses))


@app.post("/trips/{trip_id}/expenses", status_code=201)
def add_expense(trip_id: UUID, new: NewExpense) -> Expense:
    trip_name(trip_id)
    expense, key = Expense(id=uuid4(), **new.model_dump()), f"expenses:{trip_id}"
    if FIXED:
        store.eval(APPEND_ONCE, 2, key, f"{key}:ids", str(expense.id), expense.model_dump_json())
    else:
        store.rpush(key, expense.model_dump_json())
    return expense
