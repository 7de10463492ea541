"""The commands of `faultlab`, by subject.

These modules define the arguments and options. The work is done in modules that a command imports when it
runs, which keeps start-up fast: at the top, these files import typer and the options, but neither rich nor
HTTP.
"""
