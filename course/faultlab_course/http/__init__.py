"""The course's routes in the operator: lessons, and the sandbox's player."""
