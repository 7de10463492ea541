"""The generator of the custom resources' definitions."""
