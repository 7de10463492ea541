"""The small worlds in which exercises run; `world.py` says what one is."""
