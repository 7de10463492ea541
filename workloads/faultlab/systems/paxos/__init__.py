"""Single-decree Paxos: protocol.py has the algorithm, and system.py describes it to the host."""
