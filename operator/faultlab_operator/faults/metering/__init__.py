"""Measures the traffic of pods, tells work from chatter, and says which of them a fault met."""
