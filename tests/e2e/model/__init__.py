"""A model-based test of the operator: seeded sequences of changes and failures, for any system.

The model is what the user last applied, and the writes that the system has acknowledged. `steps.py` draws a
sequence, `trial.py` takes it and checks the properties, and `systems.py` says what each system promises.
"""
