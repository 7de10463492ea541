"""Building blocks of the custom resources: base models, durations, quantities and their schemas."""
