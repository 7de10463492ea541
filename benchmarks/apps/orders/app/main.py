"""Orders in PostgreSQL. Shipping is priced by the carrier, or at a flat rate if it does not answer."""

import logging
import os
from contextlib import asynccontextmanager
from uuid import UUID

import asyncpg
import httpx
from fastapi import FastAPI, HTTPException
from pydantic import BaseModel, Field

FIXED = os.environ.get("FIXED") == "1"
FLAT_RATE_CENTS = 900
INSERT = "INSERT INTO orders (item, weight_grams, shipping_cents) VALUES ($1, $2, $3) RETURNING *"
DATABASE_ERRORS = OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError


@asynccontextmanager
async def lifespan(app):
    async with (
        asyncpg.create_pool(
            os.environ["DATABASE_URL"], min_size=0, max_size=5, timeout=2, command_timeout=2
        ) as app.state.pool,
        httpx.AsyncClient(
            base_url=os.environ["CARRIER_URL"], timeout=1 if FIXED else 10
        ) as app.state.carrier,
    ):
        yield


app = FastAPI(title="Orders", lifespan=lifespan)


class NewOrder(BaseModel):
    item: str = Field(min_length=1, max_length=200, pattern=r"^[^\x00]*$")
    weight_grams: int = Field(ge=1, le=30_000)


class Order(NewOrder):
    id: UUID
    shipping_cents: int


@asynccontextmanager
async def database():
    try:
        async with app.state.pool.acquire(timeout=2) as connection:
            yield connection
    except DATABASE_ERRORS as error:
        logging.error("database error: %r", error)
        raise HTTPException(503, "Service unavailable") from error


async def shipping_price(weight_grams):
    try:
        response = await app.state.carrier.get("/quote", params={"weight_grams": weight_grams})
        return response.raise_for_status().json()["cents"]
    except httpx.HTTPError as error:
        logging.warning("using the flat rate: %r", error)
        return FLAT_RATE_CENTS


@app.post("/orders", status_code=201)
async def place_order(new: NewOrder) -> Order:
    if FIXED:
        shipping = await shipping_price(new.weight_grams)
    async with database() as connection:
        if not FIXED:
            shipping = await shipping_price(new.weight_grams)
        return Order(**await connection.fetchrow(INSERT, new.item, new.weight_grams, shipping))


@app.get("/orders")
async def newest_orders() -> list[Order]:
    async with database() as connection:
        rows = await connection.fetch("SELECT * FROM orders ORDER BY created_at DESC LIMIT 100")
    return [Order(**row) for row in rows]


@app.get("/orders/{order_id}")
async def get_order(order_id: UUID) -> Order:
    async with database() as connection:
        row = await connection.fetchrow("SELECT * FROM orders WHERE id = $1", order_id)
    if row is None:
        raise HTTPException(404, "No such order")
    return Order(**row)
