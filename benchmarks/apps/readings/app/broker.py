"""A channel to the durable queue of readings in RabbitMQ."""

import os
from contextlib import contextmanager

import pika

QUEUE = "readings"


@contextmanager
def open_channel():
    parameters = pika.URLParameters(os.environ["AMQP_URL"])
    parameters.socket_timeout = 3
    parameters.stack_timeout = 4
    parameters.blocked_connection_timeout = 4
    parameters.heartbeat = 10
    with pika.BlockingConnection(parameters) as connection:
        channel = connection.channel()
        channel.queue_declare(QUEUE, durable=True)
        yield channel
