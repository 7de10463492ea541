"""Tells work from chatter in the traffic of pods, and says which of them a fault met. Pure."""
