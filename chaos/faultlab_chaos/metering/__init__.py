"""Counts the messages of pods, to show whether a fault met any traffic.

It uses a packet socket, which needs no heal. Counters in nftables would be rules to remove, polling
`sock_diag` misses short connections and UDP, and an ordinary user cannot load eBPF.
"""
