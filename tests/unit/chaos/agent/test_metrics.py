"""What Prometheus learns from an agent."""

from prometheus_client.parser import text_string_to_metric_families

from faultlab_chaos.agent.metrics import INJECTION_TYPES, Metrics
from faultlab_chaos.contract.wire import (
    InjectionsStatus,
    InjectionState,
    PodRef,
    ProcessInjection,
    WantedInjections,
)
from faultlab_chaos.injectors import INJECTORS

POD = PodRef("lab", "demo-0", "containerd://1")


def read_samples(metrics: Metrics) -> dict[tuple[str, ...], float]:
    families = text_string_to_metric_families(metrics.render().decode())
    values: dict[tuple[str, ...], float] = {}
    for family in families:
        for sample in family.samples:
            values[sample.name, *sample.labels.values()] = sample.value
    return values


def test_an_injection_counts_until_its_lease_is_over_or_its_owner_wants_it_no_more() -> None:
    now = [100.0]
    metrics = Metrics(lambda: now[0])
    wanted = WantedInjections("operator", (ProcessInjection("a", 3000), ProcessInjection("b", 3000)))
    states = (InjectionState("a", "operator", POD, True), InjectionState("b", "operator", POD, False, "gone"))

    metrics.record_apply(wanted, InjectionsStatus(states), 0.01)

    active = ("faultlab_agent_injections", "process")
    assert read_samples(metrics)[active] == 1
    assert read_samples(metrics)["faultlab_agent_injection_failures_total",] == 1
    now[0] += 3
    assert read_samples(metrics)[active] == 0
    metrics.record_apply(wanted, InjectionsStatus(states), 0.01)
    metrics.record_apply(WantedInjections("operator", ()), InjectionsStatus(()), 0.01)
    assert read_samples(metrics)[active] == 0


def test_an_answer_that_took_too_long_for_a_lease_is_seen() -> None:
    metrics = Metrics()
    for seconds in (0.004, 0.2, 3.5):
        metrics.record_apply(WantedInjections("operator", ()), InjectionsStatus(()), seconds)
    found = read_samples(metrics)
    name = "faultlab_agent_apply_seconds"
    buckets = [found[f"{name}_bucket", bound] for bound in ("0.005", "0.1", "0.25", "3.0", "+Inf")]
    assert buckets == [1, 1, 2, 2, 3]
    assert found[f"{name}_sum",] == 3.704


def test_every_type_of_injection_is_shown() -> None:
    assert {kind.__struct_config__.tag for kind in INJECTORS} == {*INJECTION_TYPES}
