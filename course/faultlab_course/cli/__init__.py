"""The course in a terminal. The lab's image leaves this package out."""
