"""A lock on one Redis: a key with a random owner and an expiry."""

import uuid

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

IF_OWNER = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call({}) else return 0 end"


class Lock:
    servers = "redis"

    def __init__(self, addresses):  # "host:port" of each server
        host, _, port = addresses[0].rpartition(":")
        self.redis = redis.Redis(
            host, int(port), socket_timeout=0.5, socket_connect_timeout=0.5, retry=Retry(NoBackoff(), 0)
        )

    def acquire(self, name, lease_s):  # one attempt, which the lab repeats
        self.owner = uuid.uuid4().hex
        return bool(self.redis.set(name, self.owner, nx=True, px=round(lease_s * 1000)))

    def renew(self, name, lease_s):  # optional
        script = IF_OWNER.format("'pexpire', KEYS[1], ARGV[2]")
        return bool(self.redis.eval(script, 1, name, self.owner, round(lease_s * 1000)))

    def release(self, name):
        return bool(self.redis.eval(IF_OWNER.format("'del', KEYS[1]"), 1, name, self.owner))
