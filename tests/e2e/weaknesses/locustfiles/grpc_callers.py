import os
import random

import grpc
import grpc.experimental.gevent
from locust import User, between, task

grpc.experimental.gevent.init_gevent()


class Caller(User):
    wait_time = between(0.05, 0.15)

    def on_start(self):
        self.channel = grpc.insecure_channel(self.host.removeprefix("http://"))

    @task
    def call(self):
        method = random.choice((os.environ["PAGE"], "/Shop/Home"))
        with self.environment.events.request.measure("grpc", method):
            self.channel.unary_unary(method)(b"", timeout=1)
