"""The commands of `faultlab`, by subject. They import late to keep start-up fast. Arguments and options are
here, the work is in modules that a command imports when it runs: the top of these files imports typer and the
options, no rich and no HTTP."""
