"""What a run records of its Service's endpoints and of its containers' restarts."""

import asyncio

from faultlab_operator.errors import Refused
from faultlab_operator.runs.pod_records import EndpointsChange, Restart
from faultlab_operator.scenario.collection import endpoints
from faultlab_operator.scenario.collection.endpoints import EndpointsLog, EndpointsSampler
from faultlab_operator.scenario.collection.restarts import RestartLog

S = 10**9
DRAINING = {"ready": False, "serving": True, "terminating": True}


def slice_of(**pods):
    """Returns an EndpointSlice. `pods` maps each pod's name to its conditions."""
    entries = [{"targetRef": {"name": name}, "conditions": conditions} for name, conditions in pods.items()]
    return {"endpoints": entries or None}


def test_a_pod_counts_once_however_many_slices_list_it():
    log, both = EndpointsLog("web"), slice_of(a={"ready": True}, b={}, c={"ready": False}, d=DRAINING)
    log.add(S, [both, both, slice_of(), {"endpoints": [{"addresses": ["192.0.2.1"]}]}])
    assert log.to_record().changes == (
        EndpointsChange(S, 3, 1, (), ("192.0.2.1", "a", "b")),
        EndpointsChange(S, None),
    )


def test_a_pod_that_is_published_without_being_ready_takes_connections_and_is_not_ready():
    log, serving = EndpointsLog("web"), {"ready": True, "serving": True}
    log.add(S, [slice_of(a=serving, b=serving | {"serving": False}, c=serving | {"terminating": True})])
    assert log.to_record().changes[0] == EndpointsChange(S, 1, 2, joined=("a",))


def test_only_changes_are_kept_and_a_gap_between_readings_is_unknown():
    log = EndpointsLog("web")
    for second, pods in ((1, "ab"), (2, "ab"), (3, "bc"), (4, "bc"), (10, "bc"), (11, "bc")):
        log.add(second * S, [slice_of(**{name: {} for name in pods})])
    assert log.to_record().changes == (
        EndpointsChange(S, 2, joined=("a", "b")),
        EndpointsChange(3 * S, 2, left=("a",), joined=("c",)),
        EndpointsChange(4 * S, None),
        EndpointsChange(10 * S, 2),
        EndpointsChange(11 * S, None),
    )


async def test_the_sampler_reads_on_after_a_refusal_and_keeps_its_reason(monkeypatch):
    monkeypatch.setattr(endpoints, "INTERVAL_S", 0)
    asked, answered = [], asyncio.Event()

    class Kube:
        async def list(self, *question):
            asked.append(question)
            if len(asked) == 1:
                raise Refused(403, "Forbidden", "403 Forbidden")
            answered.set()
            return [slice_of(a={})]

    sampler = EndpointsSampler(Kube(), "shop")
    assert sampler.to_record() is None
    sampler.start("web")
    await asyncio.wait_for(answered.wait(), 30)
    sampler.close()
    assert asked[0] == ("EndpointSlice", "shop", {"kubernetes.io/service-name": "web"})
    assert (sampler.to_record().changes[0].ready, sampler.to_record().error) == (1, "403 Forbidden")


def pod(running=None, ended=None, **metadata):
    """Returns a pod. `running` and `ended` are the ids of its present and its last container."""
    status = {
        "name": "app",
        "containerID": running or ended,
        "state": {"running" if running else "waiting": {}},
    }
    if ended:
        status["lastState"] = {"terminated": {"containerID": ended, "exitCode": 1, "reason": "Error"}}
    return {
        "metadata": {"name": "web-0", "uid": "1", **metadata},
        "spec": {"containers": [{"name": "app"}]},
        "status": {"containerStatuses": [status]},
    }


def restarts_in(*readings, killed=()):
    """The fault reports its kills only with the last reading."""
    log = RestartLog()
    for second, reading in enumerate(readings):
        log.add(second, [reading], killed if second == len(readings) - 1 else ())
    return log.to_record().restarts


def test_a_container_counts_once_and_already_while_it_backs_off():
    found = restarts_in(pod("b", "a"), pod(ended="b"), pod(ended="b"), pod("c", "b"))
    assert found == (Restart(1, "web-0", "app", 1, "Error"),)


def test_a_restart_says_whether_its_container_has_a_liveness_probe():
    probed = pod("b", "a")
    probed["spec"]["containers"][0]["livenessProbe"] = {"tcpSocket": {"port": 80}}
    assert restarts_in(pod("a"), probed)[0].has_liveness_probe


def test_a_container_that_ended_without_a_trace_counts():
    assert restarts_in(pod("a"), pod("b")) == (Restart(1, "web-0", "app"),)


def test_a_kill_by_a_fault_does_not_count_but_the_crash_after_it_does():
    found = restarts_in(pod("a"), pod("b", "a"), pod("c", "b"), killed=["a"])
    assert [change.time_ns for change in found] == [2]


def test_a_pod_that_is_replaced_has_not_restarted():
    assert not restarts_in(pod("a"), pod(ended="a", deletionTimestamp="now"), pod("b", uid="2"))
