"""What comes with the package: the library of scenarios and faults, and the examples."""
