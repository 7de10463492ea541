"""Pure helpers that systems, faults and the judge share: times, formatting and reachability."""
