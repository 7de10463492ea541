"""The critical section that the compared locks protect, and the guard that detects violations."""
