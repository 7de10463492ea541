"""The Redlock of the package pottery, on five independent Redis servers."""

import sys

import pottery
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry


class Lock:
    name = "pottery"
    servers = "redlock"
    requirements = ["pottery"]

    def __init__(self, addresses):
        options = {"socket_timeout": 0.2, "socket_connect_timeout": 0.2, "retry": Retry(NoBackoff(), 0)}
        self.masters = {redis.Redis.from_url(f"redis://{address}", **options) for address in addresses}

    def acquire(self, name, lease_s):
        # By default, pottery renews a lease only three times.
        self.lock = pottery.Redlock(
            key=name, masters=self.masters, auto_release_time=lease_s, num_extensions=sys.maxsize
        )
        return self.lock.acquire(blocking=False)

    def renew(self, name, lease_s):
        try:
            self.lock.extend()
        except pottery.ExtendUnlockedLock:
            return False
        return True

    def release(self, name):
        try:
            self.lock.release()
        except pottery.ReleaseUnlockedLock:
            return False
        return True
