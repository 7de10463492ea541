"""Code that several benchmarks share, or that a benchmark shares with the tests."""
