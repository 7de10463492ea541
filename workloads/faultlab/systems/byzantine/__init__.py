"""Byzantine agreement after PBFT: protocol.py has the algorithm, and lies.py the members that betray it."""
