"""`faultlab try`: writes the beginning of `find`'s plan as Scenarios, for the user to edit and run."""
