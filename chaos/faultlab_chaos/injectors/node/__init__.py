"""Cuts off or powers off the node on which the agent runs."""
