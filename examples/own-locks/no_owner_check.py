"""Broken: a holder whose lease has run out deletes the key of the next holder."""

import one_redis


class Lock(one_redis.Lock):
    servers = "redis"

    def release(self, name):
        return bool(self.redis.delete(name))
