"""Upgrades what earlier releases stored of a run to today's form, in memory. The files stay as they are.

Only `runs.reading` calls this package, and `judge.verdict_upgrade` does the same for the verdict. Format 0 is
that of 0.6.0 and before, whose files have no number. The modules describe what those releases wrote, so they
do not change when a sentence is reworded.
"""
