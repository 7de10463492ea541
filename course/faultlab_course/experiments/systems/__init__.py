"""One module for each value of `system`. Each has a function `run(table, seed)` that returns a `Run`."""
