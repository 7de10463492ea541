"""The `faultlab` command. The course and the search add their commands through `faultlab.add_ons`."""
