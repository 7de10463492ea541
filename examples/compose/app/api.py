"""Takes orders and shows them. FastAPI serves the OpenAPI document at /openapi.json."""

import asyncio
import logging
import os
import socket
from uuid import UUID, uuid4

import psycopg
import uvicorn
from database import CONNINFO
from fastapi import FastAPI, HTTPException
from psycopg_pool import AsyncConnectionPool
from pydantic import BaseModel

IS_REPAIRED = os.environ.get("REPAIRED") == "1"
ATTEMPTS = 3
DRAIN_S = 5

logger = logging.getLogger("api")
app = FastAPI(title="Orders")
pool = AsyncConnectionPool(
    CONNINFO, kwargs={"autocommit": True}, timeout=0.5, reconnect_timeout=1, open=False
)


class NewOrder(BaseModel):
    """What a customer sends."""

    item: str


class Order(NewOrder):
    """An order that was accepted."""

    id: UUID
    shipped: bool = False


@app.post("/orders", status_code=201)
async def create_order(new_order: NewOrder) -> Order:
    """Stores an order."""
    order = Order(id=uuid4(), item=new_order.item)
    for _ in range(ATTEMPTS):
        try:
            async with pool.connection() as connection:
                await connection.execute(
                    "INSERT INTO orders (id, item) VALUES (%s, %s) ON CONFLICT DO NOTHING",
                    (order.id, order.item),
                )
            break
        except psycopg.OperationalError as error:
            logger.error("Could not store an order: %s", error)
    else:
        # The bug: without this error, an order is acknowledged even though every attempt has failed.
        if IS_REPAIRED:
            raise HTTPException(503, "The database is unavailable")
    return order


@app.get("/orders/{order_id}")
async def read_order(order_id: UUID) -> Order:
    """Returns an order."""
    try:
        async with pool.connection() as connection:
            cursor = await connection.execute("SELECT item, shipped FROM orders WHERE id = %s", (order_id,))
            row = await cursor.fetchone()
    except psycopg.OperationalError as error:
        raise HTTPException(503, "The database is unavailable") from error
    if row is None:
        raise HTTPException(404, "No such order")
    item, shipped = row
    return Order(id=order_id, item=item, shipped=shipped)


class DrainingServer(uvicorn.Server):
    """A server that keeps serving for a moment after SIGTERM, while new connections may still reach it."""

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Waits, and then shuts down gracefully."""
        await asyncio.sleep(DRAIN_S)
        await super().shutdown(sockets)


async def main() -> None:
    """Serves until SIGTERM. The pool connects in the background, so the database may start later."""
    async with pool:
        await DrainingServer(uvicorn.Config(app, host="0.0.0.0", port=8000, access_log=False)).serve()


if __name__ == "__main__":
    asyncio.run(main())
