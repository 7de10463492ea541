"""Broken: if a client dies between the two commands, the key never expires."""

import uuid

import one_redis


class Lock(one_redis.Lock):
    servers = "redis"

    def acquire(self, name, lease_s):
        self.owner = uuid.uuid4().hex
        if not self.redis.set(name, self.owner, nx=True):
            return False
        self.redis.pexpire(name, round(lease_s * 1000))
        return True
