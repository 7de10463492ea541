"""Its users also ask a gRPC health service that never answers, since `web` speaks only HTTP/1."""

import os
from contextlib import suppress

import grpc
import grpc.experimental.gevent
from locust import HttpUser, constant_pacing, task

if not os.environ.get("BLOCKS"):
    grpc.experimental.gevent.init_gevent()


class Visitor(HttpUser):
    wait_time = constant_pacing(0.25)

    @task
    def browse(self):
        self.client.get(os.environ["PAGE"], timeout=2)


class Watcher(HttpUser):
    fixed_count = 1
    wait_time = constant_pacing(2.5)

    def on_start(self):
        channel = grpc.insecure_channel(self.host.removeprefix("http://"))
        self.check = channel.unary_unary("/grpc.health.v1.Health/Check")

    @task
    def watch(self):
        with suppress(grpc.RpcError):
            self.check(b"", timeout=1.5, wait_for_ready=True)
