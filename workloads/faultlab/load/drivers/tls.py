"""TLS over any wire, with the server's certificate and name verified.

`ssl` is imported late, because gevent has to patch it first.
"""

from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from faultlab.contract.load import LoadConfig
from faultlab.load.drivers.contract import Misconfigured, Unanswered
from faultlab.load.drivers.wires import Wire

if TYPE_CHECKING:
    import ssl

RECEIVE_BYTES: Final = 65536


class TlsSettings(NamedTuple):
    """How servers are verified; see `LoadConfig.ca_file` and `server_name`."""

    ca_file: str
    server_name: str | None = None


def get_tls_settings(config: LoadConfig) -> TlsSettings | None:
    """Returns the load's CA file and server name, or None if no CA file is set and TLS is off."""
    return TlsSettings(config.ca_file, config.server_name) if config.ca_file else None


def start_tls(wire: Wire, tls: TlsSettings, host: str, address: str, deadline: float) -> Wire:
    """Performs the TLS handshake with the server at `address`, and returns the encrypted wire.

    On failure closes the wire and raises a NotSent: Misconfigured for a certificate problem, and otherwise
    Unanswered.
    """
    import ssl

    try:
        return TlsWire(wire, _create_context(tls.ca_file), tls.server_name or host, deadline)
    except Misconfigured:
        wire.close()
        raise
    except ssl.SSLCertVerificationError as error:
        wire.close()
        raise Misconfigured(
            f"{address} has a certificate that fails verification ({error.verify_message.rstrip('.')}): "
            "correct tls.caSecret or tls.serverName"
        ) from error
    except OSError as error:
        wire.close()
        raise Unanswered(f"{address} does not answer in TLS ({str(error) or 'timed out'})") from error


@lru_cache(maxsize=4)
def _create_context(ca_file: str) -> ssl.SSLContext:
    """Returns a client context that trusts only this CA. Raises Misconfigured if the file is unreadable."""
    import ssl

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        context.load_verify_locations(ca_file)
    except OSError as error:
        raise Misconfigured(f"cannot read a CA's certificate from {ca_file}: {error}") from error
    return context


class TlsWire:
    """A `Wire` that encrypts in memory, so the wire below does all the waiting."""

    def __init__(self, wire: Wire, context: ssl.SSLContext, name: str, deadline: float) -> None:
        import ssl

        self._wire = wire
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._session = context.wrap_bio(self._incoming, self._outgoing, server_hostname=name)
        self._wants_more = ssl.SSLWantReadError
        while True:
            try:
                self._session.do_handshake()
                break
            except self._wants_more:
                if not self._fill(deadline):
                    raise ConnectionResetError("it closed the connection") from None
        self._flush(deadline)

    def send(self, data: bytes, deadline: float) -> None:
        """Encrypts the data, and sends it over the wire below."""
        self._session.write(data)
        self._flush(deadline)

    def receive(self, max_bytes: int, deadline: float) -> bytes:
        """Returns the next decrypted bytes, or no bytes if the peer has closed."""
        while True:
            try:
                return self._session.read(max_bytes)
            except self._wants_more:
                if not self._fill(deadline):
                    return b""

    def close(self) -> None:
        self._wire.close()

    def _flush(self, deadline: float) -> None:
        """Sends any pending encrypted bytes over the wire below."""
        if self._outgoing.pending:
            self._wire.send(self._outgoing.read(), deadline)

    def _fill(self, deadline: float) -> bool:
        """Sends what is pending and waits for more; False if the peer has closed."""
        self._flush(deadline)
        return self._incoming.write(self._wire.receive(RECEIVE_BYTES, deadline)) > 0
