"""Shows the running lab in a terminal: `faultlab top` and `faultlab events`.

`stream` receives the changes and `state` folds them into the lab's state. `rendering` and `marks` turn that
into what is shown. Of these, only `stream` does I/O, as does `screen`, which drives the terminal.
"""
