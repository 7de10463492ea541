"""Tests a user's own node, which speaks Maelstrom's protocol: `faultlab test` (docs/your-own-node.md).

The protocol and the workloads were designed by Kyle Kingsbury for Maelstrom, and the challenges by him and
Fly.io for Gossip Glomers. This is an independent implementation.

`run` drives a `workloads` file through the `router`, in real time with `processes` or in virtual time with
any other host. The result is a `record`, which `judge` turns into findings.

Maelstrom is under the EPL, so none of its code or text may be copied here. Students believe an explanation,
so each piece of advice has a condition on the messages, the log or the exit code.
"""
