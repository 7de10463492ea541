"""`faultlab witness`. Reads what a fault claims, measures the pods through the nodes' agents, and compares.

It never reads the lab's own faults or injections, and its datagrams carry no mark that they would recognize.
"""
