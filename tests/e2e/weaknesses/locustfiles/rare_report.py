import os
import time

from locust import HttpUser, between, task


class Visitor(HttpUser):
    wait_time = between(0.05, 0.15)

    @task
    def look(self):
        self.client.get(os.environ["PAGE"])


class Accountant(Visitor):
    """Asks for the report three times: at the start, during the outage, and 3 s after it."""

    fixed_count = 1

    def on_start(self):
        self.client.get("/guarded")
        self.look_until(ok=False)
        self.client.get("/guarded")
        self.look_until(ok=True)
        due = time.monotonic() + 3
        while time.monotonic() < due:
            self.look()
            self.wait()
        self.client.get("/guarded")

    def look_until(self, ok):
        while self.client.get(os.environ["PAGE"]).ok != ok:
            self.wait()
