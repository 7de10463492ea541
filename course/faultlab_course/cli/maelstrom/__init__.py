"""`faultlab test`: from its options to runs of `faultlab_course.maelstrom`, their files, and the terminal."""
