import os
import time
from uuid import uuid4

import requests
from locust import HttpUser, between, events, task

ACCEPTED = set()


class Customer(HttpUser):
    wait_time = between(0.3, 0.7)

    @task
    def submit(self):
        job = str(uuid4())
        if self.client.post(f"/jobs/{job}", name="/jobs", timeout=2).status_code == 202:
            ACCEPTED.add(job)


def jobs_not_done(host):
    response = requests.get(f"{host}/done", timeout=5)
    response.raise_for_status()
    return ACCEPTED - set(response.json())


@events.test_stop.add_listener
def every_accepted_job_is_done(environment, **_):
    deadline = time.monotonic() + float(os.environ.get("FAULTLAB_AUDIT_TIMEOUT", "30"))
    while (missing := jobs_not_done(environment.host)) and time.monotonic() < deadline:
        time.sleep(0.5)
    assert not missing, f"{len(missing)} of {len(ACCEPTED)} accepted jobs were never done"
