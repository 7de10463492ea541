"""A scenario's alternatives: the manifest of each, what it expects, and running them all."""
