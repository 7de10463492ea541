"""Runs a sandbox in the simulator. The page calls `commands`.

A system is a subclass of `Playground`, which applies a student's actions to the system's adapter. The
adapters are those of the lessons, in `faultlab_course.experiments.adapters`.
"""
