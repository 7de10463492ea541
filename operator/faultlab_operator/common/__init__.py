"""Pure helpers that systems, faults and the judge share: times, readiness, formatting and reachability."""
