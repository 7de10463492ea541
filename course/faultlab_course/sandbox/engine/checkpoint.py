"""Copies of a running simulation, so that going back need not replay it from the start.

`copy.deepcopy` is too slow, and would leave callbacks bound to the original. So a checkpoint is a pickle that
also copies closures. It never leaves this process, and can therefore refer to code and to immutable objects
instead of storing them.

A simulated member must therefore be picklable, and a frozen `Struct` must hold nothing that changes.
"""

import hashlib
import io
import pickle
from collections.abc import Callable, Hashable
from enum import Enum
from functools import cache, lru_cache
from pathlib import PurePath
from types import CellType, CodeType, FunctionType, MappingProxyType, MethodType, ModuleType
from typing import Any

import msgspec

from faultlab.sim.hardware.files import Inode

_IMMUTABLE_TYPES = (
    type,
    CodeType,
    ModuleType,
    MappingProxyType,
    Enum,
    PurePath,
    msgspec.msgpack.Decoder,
    msgspec.msgpack.Encoder,
    msgspec.json.Decoder,
    msgspec.json.Encoder,
)


class Checkpoint[Root]:
    """An object and all that it refers to, as they are now."""

    def __init__(self, root: Root) -> None:
        buffer = io.BytesIO()
        pickler = _Pickler(buffer)
        pickler.dump(root)
        self._data = buffer.getvalue()
        self._shared = pickler.shared

    def restore(self) -> Root:
        """Returns a new copy, which shares nothing mutable with the original or with other copies."""
        root: Root = _Unpickler(io.BytesIO(self._data), self._shared).load()
        return root


class _Pickler(pickle.Pickler):
    def __init__(self, buffer: io.BytesIO) -> None:
        super().__init__(buffer, pickle.HIGHEST_PROTOCOL)
        self.shared: list[object] = []

    def reducer_override(self, value: Any) -> Any:
        """Reduces a value with the reducer for its type, or returns NotImplemented if there is none."""
        kind: type = type(value)
        reduce = _find_reducer(kind)
        return NotImplemented if reduce is None else reduce(self, value)

    def share(self, value: object) -> Any:
        """Stores a value by reference, so that all copies share it.

        Returns the (function, arguments) pair with which pickle finds the value again.
        """
        self.shared.append(value)
        return _get_shared, (len(self.shared) - 1,)

    def reduce_function(self, function: FunctionType) -> Any:
        """Shares a function that has no closure, and otherwise rebuilds it with a copy of its closure."""
        if function is _get_shared:
            return NotImplemented
        if function.__closure__ is None:
            return self.share(function)
        scope = _Reference(function.__globals__)
        return FunctionType, (function.__code__, scope, None, function.__defaults__, function.__closure__)

    def reduce_reference(self, reference: _Reference) -> Any:
        """Pickles a reference as the shared object that it points to, which is not copied."""
        return self.share(reference.value)

    def reduce_cell(self, cell: CellType) -> Any:
        """Pickles a closure's cell as an empty cell that is filled afterwards."""
        # Filled afterwards, because the content often refers back to the closure.
        return CellType, (), (cell.cell_contents,), None, None, _fill_cell

    def reduce_method(self, method: MethodType) -> Any:
        """Pickles a bound method as its function and its instance."""
        return MethodType, (method.__func__, method.__self__)

    def reduce_proxy(self, proxy: object) -> Any:
        """Pickles an object that has `__getattr__` as an empty instance and its attributes."""
        # Pickle would look for `__setstate__` on the empty object, whose `__getattr__` then never returns.
        return _create_empty, (type(proxy),), vars(proxy), None, None, _fill_object

    def reduce_digest(self, digest: hashlib.blake2b) -> Any:
        """Pickles a hash as a shared copy of its state, which is copied again when it is loaded."""
        return _copy_digest, (_Reference(digest.copy()),)

    def reduce_file(self, file: Inode) -> Any:
        """Pickles a simulated file so that checkpoints share its content while that is unchanged."""
        # The disks are most of a simulation's size, and most files are the same in consecutive checkpoints.
        data = _intern(bytes(file.data))
        durable = data if file.durable == file.data else _intern(bytes(file.durable))
        content = _Reference((data, durable, _intern(tuple(file.synced_writes))))
        return _create_file, (content, file.pending)


class _Reference:
    """Wraps an object that should be shared, but that pickle would copy without asking, such as a dict."""

    def __init__(self, value: object) -> None:
        self.value = value


@lru_cache(maxsize=1024)
def _intern[Content: Hashable](content: Content) -> Content:
    """Returns a recent equal value if there is one, so that equal contents share their memory."""
    return content


@cache
def _find_reducer(kind: type) -> Callable[[_Pickler, Any], Any] | None:
    """Returns the `_Pickler` method that copies or shares a type, or None for normal pickling."""
    if issubclass(kind, _IMMUTABLE_TYPES) or (
        issubclass(kind, msgspec.Struct) and kind.__struct_config__.frozen
    ):
        return _Pickler.share
    if hasattr(kind, "__getattr__"):
        return _Pickler.reduce_proxy
    special: dict[type, Callable[[_Pickler, Any], Any]] = {
        FunctionType: _Pickler.reduce_function,
        CellType: _Pickler.reduce_cell,
        MethodType: _Pickler.reduce_method,
        _Reference: _Pickler.reduce_reference,
        hashlib.blake2b: _Pickler.reduce_digest,
        Inode: _Pickler.reduce_file,
    }
    return special.get(kind)


class _Unpickler(pickle.Unpickler):
    def __init__(self, buffer: io.BytesIO, shared: list[object]) -> None:
        super().__init__(buffer)
        self._shared = shared

    def find_class(self, module: str, name: str) -> Any:
        """Resolves a pickled name as usual, but `_get_shared` to a lookup among the shared objects."""
        if (module, name) == (__name__, _get_shared.__name__):
            return self._shared.__getitem__
        return super().find_class(module, name)


def _get_shared(number: int) -> object:
    """A placeholder in the pickle, which `_Unpickler` replaces by a look-up among the shared objects."""
    raise NotImplementedError


def _fill_cell(cell: CellType, content: tuple[object]) -> None:
    """Puts the only element of `content` into a closure's cell during unpickling."""
    (cell.cell_contents,) = content


def _create_empty(kind: type) -> object:
    """Returns an instance of the class without calling its `__init__`."""
    return object.__new__(kind)


def _fill_object(empty: object, attributes: dict[str, Any]) -> None:
    """Restores an unpickled object's attributes directly in its `__dict__`."""
    vars(empty).update(attributes)


def _create_file(content: tuple[bytes, bytes, tuple[Any, ...]], pending: list[Any]) -> Inode:
    """Rebuilds a simulated file from its data, durable data, synced writes and pending writes."""
    data, durable, synced_writes = content
    file = Inode()
    file.data = bytearray(data)
    file.durable = bytearray(durable)
    file.pending = pending
    file.synced_writes = list(synced_writes)
    return file


def _copy_digest(digest: hashlib.blake2b) -> hashlib.blake2b:
    """Returns a copy of a hash's state, so that each restored simulation has its own."""
    return digest.copy()
