"""The checks of the model-based test notice what they are meant to."""

from faultlab_operator.systems import SYSTEMS

from tests.e2e.model.children import describe_children, find_orphans, list_differences, list_versions
from tests.e2e.model.history import find_borrowed_readiness, find_falling_counters, find_long_messages
from tests.e2e.model.steps import Action, draw_sequence
from tests.e2e.model.systems import TABLE


def make(kind, name, uid, owner=None, **fields):
    owners = [{"kind": "Owner", "name": "demo", "uid": owner}] if owner else []
    metadata = {"name": name, "uid": uid, "resourceVersion": "1", "ownerReferences": owners}
    return {"kind": kind, "metadata": metadata, **fields}


def with_ready(message=""):
    return {"conditions": [{"type": "Ready", "status": "True", "reason": "Why", "message": message}]}


def test_every_kind_that_the_operator_deploys_is_in_the_table():
    assert {system.kind for system in TABLE.values()} == set(SYSTEMS) - {"ExistingSystem"}


def test_every_action_is_drawn_and_a_shorter_sequence_is_a_prefix():
    for system in TABLE.values():
        steps = draw_sequence(system, 7, 200).steps
        assert {step.action for step in steps} == set(Action)
        assert {step.mistyped for step in steps} == {None, *system.image_fields}
        assert draw_sequence(system, 7, 3).steps == steps[:3]


def test_ready_must_wait_for_the_resources_own_pods():
    ready = make("RaftCluster", "demo", "new", spec={"replicas": 1}, status=with_ready())
    sets = [make("StatefulSet", "demo", "old set", "old"), make("StatefulSet", "demo", "new set", "new")]
    old_pod = make("Pod", "demo-0", "old pod", "old set")
    new_pod = make("Pod", "demo-0", "new pod", "new set")
    assert not list(find_borrowed_readiness([*sets, old_pod, new_pod, ready], TABLE["raft"]))
    (finding,) = find_borrowed_readiness([*sets, old_pod, ready, new_pod], TABLE["raft"])
    assert "demo-0" in finding


def test_a_counter_may_start_again_only_in_a_new_resource():
    def load(uid, **status):
        return make("LoadTest", "demo", uid, status=status)

    assert not list(find_falling_counters([load("a", ok=5), load("a", ok=5), load("b", ok=0)]))
    assert list(find_falling_counters([load("a", ok=5), load("a", ok=4)]))
    assert list(find_falling_counters([load("a", ok=5), load("a")]))


def test_a_message_has_at_most_two_sentences():
    def check(message):
        return find_long_messages([make("LoadTest", "demo", "a", status=with_ready(message))])

    assert not check("The pod has ended. Apply it again.")
    assert check("One. Two. Three.")
    assert check("a line\nof a log")


def test_a_child_of_a_predecessor_is_an_orphan_with_its_own_children():
    objects = {
        "resource": make("RaftCluster", "demo", "new"),
        "set": make("StatefulSet", "demo", "new set", "new"),
        "pod": make("Pod", "demo-0", "new pod", "new set"),
        "old set": make("StatefulSet", "other", "old set", "old"),
        "old pod": make("Pod", "other-0", "old pod", "old set"),
    }
    assert find_orphans(objects, ["resource"]) == ["old pod", "old set"]


def test_a_changed_a_missing_and_a_rewritten_child_are_differences():
    first = {"config": make("ConfigMap", "config", "a", data={"config.json": '{"lease": 2}'})}
    changed = {"config": make("ConfigMap", "config", "a", data={"config.json": '{"lease": 3}'})}
    again = {"config": make("ConfigMap", "config", "b", data={"config.json": '{"lease": 2}'})}
    assert list_differences(describe_children(first), describe_children(changed))
    assert list_differences(describe_children(first), describe_children({}))
    assert not list_differences(describe_children(first), describe_children(again))
    assert list_differences(list_versions(first), list_versions(again))
