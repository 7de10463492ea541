"""`faultlab lock`: runs a command while holding a distributed lock."""
