"""Serves the lab's state, changes, past runs and actions to browsers.

`faultlab.contract.web_ui` defines the documents. `lab_snapshot` builds them from the current state,
`replays` serves those of past runs, and `keys` reads or writes a key as a client would.
"""
