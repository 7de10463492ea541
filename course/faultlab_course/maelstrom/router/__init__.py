"""What lies between the nodes: the network with its journal, the services, the clients and the faults.

None of it does I/O. It runs on the simulator's event loop, which a host advances in real or in virtual time.
"""
