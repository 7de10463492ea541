import os

from locust import HttpUser, constant_pacing, task


class Visitor(HttpUser):
    wait_time = constant_pacing(0.25)

    @task
    def browse(self):
        self.client.get(os.environ["PAGE"], timeout=2)


class Watcher(HttpUser):
    fixed_count = 2
    cursor = 0

    @task
    def watch(self):
        self.cursor += 1
        self.client.get(f"/changes?since={self.cursor}", timeout=30)
