"""Broken: a holder that cannot renew its lease goes on working."""

from contextlib import suppress

import one_redis
import redis


class Lock(one_redis.Lock):
    servers = "redis"

    def renew(self, name, lease_s):
        with suppress(redis.RedisError):
            super().renew(name, lease_s)
        return True
