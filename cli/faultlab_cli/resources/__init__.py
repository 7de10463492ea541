"""`get`, `apply`, `describe`, `logs` and `delete`."""
