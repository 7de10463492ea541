"""One adapter for each simulated system, shared by the lessons and the sandbox. Start with `adapter.py`.

Import only the adapter that you need, because imports take seconds in a browser.
"""
