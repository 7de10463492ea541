"""The files that a run leaves, and the store that keeps them."""
