"""A packet socket that copies the beginning of a network namespace's packets into a small ring.

It changes nothing in the pod, and nothing of it outlives the agent. While the ring is full the kernel only
counts packets, so the cost of a busy pod is bounded. See packet(7) and the kernel's `packet_mmap.rst`.
"""

import ctypes
import mmap
import socket
import struct
from typing import Final, NamedTuple

from faultlab_chaos.contract.traffic import BYPASS_PREFIX, TEST_PREFIX

FRAMES: Final = 256
_FRAME_BYTES: Final = 256
_BLOCK_BYTES: Final = max(mmap.PAGESIZE, 4096)
_ALL_PROTOCOLS: Final = 3
_SOL_PACKET = 263
_RX_RING = 5
_STATISTICS = 6
_VERSION = 10
_TPACKET_V2 = 1
_ATTACH_FILTER: Final = 26
_HEADER: Final = struct.Struct("=IIIxxHII18xB")
"""`tpacket2_hdr` (status, length, captured length, offset, seconds, nanoseconds), and the packet's type from
the `sockaddr_ll` that follows it."""
_FILLED: Final = 1

# Classic BPF: the opcodes of linux/filter.h.
_WORD = 0x20
_BYTE_AT = 0x30
_LENGTH = 0x80
_WORD_AFTER_X = 0x40
_HALF_AFTER_X = 0x48
_BYTE_AFTER_X = 0x50
_SET_X = 0x01
_SET_X_TO_IPV4_HEADER = 0xB1
_COPY_TO_X = 0x07
_SHIFT_RIGHT = 0x74
_AND = 0x54
_ADD_X = 0x0C
_IF_EQUAL = 0x15
_IF_AT_LEAST = 0x35
_IF_ANY_BIT = 0x45
_IF_ABOVE_X = 0x2D
_RETURN = 0x06
_ETHERTYPE = 0xFFFFF000
_DEVICE_TYPE = 0xFFFFF01C
_LOOPBACK = 772
SYN: Final = 0x02


class _Instruction(NamedTuple):
    opcode: int
    operand: int = 0
    then: str = ""
    otherwise: str = ""
    """The labels to jump to if a comparison is true (`then`) or false. Empty means the next instruction."""


def _read_word(text: bytes, offset: int) -> int:
    """Returns the four bytes at `offset` as a big-endian integer."""
    return int.from_bytes(text[offset : offset + 4])


_FILTER: Final = (
    _Instruction(_WORD, _DEVICE_TYPE),
    _Instruction(_IF_EQUAL, _LOOPBACK, then="drop"),
    _Instruction(_WORD, _ETHERTYPE),
    _Instruction(_IF_EQUAL, 0x86DD, otherwise="ipv4"),
    _Instruction(_SET_X, 40),
    _Instruction(_BYTE_AT, 6),
    _Instruction(_IF_EQUAL, socket.IPPROTO_HOPOPTS, then="drop"),  # Reports of multicast listeners.
    _Instruction(_IF_EQUAL, socket.IPPROTO_ICMPV6, then="drop", otherwise="transport"),
    "ipv4",
    _Instruction(_IF_EQUAL, 0x0800, otherwise="drop"),
    _Instruction(_SET_X_TO_IPV4_HEADER),
    _Instruction(_BYTE_AT, 9),
    _Instruction(_IF_EQUAL, socket.IPPROTO_ICMP, then="drop"),
    _Instruction(_IF_EQUAL, socket.IPPROTO_IGMP, then="drop"),
    "transport",
    _Instruction(_IF_EQUAL, socket.IPPROTO_TCP, then="tcp"),
    _Instruction(_IF_EQUAL, socket.IPPROTO_UDP, otherwise="keep"),
    # The agents' own datagrams come in trains that would fill the ring.
    _Instruction(_HALF_AFTER_X, 4),
    _Instruction(_IF_AT_LEAST, 8 + 12, otherwise="keep"),
    _Instruction(_WORD_AFTER_X, 8),
    _Instruction(_IF_EQUAL, _read_word(TEST_PREFIX, 0), otherwise="keep"),
    _Instruction(_WORD_AFTER_X, 16),
    _Instruction(_IF_EQUAL, _read_word(TEST_PREFIX, 8), then="drop"),
    _Instruction(_IF_EQUAL, _read_word(BYPASS_PREFIX, 8), then="drop", otherwise="keep"),
    "tcp",
    # Segments without payload are acknowledgements, resets, or TCP's own keep-alive.
    _Instruction(_BYTE_AFTER_X, 13),
    _Instruction(_IF_ANY_BIT, SYN, then="keep"),
    _Instruction(_BYTE_AFTER_X, 12),
    _Instruction(_SHIFT_RIGHT, 2),
    _Instruction(_AND, 0x3C),
    _Instruction(_ADD_X),
    _Instruction(_COPY_TO_X),
    _Instruction(_LENGTH),
    _Instruction(_IF_ABOVE_X, otherwise="drop"),
    "keep",
    _Instruction(_RETURN, _FRAME_BYTES),
    "drop",
    _Instruction(_RETURN, 0),
)


def _assemble() -> bytes:
    """Compiles `_FILTER` into classic BPF, resolving its labels to relative jumps."""
    steps: list[_Instruction] = []
    labels: dict[str, int] = {}
    for step_or_label in _FILTER:
        if isinstance(step_or_label, str):
            labels[step_or_label] = len(steps)
        else:
            steps.append(step_or_label)
    code = b""
    for following, step in enumerate(steps, start=1):
        jumps = [labels.get(label, following) - following for label in (step.then, step.otherwise)]
        code += struct.pack("=HBBI", step.opcode, *jumps, step.operand)
    return code


class Packet(NamedTuple):
    time_s: float
    """The wall time."""
    sent: bool
    length: int
    """The packet's length in bytes, from the IP header on."""
    head: bytes
    """The packet's first bytes, from the IP header on."""


class Tap:
    """Captures packets in the network namespace of the thread that creates it. Raises OSError."""

    def __init__(self) -> None:
        # Protocol 0 receives nothing, so no packet gets past the filter before it is attached.
        self._socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, 0)
        try:
            code = _assemble()
            buffer = ctypes.create_string_buffer(code)
            program = struct.pack("@HP", len(code) // 8, ctypes.addressof(buffer))
            self._socket.setsockopt(socket.SOL_SOCKET, _ATTACH_FILTER, program)
            self._socket.setsockopt(_SOL_PACKET, _VERSION, _TPACKET_V2)
            size = FRAMES * _FRAME_BYTES
            layout = struct.pack("=4I", _BLOCK_BYTES, size // _BLOCK_BYTES, _FRAME_BYTES, FRAMES)
            self._socket.setsockopt(_SOL_PACKET, _RX_RING, layout)
            _bind_to_all_devices(self._socket)
            self._ring = mmap.mmap(self._socket.fileno(), size)
        except OSError:
            self._socket.close()
            raise
        self._next = 0

    def read(self) -> tuple[list[Packet], int]:
        """Returns the packets since the last call, and the number of those for which the ring had no room."""
        packets: list[Packet] = []
        for _ in range(FRAMES):
            frame = self._next * _FRAME_BYTES
            if not self._ring[frame] & _FILLED:
                break
            _, length, captured, offset, seconds, nanoseconds, kind = _HEADER.unpack_from(self._ring, frame)
            # A bridge floods packets for other pods until it has learned where they are.
            if kind != socket.PACKET_OTHERHOST:
                head = self._ring[frame + offset : frame + offset + captured]
                packets.append(
                    Packet(seconds + nanoseconds / 1e9, kind == socket.PACKET_OUTGOING, length, head)
                )
            self._ring[frame : frame + 4] = bytes(4)
            self._next = (self._next + 1) % FRAMES
        _, missed = struct.unpack("=II", self._socket.getsockopt(_SOL_PACKET, _STATISTICS, 8))
        return packets, missed

    def close(self) -> None:
        self._ring.close()
        self._socket.close()


def _bind_to_all_devices(packet_socket: socket.socket) -> None:
    """Binds the socket to all devices through libc, as Python's `bind` requires a device name."""
    address = struct.pack("=HHi12x", socket.AF_PACKET, socket.htons(_ALL_PROTOCOLS), 0)
    if ctypes.CDLL(None, use_errno=True).bind(packet_socket.fileno(), address, len(address)):
        raise OSError(ctypes.get_errno(), "cannot bind a packet socket")
