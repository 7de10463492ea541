import os

from locust import HttpUser, between, task
from urllib3 import PoolManager


class Visitor(HttpUser):
    wait_time = between(0.05, 0.15)
    pool_manager = PoolManager(maxsize=1, block=True)

    @task
    def look(self):
        self.client.get(os.environ["PAGE"])
