"""`faultlab find`: searches for faults that a system does not survive, and writes a Scenario for each.

`location` finds the `subject` that is tested, and `source` reads its Scenario. The subject is one of
`services` (with their `service_shapes`), `stores` or `locks`, and lists its `experiments`. `planner` orders
them, and `trials` turns them into Scenarios. `search` is the loop, `session` keeps its budget, `repairs`
keeps the system healthy, `examiner` decides each experiment, and `findings` shrinks and repeats the failures.
`runner` runs a Scenario, from which `observer` reads `observations`.

`output` and `report` show the `results`, in the words of `summary` and `explanations`. `lease` keeps other
searches away from the same pods, and `continuation` picks up an earlier search.
"""
