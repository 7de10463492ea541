"""The store's data types and their commands: one module per type or job, and a table of all."""
