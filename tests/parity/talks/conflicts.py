"""Writes that come too late, names that are taken, preconditions that fail."""

from tests.parity.conversation import delete, get, json_patch, merge_patch, post, put, strategic_patch, talk
from tests.parity.declared import Match, declared
from tests.parity.objects import configmap, pod, widget, workload

STALE = {"resourceVersion": "${old}"}
OTHER_UID = "11111111-2222-3333-4444-555555555555"


def only_for(uid: str) -> dict[str, str]:
    """The JSON patch operation that lets the rest pass for one object alone."""
    return {"op": "test", "path": "/metadata/uid", "value": uid}


CONVERSATIONS = [
    talk(
        "conflicts",
        "of versions",
        post("configmaps", configmap("a", {"k": "1"}), save={"old": "metadata.resourceVersion"}),
        put("configmaps/a", configmap("a", {"k": "2"}, **STALE)),
        put("configmaps/a", configmap("a", {"k": "3"}, **STALE)),
        put("configmaps/a", configmap("a", {"k": "3"}), save={"new": "metadata.resourceVersion"}),
        put("configmaps/a", configmap("a", {"k": "4"}, resourceVersion="${new}", uid=OTHER_UID)),
        put("configmaps/a", configmap("a", {"k": "4"}, resourceVersion="nonsense")),
        put("configmaps/a", configmap("a", {"k": "4"}, resourceVersion="0")),
        merge_patch("configmaps/a", {"metadata": STALE, "data": {"k": "5"}}),
        strategic_patch("configmaps/a", {"metadata": STALE, "data": {"k": "5"}}),
        json_patch("configmaps/a", {"op": "replace", "path": "/metadata/resourceVersion", "value": "${old}"}),
        merge_patch("configmaps/a", {"metadata": {"uid": OTHER_UID}}),
        get("configmaps/a"),
    ),
    talk(
        "conflicts",
        "of versions of custom resources",
        post("widgets", widget("a", {"size": 1}), save={"old": "metadata.resourceVersion"}),
        put("widgets/a", widget("a", {"size": 2}, **STALE)),
        put("widgets/a", widget("a", {"size": 3}, **STALE)),
        put("widgets/a", widget("a", {"size": 3})),
        merge_patch("widgets/a", {"metadata": STALE, "spec": {"size": 5}}),
        merge_patch("widgets/a", {"metadata": {"uid": OTHER_UID}}),
        put("widgets/a/status", {**widget("a", **STALE), "status": {"size": 3}}),
        merge_patch("widgets/a/status", {"metadata": STALE, "status": {"size": 3}}),
        merge_patch("widgets/a/scale", {"metadata": STALE, "spec": {"replicas": 3}}),
    ),
    talk(
        "conflicts",
        "of objects whose status is patched",
        post("widgets", widget("a", {"size": 1}), save={"uid": "metadata.uid"}),
        merge_patch("widgets/a/status", {"metadata": {"uid": OTHER_UID}, "status": {"size": 3}}),
        merge_patch("widgets/a/status", {"metadata": {"labels": {"no": "good!"}}, "status": {"size": 4}}),
        put("widgets/a/status", {**widget("a", uid=OTHER_UID), "status": {"size": 5}}),
        json_patch("widgets/a/status", {"op": "replace", "path": "/metadata/uid", "value": OTHER_UID}),
        json_patch(
            "widgets/a/status", only_for(OTHER_UID), {"op": "add", "path": "/status/size", "value": 6}
        ),
        json_patch("widgets/a/status", only_for("${uid}"), {"op": "add", "path": "/status/size", "value": 7}),
        get("widgets/a"),
        post("deployments", workload("Deployment", "d", paused=True), save={"other": "metadata.uid"}),
        merge_patch("deployments/d/status", {"metadata": {"uid": OTHER_UID}}),
        json_patch("deployments/d/status", only_for(OTHER_UID)),
        without=("status.conditions", "status.observedGeneration"),
    ),
    talk(
        "conflicts",
        "of names",
        post("configmaps", configmap("a")),
        post("configmaps", configmap("a")),
        post("configmaps?dryRun=All", configmap("a")),
        post("widgets", widget("a")),
        post("widgets", widget("a")),
        post("statefulsets", workload("StatefulSet", "a")),
        post("statefulsets", workload("StatefulSet", "a")),
        post("/api/v1/namespaces", {"metadata": {"name": "${ns}"}}),
        post("configmaps", configmap("b", resourceVersion="5")),
        post("widgets", widget("b", resourceVersion="5")),
        put("configmaps/a", configmap("b")),
        put("configmaps/none", configmap("none")),
        put("widgets/none", widget("none", resourceVersion="1")),
        put("widgets/none", widget("none")),
        merge_patch("configmaps/none", {}),
        merge_patch("widgets/none", {}),
        merge_patch("configmaps/a", {"metadata": {"name": "b"}}),
        merge_patch("configmaps/a", {"metadata": {"namespace": "elsewhere"}}),
        post("configmaps", configmap("c", namespace="elsewhere")),
        post("configmaps", {"metadata": {}}),
        post("configmaps", {**configmap("c"), "kind": "Secret"}),
        post("configmaps", {**configmap("c"), "apiVersion": "v2"}),
        post("widgets", {**widget("c"), "kind": "Gadget"}),
        post("widgets", {**widget("c"), "apiVersion": "parity.example.dev/v2"}),
        post("/api/v1/namespaces/nowhere/configmaps", configmap("c")),
        post("/apis/parity.example.dev/v1/namespaces/nowhere/widgets", widget("c")),
    ),
    talk(
        "conflicts",
        "of preconditions",
        post("configmaps", configmap("a"), save={"old": "metadata.resourceVersion", "uid": "metadata.uid"}),
        merge_patch("configmaps/a", {"data": {"k": "v"}}),
        delete("configmaps/a", {"preconditions": {"uid": OTHER_UID}}),
        delete("configmaps/a", {"preconditions": {"resourceVersion": "${old}"}}),
        delete("configmaps/a", {"preconditions": {"uid": "${uid}"}, "dryRun": ["All"]}),
        delete("configmaps/a", {"preconditions": {"uid": "${uid}"}}),
        delete("configmaps/a", {"preconditions": {"uid": "${uid}"}}),
        delete("widgets/none"),
    ),
    talk(
        "conflicts",
        "with what may not change",
        post("configmaps", {**configmap("fixed", {"k": "1"}), "immutable": True}),
        merge_patch("configmaps/fixed", {"data": {"k": "2"}}),
        merge_patch("configmaps/fixed", {"immutable": False}),
        merge_patch("configmaps/fixed", {"metadata": {"labels": {"still": "allowed"}}}),
        post("pods", pod("p")),
        merge_patch("pods/p", {"spec": {"restartPolicy": "Never"}}),
        strategic_patch("pods/p", {"spec": {"containers": [{"name": "c", "image": "i:2"}]}}),
        post("statefulsets", workload("StatefulSet", "s")),
        merge_patch("statefulsets/s", {"spec": {"serviceName": "other"}}),
        post("deployments", workload("Deployment", "d")),
        merge_patch("deployments/d", {"spec": {"selector": {"matchLabels": {"app": "other"}}}}),
        merge_patch("configmaps/fixed", {"metadata": {"creationTimestamp": "2020-01-01T00:00:00Z"}}),
        merge_patch("configmaps/fixed", {"metadata": {"generation": 7}}),
    ),
]

DECLARED = [
    declared(
        "no-diff-of-pods",
        "a refused change of a pod's spec is not followed by a diff in Go's notation",
        Match(
            r"body\.(message|details\.causes\[0\]\.message)",
            r".*pod updates may not change fields other than .*\)\"",
            r".*pod updates may not change fields other than .*@@.*",
            r"conflicts/with what may not change: PATCH pods/p .*",
        ),
    ),
]
