"""The harnesses in which exercises run. `harness.py` has their base classes."""
