"""The shop: two-phase commit and sagas, on the simulator's databases and broker.

`settings` are those of `faultlab.contract.shop.Settings`. A database needs no line in `members`, and is drawn
only if a fault names it: each service's caption says what its database holds.
`show`: `phases` for the messages of two-phase commit, `publishing` for a new order's event,
`acknowledgements` for those of a member that a fault names, and `model` for a projector's events.
`subscriptions` adds a table of who reacts to what, and `readers` hides all services but orders.
`records` adds a step when the coordinator writes or deletes a commit record.
"""

from .stage import ShopStage

run = ShopStage.run
