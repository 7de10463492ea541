"""The `faultlab` command. It depends on all other packages but the pytest plugin."""
