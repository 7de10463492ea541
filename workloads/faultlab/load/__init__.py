"""The load: Locust users that send requests to the members and record every operation.

Each load pod runs one process, or a Locust master with workers. Importing Locust patches everything with
gevent, so only `faultlab-load` may import a `locustfile` module. The package `service` is the load on a
service that is not a store, and runs the user's own Locust file.
"""
