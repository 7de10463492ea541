"""`faultlab run`: opens a world, and runs a scenario, its alternatives or a whole file in it."""
