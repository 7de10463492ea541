"""The searches for a linearization, independent of any model."""
