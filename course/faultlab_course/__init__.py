"""The course: lessons as data, and the code that turns a run into a lesson's steps.

It also runs in a browser, in Pyodide, so neither it nor the simulator may use a compiled package but msgspec.
"""
