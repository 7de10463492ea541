"""Shoppers who keep their carts in a RaftCluster or a ShardedStore: a plain Locust file with redis-py."""

import os
import random
from itertools import cycle

import redis
from locust import User, between, task
from redis.backoff import NoBackoff
from redis.retry import Retry

MEMBERS = cycle(os.environ["FAULTLAB_MEMBERS"].split(","))


class Shopper(User):
    wait_time = between(0.05, 0.15)

    def on_start(self) -> None:
        # Each user takes the next member, so that every side of a partition has users.
        self.store = redis.Redis.from_url(
            f"redis://{next(MEMBERS)}",
            username=os.environ.get("FAULTLAB_USERNAME"),
            password=os.environ.get("FAULTLAB_PASSWORD"),
            socket_timeout=1,
            retry=Retry(NoBackoff(), 0),  # Retries would hide failures, and could repeat a write.
        )
        self.cart = f"cart:{random.randrange(1000)}"

    @task(3)
    def view_cart(self) -> None:
        with self.environment.events.request.measure("redis", "view cart"):
            self.store.hgetall(self.cart)

    @task
    def add_item(self) -> None:
        with self.environment.events.request.measure("redis", "add item"):
            self.store.hset(self.cart, f"item:{random.randrange(10)}", "1")
