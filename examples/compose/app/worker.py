"""Ships the new orders twice a second."""

import logging
import signal
import sys
import time

import psycopg
from database import CONNINFO

logger = logging.getLogger("worker")


def ship_orders() -> None:
    """Ships orders until the connection fails."""
    with psycopg.connect(CONNINFO, autocommit=True) as connection:
        while True:
            connection.execute("UPDATE orders SET shipped = true WHERE NOT shipped")
            time.sleep(0.5)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    while True:
        try:
            ship_orders()
        except psycopg.OperationalError as error:
            logger.warning("Reconnecting to the database: %s", error)
            time.sleep(1)
