"""Tells from the operator's leader Lease that it is away, and so that the statuses are old."""

import threading
import time
from collections.abc import Callable
from datetime import datetime, timedelta
from email.utils import parsedate_to_datetime
from typing import Final

from faultlab_cli.cluster.kube import Kube
from faultlab_cli.errors import CliError

AWAY_AFTER: Final = timedelta(seconds=15)
"""The operator renews its Lease each second. A busy machine delays that by several."""
TIMEOUT_S: Final = 2.0
POLL_S: Final = 5.0


def describe_absence(kube: Kube, lab_namespace: str) -> str:
    """Returns a warning if the operator is away.

    It is empty if the operator is there, or if that is unknown, as to a user who may not read the Lease.
    """
    path = f"/apis/coordination.k8s.io/v1/namespaces/{lab_namespace}/leases/faultlab-operator"
    try:
        response = kube.request("GET", path, timeout=TIMEOUT_S)
        lease = response.json()
        # The API server's clock sets both Date and the times of managedFields, so no other has to be right.
        now = parsedate_to_datetime(response.headers["Date"])
        writes = [entry["time"] for entry in lease["metadata"].get("managedFields", ())]
        last_seen = max(map(datetime.fromisoformat, writes or [lease["spec"]["renewTime"]]))
    except CliError, KeyError, ValueError:
        return ""
    if lease["spec"].get("holderIdentity") and now - last_seen < AWAY_AFTER:
        return ""
    return (
        f"Warning: the operator has been away since {last_seen.astimezone():%Y-%m-%d %H:%M:%S %Z}, so the "
        f"statuses are old. See `{kube.kubectl} get pods -n {lab_namespace} -o wide`."
    )


def watch_absence(kube: Kube, lab_namespace: str, notify: Callable[[str], None]) -> None:
    """Calls `notify` whenever the result of `describe_absence` changes, until the process ends."""

    def poll() -> None:
        reported = ""
        while True:
            if (warning := describe_absence(kube, lab_namespace)) != reported:
                reported = warning
                notify(warning)
            time.sleep(POLL_S)

    threading.Thread(target=poll, name="operator's lease", daemon=True).start()
