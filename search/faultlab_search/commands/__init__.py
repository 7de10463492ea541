"""The arguments and help of the commands that the search adds to `faultlab`."""
