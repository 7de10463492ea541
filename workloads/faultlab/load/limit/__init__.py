"""The search for the highest rate: each worker measures itself, and the coordinator chooses the rates."""
