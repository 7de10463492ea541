"""The ways to carry an order through the services: none, two-phase commit, and sagas."""
