"""HTTP/2 without TLS (RFC 9113).

The relay terminates the protocol on each side, in a `leg` with its own stream numbers, header compression and
flow control. Only then can it delay one `call` while later calls overtake it. The `session` joins the legs.
"""
