"""The error for an external system that the lab cannot work with."""

from typing import Final, Literal, get_args

from faultlab_operator.errors import Blocked, MemberUnreachable

NO_SERVICE: Final = "NoService"
NO_ENDPOINTS: Final = "NoEndpoints"

_NeedsAChange = Literal[
    "TooManyMembers", "HostNetwork", "OwnSystem", "LongName", "MovingLabel", "NamespaceNotEnabled",
    "ExternalService", "NoSuchPort", "NoCA", "TLS", "SecretNotEnabled",
]  # fmt: skip
_MayBeCreated = Literal["NothingSelected", "NoService", "NoSecret", "NoSecretKey", "UnknownLeader"]
_MayBeSetUp = Literal[
    "NotSpoken", "WrongMode", "NoTLS", "CertificateName", "CertificateUntrusted", "ClientCertificate",
    "PasswordMissing", "PasswordWrong", "ProtectedMode", "NotPermitted", "NoUser", "NoDatabase",
]  # fmt: skip
_MayTakeAnyTime = Literal["NoAnswer", "NoEndpoints", "MembersTerminating"]
Reason = _NeedsAChange | _MayBeCreated | _MayBeSetUp | _MayTakeAnyTime
"""Why a system is unsuitable. Each reason is in one group, which decides how long a run waits."""

PATIENCE_S_BY_REASON: Final[dict[str, float]] = {
    **dict.fromkeys(get_args(_NeedsAChange), 0.0),
    **dict.fromkeys(get_args(_MayBeCreated), 30.0),
    **dict.fromkeys(get_args(_MayBeSetUp), 60.0),
}
"""How long a run waits for each problem to go away; see `Topology.patience_s`.

A database's operator may still create pods, users and certificates. The remaining reasons are left out,
because a server may take any time to start or to be replaced.
"""


class Unsuitable(Blocked, MemberUnreachable):
    """A pod, or its response, is not what the manifest says. The message says what to write instead."""

    def __init__(self, reason: Reason, message: str) -> None:
        super().__init__(reason, message)
