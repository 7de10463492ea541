"""Finds hot spots and cures them: what is measured, what it means, and what to do about it. Pure.

contract.py    the interface: samples in, decisions out
meter.py       on each node: counts what it serves
mitigator.py   at the directory's leader: evaluates all samples, and decides
picture.py     all samples in one view, with what is ordered (orders.py) counted as done
detect.py      which nodes are too hot, and what makes them so
cures/         a file for each thing that can be done about it; choice.py takes the cheapest that is enough
restraint.py   what must not be done, though it would help
normal.py      what is no longer needed
"""
