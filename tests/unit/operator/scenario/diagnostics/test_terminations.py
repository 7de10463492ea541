"""How a container's end is explained from statuses and Events."""

import pytest

from faultlab_operator.scenario.diagnostics.terminations import TerminationLog

from tests.unit.operator.scenario.diagnostics.cluster import START_NS, build_ended, build_pod, format_second


@pytest.mark.parametrize(
    ("fields", "cause"),
    [({}, "exited"), ({"reason": "OOMKilled"}, "oomKilled"), ({"containerID": "hit"}, "fault")],
)
def test_end_is_recorded_once_through_back_off_and_restart(fields: dict[str, str], cause: str) -> None:
    log, ended = TerminationLog(START_NS), build_ended(137, 0, 10, **fields)
    log.add_pod(START_NS, build_pod(restartCount=1, state=ended, lastState=build_ended(1, -9, -5)))
    log.add_pod(START_NS, build_pod(restartCount=1, state={"waiting": {}}, lastState=ended))
    log.add_pod(START_NS, build_pod(restartCount=2, lastState=ended))
    log.killed_by_faults.add("hit")
    assert [(record.instance, record.cause, record.signal) for record in log.build_records()] == [
        (1, cause, 9)
    ]


@pytest.mark.parametrize(
    ("code", "finished_s", "cause"), [(137, 40, "gracePeriod"), (137, 12, "exited"), (0, 40, "exited")]
)
def test_only_a_kill_at_the_deadline_is_blamed_on_the_grace_period(
    code: int, finished_s: int, cause: str
) -> None:
    log, stopping, gone = (
        TerminationLog(START_NS),
        build_pod(),
        build_pod(state=build_ended(code, 0, finished_s, containerID="removed")),
    )
    stopping["metadata"] |= {"deletionTimestamp": format_second(40), "deletionGracePeriodSeconds": 30}
    gone["metadata"] |= {"deletionTimestamp": format_second(10), "deletionGracePeriodSeconds": 0}
    log.killed_by_faults.add("removed")
    log.add_pod(START_NS, stopping)
    log.add_pod(START_NS, gone, is_gone=True)
    (record,) = log.build_records()
    assert (record.cause, record.pod_removed, record.grace_period_s) == (cause, True, 30)


@pytest.mark.parametrize("probe", ["liveness", "startup"])
def test_event_explains_only_the_instance_that_it_ended(probe: str) -> None:
    log = TerminationLog(START_NS)
    log.add_pod(START_NS, build_pod(restartCount=1, lastState=build_ended(0), state=build_ended(1, 10, 20)))
    message = f"Container app failed {probe} probe, will be restarted"
    log.add_events(
        [{"involvedObject": {"uid": "web-0"}, "message": message, "lastTimestamp": format_second(10)}]
    )
    assert [record.cause for record in log.build_records()] == [f"{probe}Probe", "exited"]


def test_init_container_counts_only_if_it_failed() -> None:
    log, pod = TerminationLog(START_NS), build_pod()
    status = {"name": "migrate", "restartCount": 1, "lastState": build_ended(2), "state": build_ended(0)}
    pod["status"]["initContainerStatuses"] = [status]
    log.add_pod(START_NS, pod)
    assert [(record.container, record.exit_code) for record in log.build_records()] == [("migrate", 2)]
