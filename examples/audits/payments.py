from uuid import uuid4

import requests
from locust import HttpUser, constant_pacing, events, task


class Buyer(HttpUser):
    wait_time = constant_pacing(0.5)

    @task
    def pay(self):
        self.client.post(f"/orders/{uuid4()}", name="/orders", timeout=8)


@events.test_stop.add_listener
def nothing_is_charged_twice(environment, **_):
    response = requests.get(f"{environment.host}/charges", timeout=5)
    response.raise_for_status()
    twice = [order for order, charges in response.json().items() if charges > 1]
    assert not twice, f"{len(twice)} orders were charged twice"
