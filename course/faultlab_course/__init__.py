"""The course: lessons as data, and the code that turns a run into a lesson's steps.

It also runs in a browser.
"""
