"""The four services: their tables, and the local transaction of each step."""
