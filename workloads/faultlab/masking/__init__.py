"""Masks secrets in all that the lab stores or prints. `masker` is the engine; the rest apply it."""
