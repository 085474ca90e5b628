"""Run ``follow`` on a recording: the objects, outputs and captures that a cluster once gave it."""

import re
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import Executor
from contextlib import contextmanager
from typing import Unpack, cast
from unittest import mock

from ko_tui.backend.access import source as errors
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.node_containers import NODE_AGENT
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    NODES,
    ExecOptions,
    ExecResult,
    Listing,
    ListOptions,
    NotInSnapshotError,
    PodRef,
    Resource,
    Source,
    SourceInfo,
)
from ko_tui.backend.commands.follow import capture_round, packets, switch
from ko_tui.backend.commands.follow.capture_round import CaptureRound
from tests.support.faults.recording import Recording, Response, exec_key, get_key, list_key

_TIMEOUT = re.compile(r" --timeout=\d+")


class ReplayedSource:
    """Gives each request its recorded responses in turn, and then repeats the last one.

    ``unrecorded`` has the requests without a response. They fail as they would on a saved cluster.
    """

    info = SourceInfo("live", "recording", namespace="default")
    silent_for = 0.0
    runs_batches = False

    def __init__(self, recording: Recording) -> None:
        self.clock_ahead = recording.time - time.time()
        self.unrecorded: set[str] = set()
        self._responses = recording.responses
        self._calls = Counter[str]()
        self._daemon_nodes = {
            item.name: Pod(item).spec.node_name
            for key, responses in self._responses.items()
            for item in responses[0].objects
            if key.startswith("list pods ") and item.name.startswith(("ovs-ovn", "kube-ovn-cni"))
        }

    def list(self, resource: Resource, **options: Unpack[ListOptions]) -> Listing:
        if NODE_AGENT in options.get("label_selector", ""):  # the recorded lab has none
            return Listing(())
        objects = _checked(self._next(list_key(resource, options))).objects
        if objects and (on_page := options.get("on_page")):
            on_page(objects)
        return Listing(objects)

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        if resource is NODES and get_key(resource, namespace, name) not in self._responses:
            return next(node for node in self.list(NODES).items if node.name == name)
        return _checked(self._next(get_key(resource, namespace, name))).objects[0]

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Unpack[ExecOptions]) -> ExecResult:
        response = self._next(self._recorded_key(exec_key(pod, argv)))
        stdout = response.stdout.encode("latin-1")
        if on_stdout := options.get("on_stdout"):
            on_stdout(stdout)
            stdout = b""
        _checked(response)
        return ExecResult(stdout, response.stderr.encode("latin-1"), response.exit_code, 0.0)

    def logs(self, pod: PodRef, **_: object) -> bytes:
        raise NotInSnapshotError(f"The log of {pod} was not recorded.")

    def close(self) -> None:
        pass

    def _recorded_key(self, key: str) -> str:
        """Return the key of an equivalent exec, since timing decides which member is queried and where nft is tried."""
        if key in self._responses:
            return key
        _, pod, command = key.split(" ", 2)
        for neighbour in self._pods_on_host_network(pod):
            if f"exec {neighbour} {command}" in self._responses:
                return f"exec {neighbour} {command}"
        for other, responses in self._responses.items():
            is_same_query = pod.startswith("ovn-central") and other.endswith(f" {command}")
            lacks_nft = " nft " in key and " nft " in other and responses[0].error == "ProgramStartError"
            if is_same_query or lacks_nft or _TIMEOUT.sub("", other) == _TIMEOUT.sub("", key):
                return other
        return key

    def _pods_on_host_network(self, pod: str) -> Sequence[str]:
        """Return ovs-ovn and kube-ovn-cni of the node, for one of these. Both read the same network stack."""
        return [name for name, node in self._daemon_nodes.items() if node == self._daemon_nodes.get(pod)]

    def _next(self, key: str) -> Response:
        if key not in self._responses:
            self.unrecorded.add(key)
            raise NotInSnapshotError(f"Not recorded: {key}")
        responses = self._responses[key]
        self._calls[key] += 1
        return responses[min(self._calls[key], len(responses)) - 1]


def _checked(response: Response) -> Response:
    if response.error:
        raise getattr(errors, response.error)(response.message)
    return response


@contextmanager
def replayed_session(source: ReplayedSource, recording: Recording) -> Iterator[Cluster]:
    """Yield a session in which ``follow`` counts the same packets as in the recording, without waiting for them."""
    windows = iter(recording.windows)

    class ReplayedRound(CaptureRound):
        def _record(self, _pool: Executor) -> None:
            window = next(windows)
            recorder = self._recorder
            with recorder.changed:
                recorder.changed.wait_for(lambda: recorder.ended >= set(self._nodes.taps))
            origin = self._nodes.counters_read_at
            recorder._clock_offsets = {node: origin + offset for node, offset in window.clock_offsets.items()}
            self._start = origin + window.start
            self._end = origin + window.end
            self._overflowed = window.overflowed
            clock.monotonic.return_value = self._end

    session = Cluster(cast("Source", source), SessionOptions(no_cache=True))
    try:
        with (
            mock.patch.object(capture_round, "time") as clock,
            mock.patch.object(packets, "CaptureRound", ReplayedRound),
            mock.patch.object(switch, "COUNTER_DELAY_SECONDS", 0),
        ):
            yield session
    finally:
        session.close()
