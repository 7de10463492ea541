"""The Dramatiq task that adds tax to an invoice. It is retried until it succeeds; repeats are harmless."""

import os

import dramatiq
import redis
from db import query
from dramatiq.brokers.redis import RedisBroker

TAX_PERCENT = 20
client = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=2, socket_connect_timeout=2)
# The messages of a dead worker go back to the queue soon after its heartbeat has run out.
dramatiq.set_broker(RedisBroker(client=client, heartbeat_timeout=15_000, maintenance_chance=200_000))


@dramatiq.actor(max_retries=None, min_backoff=500, max_backoff=3000, time_limit=30_000)
def finalize(invoice_id):
    for invoice in query("SELECT net_cents FROM invoices WHERE id = %s AND status = 'pending'", invoice_id):
        total = (invoice["net_cents"] * (100 + TAX_PERCENT) + 50) // 100
        query("UPDATE invoices SET total_cents = %s, status = 'done' WHERE id = %s", total, invoice_id)
