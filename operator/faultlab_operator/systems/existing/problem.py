"""The error for an external system that the lab cannot work with."""

from typing import Final

from faultlab_operator.errors import Blocked, MemberUnreachable

NO_SERVICE: Final = "NoService"
NO_ENDPOINTS: Final = "NoEndpoints"

_NEEDS_A_CHANGE: Final = (
    *("TooManyMembers", "HostNetwork", "OwnSystem", "LongName", "MovingLabel", "NamespaceNotEnabled"),
    *("ExternalService", "NoSuchPort", "NoCA"),
)
_MAY_BE_CREATED: Final = ("NothingSelected", NO_SERVICE, "NoSecret", "UnknownLeader")
_MAY_BE_SET_UP: Final = (
    *("NotSpoken", "WrongMode", "NoTLS", "CertificateName", "CertificateUntrusted", "ClientCertificate"),
    *("PasswordMissing", "PasswordWrong", "ProtectedMode", "NotPermitted", "NoUser", "NoDatabase"),
)
PATIENCE_S_BY_REASON: Final = {
    **dict.fromkeys(_NEEDS_A_CHANGE, 0.0),
    **dict.fromkeys(_MAY_BE_CREATED, 30.0),
    **dict.fromkeys(_MAY_BE_SET_UP, 60.0),
}
"""How long a run waits for each problem to go away; see `Topology.patience_s`.

A database's operator may still create pods, users and certificates. NoAnswer is left out, because a server
without a readiness probe may take any time to start.
"""


class Unsuitable(Blocked, MemberUnreachable):
    """A pod, or its response, is not what the manifest says. The message says what to write instead."""
