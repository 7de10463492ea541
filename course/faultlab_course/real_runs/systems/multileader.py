"""The facts that a real run of a MultiLeaderStore adds to a lesson."""

from faultlab_course.facts.stores import compute_copy_facts
from faultlab_course.real_runs.teaching import Teaching

TEACHING = Teaching(facts=lambda run: compute_copy_facts(run.operations, run.fault))
