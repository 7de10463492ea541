"""Images without a registry: a name such as `redis:7.2.11` resolves to that program at that version.

`catalog` lists the programs, `resolver` chooses among those `installed` on the machine, those in the `cache`
and those that `conda` or `go` can provide. The world has no network, so its node asks a `service` outside.
A name can also stand for one of the user's `folders`.

Real images would need a registry and a range of user ids. The version matters, because a verdict must be
about the program that the manifest names.
"""
