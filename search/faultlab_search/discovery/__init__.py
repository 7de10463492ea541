"""`faultlab try`: reads what runs in a namespace, and proposes scenarios for it."""
