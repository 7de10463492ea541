"""Has the lab search workloads' containers for database files, and remembers what it found."""

from collections.abc import Callable, Sequence

import msgspec

from faultlab.contract.web_ui import TOKEN_HEADER
from faultlab_chaos.contract.data_search import SEARCH_TIMEOUT_S, ContainerData, SearchedContainer
from faultlab_cli.cluster.kube import ApiError
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.discovery.workloads import Workload
from faultlab_cli.errors import CliError

Fetch = Callable[[Workload], Sequence[SearchedContainer]]


class DataSearch:
    """Searches a workload when it is first asked about, and again after each `expire`."""

    def __init__(self, fetch: Fetch) -> None:
        self._fetch = fetch
        self._results: dict[Workload, Sequence[SearchedContainer]] = {}
        self._current: set[Workload] = set()
        self._history: dict[Workload, dict[SearchedContainer, None]] = {}

    def search(self, workload: Workload) -> Sequence[SearchedContainer]:
        """Returns what is in the containers of the workload's pods."""
        if workload not in self._current:
            found = self._fetch(workload)
            if workload in self._results and not (found and all(container.data for container in found)):
                # A container that a fault has left crashing has what it had when it last ran.
                found = [*self._results[workload], *(container for container in found if container.data)]
            self._results[workload] = list(dict.fromkeys(found))
            self._history.setdefault(workload, {}).update(dict.fromkeys(found))
            self._current.add(workload)
        return self._results[workload]

    def list_history(self, workload: Workload) -> list[SearchedContainer]:
        """Returns what is in the workload's containers, after what all earlier searches found there."""
        self.search(workload)
        return list(self._history[workload])

    def expire(self) -> None:
        """Notes that the containers may have written new files."""
        self._current.clear()


def connect_data_search(operator: OperatorPod, namespace: str) -> DataSearch:
    """Returns a search through the operator. A request that fails becomes the error of each container."""

    def fetch(workload: Workload) -> list[SearchedContainer]:
        path = f"/v1/namespaces/{namespace}/workloads/{workload.kind}/{workload.name}/data"
        timeout_s = (SEARCH_TIMEOUT_S + 10) * workload.replicas * len(workload.containers)
        try:
            response = operator.get(path, timeout_s, {TOKEN_HEADER: operator.read_token() or ""})
            return msgspec.json.decode(response.content, type=list[SearchedContainer])
        except (CliError, msgspec.DecodeError) as error:
            is_unknown = isinstance(error, ApiError) and error.http_status == 404
            data = ContainerData(
                error="the lab's operator is too old: upgrade it" if is_unknown else str(error)
            )
            return [SearchedContainer(name, data) for name in workload.containers]

    return DataSearch(fetch)
