"""The test's side of a tape: its calls to the lab, which make a state and send real packets.

A test gets a :class:`Handle` in place of the lab. Results that are plain data go on the tape, and any other result is
a further handle. Functions that reach the lab by themselves have the decorator :func:`on_tape`.
"""

import dataclasses
import functools
import hashlib
import re
import sys
import threading
from collections.abc import Callable
from pathlib import Path
from subprocess import CompletedProcess
from types import CodeType, FunctionType
from typing import Any

from tests.support.tapes.errors import decode_error, encode_error
from tests.support.tapes.tape import Tape

_MAX_WORD = 200
_TEMPORARY = re.compile(r"/tmp/ko-[\w-]+")

current: Tape | None = None  # of the running test or fixture


class _Thread(threading.local):
    is_in_lab = False  # what the lab calls by itself is not recorded


_thread = _Thread()


def is_recorded() -> bool:
    """Return whether the caller is a test with a tape, and not the lab that serves it."""
    return current is not None and not _thread.is_in_lab


def short(word: str) -> str:
    """Return a word for a key; a script is replaced by its start and its hash."""
    if len(word) <= _MAX_WORD:
        return word
    return f"{word[: _MAX_WORD // 2]}...{hashlib.sha256(word.encode()).hexdigest()[:8]}"


def _describe(value: Any) -> str:
    """Return an argument as a part of a key. Of a function, only its names and texts count."""
    match value:
        case Handle():
            return value._name
        case None | str() | bytes() | int() | float() | Path():
            return short(_TEMPORARY.sub("TMP", repr(value).replace(sys.executable, "PYTHON")))
        case list() | tuple():
            return f"[{', '.join(map(_describe, value))}]"
        case set() | frozenset():
            return _describe(sorted(map(_describe, value)))
        case dict():
            return _describe(list(value.items()))
        case functools.partial():
            return _describe((value.func, value.args, value.keywords))
        case FunctionType():
            return _describe(value.__code__)
        case CodeType():
            texts = [item for item in value.co_consts if isinstance(item, str | tuple | CodeType)]
            return short(f"{value.co_name}{_describe([*value.co_names, *texts])}")
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return _describe([getattr(value, field.name) for field in dataclasses.fields(value)])
    return type(value).__name__


def real(value: Any) -> Any:
    """Return a value with the lab's own objects in place of handles; those of a replay have None."""
    if isinstance(value, Handle):
        return value._real
    if type(value) in (list, tuple):
        return type(value)(map(real, value))
    return {key: real(item) for key, item in value.items()} if type(value) is dict else value


def _encode(value: Any, objects: list[Any]) -> Any:
    """Return a result as JSON. What is not plain data is added to ``objects``."""
    if value is None or type(value) in (str, int, float, bool):
        return value
    if type(value) is bytes:
        return {"bytes": value.decode("latin-1")}
    if type(value) is dict:
        return {"dict": [_encode(item, objects) for pair in value.items() for item in pair]}
    if type(value) in (list, tuple, set):
        return {type(value).__name__: [_encode(item, objects) for item in value]}
    if isinstance(value, CompletedProcess):
        return {
            "process": [_encode(item, objects) for item in (value.returncode, value.stdout, value.stderr)]
        }
    objects.append(value)
    return {"object": len(objects) - 1}


def _decode(encoded: Any, key: str, objects: list[Any]) -> Any:
    if not isinstance(encoded, dict):
        return encoded
    ((kind, content),) = encoded.items()
    if kind == "bytes":
        return content.encode("latin-1")
    if kind == "object":
        return Handle(f"{short(key)}[{content}]", objects[content] if objects else None)
    items = [_decode(item, key, objects) for item in content]
    if kind == "dict":
        return dict(zip(items[::2], items[1::2], strict=True))
    if kind == "process":
        return CompletedProcess((), *items)
    return {"list": list, "tuple": tuple, "set": set}[kind](items)


def in_lab[T](function: Callable[[], T]) -> T:
    """Return the result of a function, without recording the calls that it makes."""
    was_in_lab, _thread.is_in_lab = _thread.is_in_lab, True
    try:
        return function()
    finally:
        _thread.is_in_lab = was_in_lab


def _taped(key: str, function: Callable[[], Any], *, ends_step: bool = True) -> Any:
    """Return the result of a function that uses the lab, or raise its error: recorded, or from the tape."""
    if current is None or _thread.is_in_lab:
        return function()
    objects: list[Any] = []
    errors: list[Exception] = []

    def run() -> Any:
        try:
            return _encode(in_lab(function), objects)
        except Exception as error:
            errors.append(error)
            return encode_error(error)

    result = current.call(key, run, ends_step=ends_step)
    if isinstance(result, dict) and "error" in result:
        raise errors[0] if errors else decode_error(result)
    return _decode(result, key, objects)


def _call(name: str, function: Any, arguments: tuple[Any, ...], options: dict[str, Any]) -> Any:
    words = [*map(_describe, arguments), *(f"{key}={_describe(value)}" for key, value in options.items())]
    return _taped(f"{name}({', '.join(words)})", lambda: function(*real(arguments), **real(options)))


def on_tape[F: Callable[..., Any]](function: F) -> F:
    """Make a function one entry of the tape when a test calls it. The lab's own threads call it as it is."""

    @functools.wraps(function)
    def wrapper(*arguments: Any, **options: Any) -> Any:
        is_of_test = threading.current_thread() is threading.main_thread() or any(
            isinstance(argument, Handle) for argument in arguments
        )
        if current is None or not is_of_test:
            return function(*arguments, **options)
        return _call(function.__name__, function, arguments, options)

    return wrapper  # type: ignore[return-value]


class Handle:
    """An object of the lab. ``_name`` is how the test has reached it, and ``_real`` is None in a replay."""

    def __init__(self, name: str, real: Any) -> None:
        vars(self).update(_name=name, _real=real)

    def __repr__(self) -> str:
        return f"<{self._name}>"

    def __getattr__(self, attribute: str) -> Any:
        if attribute.startswith("__"):
            raise AttributeError(attribute)
        key = f"{self._name}.{attribute}"
        if current and current.is_replay:
            return _taped(key, object, ends_step=False) if current.has_call(key) else Handle(key, None)
        value = in_lab(lambda: getattr(self._real, attribute))
        if _thread.is_in_lab:
            return value
        is_object = _encode(value, []) == {"object": 0}
        return Handle(key, value) if is_object else _taped(key, lambda: value, ends_step=False)

    def __setattr__(self, attribute: str, value: Any) -> None:
        _call("setattr", setattr, (self, attribute, value), {})

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        return _call(self._name, self._real, arguments, options)

    def __enter__(self) -> Any:
        return _taped(f"with {self._name}", lambda: self._real.__enter__())

    def __exit__(self, *error: object) -> Any:
        return _taped(f"end of {self._name}", lambda: self._real.__exit__(*error))

    def __iter__(self) -> Any:
        return iter(_call("list", list, (self,), {}))

    def __getitem__(self, key: Any) -> Any:
        return _call("item", lambda own, key: own[key], (self, key), {})

    def __truediv__(self, other: Any) -> Any:
        return _call("join", lambda own, other: own / other, (self, other), {})

    def __str__(self) -> str:
        return _taped(f"str({self._name})", lambda: str(self._real), ends_step=False)


class LabHandle(Handle):
    """A lab. Its folder is real in a replay too, and ``audit`` has the requests of this run, not of the recording."""

    def __init__(self, lab: Any, *, is_running: bool) -> None:
        super().__init__("lab", lab if is_running else None)
        vars(self).update(directory=lab.directory, kubeconfig=lab.kubeconfig)

    @property
    def audit(self) -> list[Any]:
        assert current
        return list(current.audit)
