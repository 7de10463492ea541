"""Users who each submit two jobs a second."""

from locust import HttpUser, between, task


class Visitor(HttpUser):
    wait_time = between(0.3, 0.7)

    @task
    def submit(self) -> None:
        self.client.post("/jobs")
