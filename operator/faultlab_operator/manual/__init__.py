"""Reads and renders the manual, for the operator, `faultlab docs` and the build of the site."""
