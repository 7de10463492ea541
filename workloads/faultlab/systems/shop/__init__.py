"""A shop of four services with a database each, and three ways to keep an order whole across them.

Read `services/` for the steps, `transactions/` for the protocols, and `messaging/` for what sagas rest on.
"""
