"""A locustfile as people write it for a Redis: redis-py, and an event for each request."""

import os
import random
import time

import redis
from locust import User, constant, task

PORT = int(os.environ["REDIS_PORT"])
KEYS = 50


class RedisUser(User):
    """Half of its operations read, the others write."""

    wait_time = constant(0)

    def on_start(self) -> None:
        self.client = redis.Redis("127.0.0.1", PORT)

    @task
    def operate(self) -> None:
        key = f"k{random.randrange(KEYS)}"
        reads = random.random() < 0.5
        error: Exception | None = None
        began = time.perf_counter()
        try:
            self.client.get(key) if reads else self.client.set(key, "value")
        except redis.RedisError as raised:
            error = raised
        self.environment.events.request.fire(
            request_type="RESP",
            name="read" if reads else "write",
            response_time=(time.perf_counter() - began) * 1000,
            response_length=0,
            exception=error,
            context={},
        )
