"""Stores queued readings. A message is acknowledged after the commit; repeats are harmless."""

import json
import logging
import os
import signal
import sys
import time

import psycopg
from broker import QUEUE, open_channel
from db import query

FIXED = os.environ.get("FIXED") == "1"
INSERT = "INSERT INTO readings (id, meter, watt_hours) VALUES (%s, %s, %s) ON CONFLICT DO NOTHING"


def handle(channel, method, properties, body):
    try:
        reading = json.loads(body)
        query(INSERT, reading["id"], reading["meter"], reading["watt_hours"])
    except Exception as error:
        logging.error("could not store a reading: %r", error)
        # One more attempt only, so that a bad message cannot block the queue.
        requeue = not method.redelivered
        if FIXED and isinstance(error, psycopg.OperationalError):
            requeue = True
            channel.connection.sleep(1)
        channel.basic_nack(method.delivery_tag, requeue=requeue)
    else:
        channel.basic_ack(method.delivery_tag)


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
while True:
    try:
        with open_channel() as channel:
            channel.basic_qos(prefetch_count=10)
            channel.basic_consume(QUEUE, handle)
            channel.start_consuming()
    except Exception as error:
        logging.error("reconnecting after %r", error)
        time.sleep(1)
