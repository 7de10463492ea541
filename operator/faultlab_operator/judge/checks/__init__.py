"""Decides single checks, each into a `CheckRecord`.

`general` declares the checks that apply to any system.
"""
