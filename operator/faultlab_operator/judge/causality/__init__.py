"""The order of members' events by wall clocks, Lamport time and vector clocks."""
