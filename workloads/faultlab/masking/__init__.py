"""Masks secrets in all that the lab stores or prints. `masker` is the engine; the rest apply it.

Secrets are masked where they are recorded. The judge and the pages read only masked files, so they need no
filter. The placeholder is a constant, because a digest would let anybody test guesses.
"""
