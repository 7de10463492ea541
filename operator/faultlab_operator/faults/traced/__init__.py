"""Code shared by the kinds that act on processes through a tracer: failpoints, counters and their proof."""
