"""The connection to RabbitMQ."""

import os

import pika


def connect():
    parameters = pika.URLParameters(os.environ["AMQP_URL"])
    parameters.socket_timeout, parameters.stack_timeout = 3, 4
    parameters.heartbeat, parameters.blocked_connection_timeout = 15, 4
    return pika.BlockingConnection(parameters)


def open_channel(connection):
    channel = connection.channel()
    channel.queue_declare("labels", durable=True)
    return channel
