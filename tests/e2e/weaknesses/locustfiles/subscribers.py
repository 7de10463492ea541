import os
from urllib.request import urlopen

import gevent
from locust import HttpUser, between, task


class Visitor(HttpUser):
    wait_time = between(0.05, 0.15)

    @task
    def look(self):
        self.client.get(os.environ["PAGE"])


class Subscriber(Visitor):
    fixed_count = 2

    def on_start(self):
        self.client.get("/login")
        self.listener = gevent.spawn(self.listen)

    def listen(self):
        for line in urlopen(f"{self.host}/events"):
            if line.startswith(b"data:"):
                self.environment.events.request.fire(
                    request_type="SSE", name="prices", response_time=0, response_length=len(line)
                )

    def on_stop(self):
        self.listener.kill()
