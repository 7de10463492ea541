"""The optional Redis cache. An entry is a sorted set, so a slow writer cannot replace a newer version."""

import logging
import os
import time

import redis

TTL_SECONDS = 600
PAUSE_SECONDS = 2
client = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=0.25, socket_connect_timeout=0.25)
paused_until = 0.0


def run(pipeline):
    """Return the replies, or None if Redis is away. After an error it is left alone for a moment."""
    global paused_until
    if time.monotonic() < paused_until:
        return None
    try:
        return pipeline.execute()
    except redis.RedisError as error:
        logging.warning("cache unavailable: %s", error)
        paused_until = time.monotonic() + PAUSE_SECONDS
        return None


def get(key):
    replies = run(client.pipeline(transaction=False).zrange(key, -1, -1))
    return replies[0][0] if replies and replies[0] else None


def put(key, version, value):
    run(client.pipeline().zadd(key, {value: version}).zremrangebyrank(key, 0, -2).expire(key, TTL_SECONDS))
