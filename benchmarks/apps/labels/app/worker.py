"""Draws queued labels. A message is acknowledged once its label is stored; repeats are harmless."""

import json
import logging
import signal
import sys
import time

import segno
from broker import connect, open_channel
from db import query

signal.signal(signal.SIGTERM, lambda *_: sys.exit())
while True:
    try:
        with connect() as connection:
            channel = open_channel(connection)
            channel.basic_qos(prefetch_count=1)
            for method, _, body in channel.consume("labels"):
                order = json.loads(body)
                fields = order["id"], order["recipient"], order["address"]
                svg = segno.make_qr("\n".join(fields), error="h").svg_inline()
                query("INSERT INTO labels VALUES (%s, %s, %s, %s) ON CONFLICT DO NOTHING", *fields, svg)
                channel.basic_ack(method.delivery_tag)
    except Exception as error:
        logging.error("reconnecting after %r", error)
        time.sleep(1)
