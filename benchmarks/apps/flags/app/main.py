"""Feature flags kept in Redis. Every server process answers from a copy that pub/sub keeps current."""

import logging
import os
import socket
import time
from contextlib import asynccontextmanager
from typing import Annotated

import redis
from fastapi import FastAPI, HTTPException, Path
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

FIXED = os.environ.get("FIXED") == "1"
store = redis.Redis.from_url(
    os.environ["REDIS_URL"],
    decode_responses=True,
    socket_timeout=2,
    health_check_interval=5,
    # A subscriber does not wait for the answer to its health check, so only this ends a half-open connection.
    socket_keepalive=True,
    socket_keepalive_options={socket.TCP_USER_TIMEOUT: 5000},
)
Name = Annotated[str, Path(min_length=1, max_length=100)]


class Setting(BaseModel):
    enabled: bool
    description: str = Field("", max_length=500)


class Flag(Setting):
    name: str


def refresh(message=None):
    app.state.flags = {name: Flag.model_validate_json(raw) for name, raw in store.hgetall("flags").items()}


def resubscribe(error, pubsub, thread):
    logging.warning("subscription lost: %s", error)
    while True:
        time.sleep(0.5)
        try:
            pubsub.reset()
            pubsub.subscribe(changes=refresh)
            pubsub.get_message(timeout=2)
            return refresh()
        except redis.RedisError as again:
            logging.warning("still no subscription: %s", again)


@asynccontextmanager
async def lifespan(app):
    pubsub = store.pubsub()
    pubsub.subscribe(changes=refresh)
    pubsub.get_message(timeout=2)
    refresh()
    options = {"exception_handler": resubscribe} if FIXED else {}
    thread = pubsub.run_in_thread(sleep_time=1, daemon=True, **options)
    yield
    thread.stop()


app = FastAPI(title="Feature flags", lifespan=lifespan)


@app.exception_handler(redis.RedisError)
async def unavailable(request, error):
    logging.error("store error: %s", error)
    return JSONResponse({"detail": "Service unavailable"}, 503)


@app.put("/flags/{name}")
def set_flag(name: Name, setting: Setting) -> Flag:
    """Create or change a flag. Readers see the change within about a second."""
    flag = Flag(name=name, **setting.model_dump())
    store.pipeline().hset("flags", name, flag.model_dump_json()).publish("changes", name).execute()
    return flag


@app.get("/flags")
async def all_flags() -> list[Flag]:
    return list(app.state.flags.values())


@app.get("/flags/{name}")
async def get_flag(name: Name) -> Flag:
    if flag := app.state.flags.get(name):
        return flag
    raise HTTPException(404, "No such flag")
