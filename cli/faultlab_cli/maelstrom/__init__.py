"""`faultlab test`: from its options to runs of `faultlab.maelstrom`, their files, and the terminal."""
