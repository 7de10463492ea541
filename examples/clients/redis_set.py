"""A redis-py client for the workload `set`, which finds the primary as the lab's own Redis client does.

It asks its own member whom that one follows. So a primary that is cut off keeps its clients, and their
writes show a split brain.
"""

import time

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry


def connect(address):
    host, _, port = address.rpartition(":")
    return redis.Redis(host.strip("[]"), int(port), socket_timeout=5, retry=Retry(NoBackoff(), 0))


class NotPrimary(Exception):
    pass


class Client:
    def open(self, member, _members):
        self.member, self.connections = member, {member: connect(member)}
        self.ask_again_at = 0
        self.primary().ping()

    def leader(self):
        info = self.connections[self.member].info("replication")
        return self.member if info["role"] == "master" else f"{info['master_host']}:{info['master_port']}"

    def primary(self):
        if time.monotonic() >= self.ask_again_at:
            self.address, self.ask_again_at = self.leader(), time.monotonic() + 0.25
        if self.address not in self.connections:
            self.connections[self.address] = connect(self.address)
        return self.connections[self.address]

    def add(self, value):
        self.primary().sadd("faultlab-set", value)

    def read(self):
        # A primary that has become a replica would answer with whatever it has.
        values, role = self.primary().pipeline().smembers("faultlab-set").execute_command("ROLE").execute()
        if role[0] != b"master":
            raise NotPrimary
        return [int(value) for value in values]

    def close(self):
        for connection in self.connections.values():
            connection.close()
