"""Tests of `faultlab find`."""
