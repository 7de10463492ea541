"""HttpFault: requests to some pods fail, are late, or are changed."""

from typing import Final

from faultlab_operator.faults.contract import FaultKind, Verb
from faultlab_operator.faults.http.amplification import AMPLIFICATION
from faultlab_operator.faults.http.counts import list_call_counters
from faultlab_operator.faults.http.doubts import DOUBTS
from faultlab_operator.faults.http.preparation import plan_relays
from faultlab_operator.faults.http.proof import measure, prove
from faultlab_operator.faults.http.resource import HttpFault
from faultlab_operator.faults.http.retry_after import RETRY_AFTER_HONORED
from faultlab_operator.faults.http.rules import choose_verb
from faultlab_operator.faults.http.run_relays import RunRelays
from faultlab_operator.faults.http.selection import choose, injections
from faultlab_operator.faults.http.validity import find_no_request_doubt, find_relay_doubts
from faultlab_operator.faults.roles import get_targets
from faultlab_operator.faults.verdict_hooks import VerdictHooks

FAULT: Final = FaultKind(
    resource=HttpFault,
    verb=Verb("spoil requests to", "spoils requests to", "spoiled requests to"),
    verb_for=choose_verb,
    needs="http",
    choose=choose,
    touches=get_targets,
    injections=injections,
    prove=prove,
    measure=measure,
    start_up_s=10.0,
    relays=plan_relays,
    makes=lambda _: "HTTP fault",
    obstacles=frozenset({"NoClients"}),
    run_hook=RunRelays,
    verdict_hooks=VerdictHooks(
        doubts=DOUBTS,
        find_untested_doubt=find_no_request_doubt,
        find_doubts=find_relay_doubts,
        checks=(AMPLIFICATION, RETRY_AFTER_HONORED),
        list_counters=list_call_counters,
    ),
)
