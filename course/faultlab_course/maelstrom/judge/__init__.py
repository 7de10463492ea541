"""Judges a run's record: `general` has the checks of every workload, `verdict` sums them up with the
workload's own, and `scene` picks the messages and log lines that explain a failure."""
