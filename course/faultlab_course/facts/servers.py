"""Facts of runs on PostgreSQL, Redis, etcd and RabbitMQ. The operator measures them."""

from typing import Final

from faultlab_course.facts import Fact

FACTS: Final = (
    Fact("cut_off_writes_ok", "count", "Writes that a server acknowledged while it was cut off"),
    Fact("cut_off_reads_ok", "count", "Reads that a server answered while it was cut off"),
    Fact("replica_promoted", "flag", "A replica became the leader"),
    Fact("two_leaders_s", "s", "Time in which two leaders took writes"),
    Fact("writes_diverged", "count", "Acknowledged writes that only one of two leaders has"),
    Fact("writes_missing", "count", "Acknowledged writes that a leader lacks in the end"),
    Fact("leader_fenced", "flag", "The old leader was terminated before the new one took over"),
    Fact("dollars_vanished", "count", "Dollars that vanished"),
    Fact("audits_wrong", "count", "Audits that did not add up"),
    Fact("shifts_uncovered", "count", "Shifts without a doctor"),
    Fact("long_forks", "count", "Pairs of snapshots that disagree"),
    Fact("serializable", "flag", "The transactions fit one serial order"),
    Fact("aborted_percent", "percent", "Writing transactions that were aborted"),
    Fact("holder_paused_s", "s", "Duration of the holder's pause"),
    Fact("holds_in_pause", "count", "Times that another client got the lock during the pause"),
    Fact("holds_in_lease", "count", "Times that another client got the lock while the lease was valid"),
    Fact("late_writes_accepted", "count", "Late writes that the storage accepted"),
    Fact("late_writes_refused", "count", "Late writes that the storage refused"),
    Fact("lock_wait_s", "s", "Longest wait for the lock"),
    Fact("orders_accepted", "count", "Orders that the shop accepted"),
    Fact("orders_misread", "count", "Orders that a read model has wrong in the end"),
    Fact("events_missed", "count", "Events that the log dropped before the projector read them"),
)
