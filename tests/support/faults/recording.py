"""Record everything that ``follow`` reads from a cluster, so that ``replay`` can repeat the run without one."""

import lzma
import re
import shlex
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Executor
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Unpack, cast
from unittest import mock

import msgspec
from msgspec import Struct, field

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.guard.tables import LIST_NFT_TABLES
from ko_tui.backend.access.kube.client import open_live
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    ExecOptions,
    ExecResult,
    Listing,
    ListOptions,
    PodRef,
    Resource,
    Source,
)
from ko_tui.backend.commands.follow import packets
from ko_tui.backend.commands.follow.capture_round import CaptureRound
from ko_tui.errors import KoError
from tests.support.folders import FIXTURES

RECORDINGS = FIXTURES / "kernel"
_SLOWNESS = 4  # the guest runs all execs on one emulated processor, so their timeouts are extended


class Response(Struct, omit_defaults=True):
    """The result of one request: objects, the output of a program, or an error."""

    objects: list[KubeObject] = []
    stdout: str = ""  # one character for each byte
    stderr: str = ""
    exit_code: int = 0
    error: str = ""  # the name of a class in ko_tui.backend.access.source
    message: str = ""


class CaptureWindow(Struct):
    """The period in which the packets of one round count. All times are seconds since the counters were read."""

    start: float
    end: float
    clock_offsets: dict[str, float]  # node -> what to add to the timestamps in its captures
    overflowed: bool


class Recording(Struct):
    """One run of ``follow``: the responses to each request in their order, and the window of each round."""

    time: float
    responses: dict[str, list[Response]] = field(default_factory=dict)
    windows: list[CaptureWindow] = field(default_factory=list)

    @classmethod
    def load(cls, name: str) -> Recording:
        """Return the recording of the fault with this name."""
        return msgspec.json.decode(lzma.decompress(file_of(name).read_bytes()), type=cls)

    def save(self, name: str) -> None:
        file_of(name).write_bytes(lzma.compress(msgspec.json.encode(self)))


def file_of(name: str) -> Path:
    """Return the file that holds the recording of a fault."""
    return RECORDINGS / f"{re.sub('[^a-z0-9]+', '-', name.lower()).strip('-')}.json.xz"


def exec_key(pod: PodRef, argv: Sequence[str]) -> str:
    """Return the key of an exec. It omits what differs between runs: random limits, and the filter of a capture."""
    argv = ["LIST_NFT_TABLES" if word == LIST_NFT_TABLES[-1] else word for word in argv]
    line = re.sub(r"(timeout -k \d+) \S+", r"\1", shlex.join(argv))
    return f"exec {pod.name} {re.sub(r'( tcpdump .* -w -) .*', lambda capture: capture[1], line)}"


def list_key(resource: Resource, options: ListOptions) -> str:
    """Return the key of a list request."""
    selection = (options.get("namespace"), options.get("label_selector"), options.get("field_selector"))
    return " ".join(["list", resource.plural, *(part or "-" for part in selection)])


def get_key(resource: Resource, namespace: str, name: str) -> str:
    """Return the key of a request for one object."""
    return f"get {resource.plural} {namespace}/{name}"


class RecordingSource:
    """A live source that adds its responses to a recording."""

    runs_batches = False  # a replay looks up single commands

    def __init__(self, source: Source, recording: Recording) -> None:
        self._source = source
        self._recording = recording

    def __getattr__(self, name: str) -> Any:
        return getattr(self._source, name)

    def list(self, resource: Resource, **options: Unpack[ListOptions]) -> Listing:
        with self._response(list_key(resource, options)) as response:
            listing = self._source.list(resource, **{**options, "only_pages": False})
            response.objects = [*listing.items]
        return listing

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        with self._response(get_key(resource, namespace, name)) as response:
            response.objects = [self._source.get(resource, namespace, name)]
        return response.objects[0]

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Unpack[ExecOptions]) -> ExecResult:
        options["timeout"] = options.get("timeout", 30) * _SLOWNESS
        with self._response(exec_key(pod, argv)) as response:
            if on_stdout := options.get("on_stdout"):
                options["on_stdout"] = _recording_output(response, on_stdout)
            result = self._source.exec(pod, argv, **options)
            response.stdout += result.stdout.decode("latin-1")
            response.stderr = result.stderr.decode("latin-1")
            response.exit_code = result.exit_code
        return result

    @contextmanager
    def _response(self, key: str) -> Iterator[Response]:
        response = Response()
        self._recording.responses.setdefault(key, []).append(response)
        try:
            yield response
        except KoError as error:
            response.error = type(error).__name__
            response.message = "".join(error.what)  # a plain str
            raise


def _recording_output(response: Response, on_stdout: Callable[[bytes], None]) -> Callable[[bytes], None]:
    def record(chunk: bytes) -> None:
        response.stdout += chunk.decode("latin-1")
        on_stdout(chunk)

    return record


@contextmanager
def recorded_session(kubeconfig: Path) -> Iterator[tuple[Cluster, Recording]]:
    """Open a lab as its administrator. Yields the session, and the recording that its requests fill."""
    recording = Recording(time.time())

    class RecordedRound(CaptureRound):
        def _record(self, pool: Executor) -> None:
            super()._record(pool)
            origin = self._nodes.counters_read_at
            offsets = {node: offset - origin for node, offset in self._recorder._clock_offsets.items()}
            window = CaptureWindow(self._start - origin, self._end - origin, offsets, self._overflowed)
            recording.windows.append(window)

    source = RecordingSource(open_live(str(kubeconfig), "admin", None), recording)
    session = Cluster(cast("Source", source), SessionOptions(no_cache=True))
    try:
        with mock.patch.object(packets, "CaptureRound", RecordedRound):
            yield session, recording
    finally:
        session.close()
