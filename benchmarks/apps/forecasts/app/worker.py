"""Takes the oldest waiting forecast and runs a Monte Carlo simulation of it."""

import logging
import os
import random
import signal
import statistics
import threading
import time

import psycopg
from db import query

FIXED = os.environ.get("FIXED") == "1"
ABANDONED = "OR (status = 'running' AND started_at < now() - interval '15 seconds')" if FIXED else ""
CLAIM = f"""UPDATE forecasts SET status = 'running', started_at = now() WHERE id = (
    SELECT id FROM forecasts WHERE status = 'queued' {ABANDONED}
    ORDER BY created_at LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING *"""
FINISH = "UPDATE forecasts SET status = 'done', median_after_30_years = %s WHERE id = %s"


def simulate(job):
    market, outcomes = random.Random(job["id"].int), []
    for _ in range(5000):
        balance = job["savings"]
        for _ in range(30):
            balance = balance * market.lognormvariate(0.04, 0.15) + job["yearly_deposit"]
        outcomes.append(balance)
    return round(statistics.median(outcomes))


stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
jobs = []
while jobs or not stopping.is_set():
    try:
        if jobs := jobs or query(CLAIM):
            query(FINISH, simulate(jobs[0]), jobs[0]["id"])
            jobs = []
            continue
    except psycopg.OperationalError as error:
        logging.error("database error: %s", error)
    time.sleep(0.5)
