"""Reads a Secret that the operator is about to hand on, if that Secret has opted in by its label.

The author of a resource may not be allowed to read Secrets, but chooses the code, the image or the server
that gets this one.
"""

from faultlab.contract.labels import LOAD
from faultlab_kube.objects import get_labels
from faultlab_operator.children.common import Object
from faultlab_operator.errors import Blocked, NotFound
from faultlab_operator.kube.client import KubeClient


async def read_opted_in(kube: KubeClient, namespace: str, name: str, keys: list[str]) -> Object:
    """Returns the Secret if it has the label and these keys. Raises Blocked, KubeError.

    Nothing about the content of a Secret without the label is revealed, not even its keys.
    """
    kubectl = f"kubectl -n {namespace}"
    label = f"{kubectl} label --overwrite secret {name} {LOAD}=enabled"
    try:
        secret = await kube.get("Secret", namespace, name)
    except NotFound as error:
        literals = " ".join(
            f"--from-literal={key}=VALUE" for key in list(dict.fromkeys(keys))[:4] or ["NAME"]
        )
        raise Blocked(
            "NoSecret",
            f"there is no Secret {name} in namespace {namespace}: make it with `{kubectl} create secret "
            f"generic {name} {literals}`, and let the lab use it with `{label}`",
        ) from error
    if get_labels(secret).get(LOAD) != "enabled":
        raise Blocked(
            "SecretNotEnabled",
            f"Secret {name} has not opted in. If everybody who may create the lab's resources "
            f"in namespace {namespace} may read it, run `{label}`",
        )
    data = secret.get("data") or {}
    for key in keys or ([] if data else ["NAME"]):
        if key not in data:
            lacks = f"no key {key}" if keys else "no keys"
            raise Blocked(
                "NoSecretKey",
                f"Secret {name} has {lacks}: add one with `{kubectl} patch secret {name} --type=merge -p "
                f"""'{{"stringData":{{"{key}":"VALUE"}}}}'`""",
            )
    return secret
