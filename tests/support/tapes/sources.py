"""ko-tui's side of a tape: the requests of a session that only reads.

The commands of a batch are stored one by one, since the order of threads can decide which of them share an exec.
"""

import re
import shlex
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any, Unpack
from urllib.parse import urlencode

import msgspec

from ko_tui.backend.access.cluster.batch_output import BatchOutput
from ko_tui.backend.access.cluster.gathering import SmallRead
from ko_tui.backend.access.cluster.object_list import ObjectList, ObjectScope
from ko_tui.backend.access.guard.batch import split_batch
from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.kube.decoding import read_object, read_page
from ko_tui.backend.access.kube.exec import with_time_limit
from ko_tui.backend.access.kube.exec_stream import ExecRequest
from ko_tui.backend.access.kube.urls import collection_path, object_path, selector_query
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    PODS,
    Cancel,
    ExecError,
    ExecOptions,
    ExecResult,
    Listing,
    ListOptions,
    NotFoundError,
    NotInSnapshotError,
    PodRef,
    ProgramStartError,
    Resource,
    SourceInfo,
    WatchEvent,
)
from ko_tui.errors import KoError
from tests.support.lab.api.server import Audit
from tests.support.tapes.errors import decode_error, encode_error
from tests.support.tapes.handles import short
from tests.support.tapes.tape import Replay, Tape

_BYTES = "latin-1"  # one character for each byte
_RANDOM_LIMIT = re.compile(r"(timeout -k \d+ \d+)\[?\.]?\d{6}")  # see long_running.py
_POD_LIST = re.compile(
    r"(?P<session>.+): list /api/v1(?:/namespaces/(?P<namespace>[\w-]+))?/pods {'labelSelector': '(?P<selector>[^']+)'}"
)


class TapedSource:
    """A live source whose responses go on a tape, or come from it. ``open_live`` is not called in a replay."""

    runs_batches = True
    clock_ahead = silent_for = busy_for = 0.0

    def __init__(self, tape: Tape, context: str | None, open_live: Callable[[], LiveSource]) -> None:
        self._tape = tape
        tape.sessions += 1
        tape.open_sessions += 1
        self._name = f"session {tape.sessions}"
        self._is_closed = False
        self._live: Any = None if tape.is_replay else open_live()
        info = tape.call(f"{self._name} as {context}", lambda: msgspec.to_builtins(self._live.info))
        self.info = msgspec.convert(info, SourceInfo)

    def list(self, resource: Resource, **options: Unpack[ListOptions]) -> Listing:
        selectors = (options.get("label_selector", ""), options.get("field_selector", ""))
        scope = ObjectScope(resource, options.get("namespace") or None, *selectors)
        self._log("list", *_list_request(scope))
        items = self._items(scope, options.get("cancel"))
        if items and (on_page := options.get("on_page")):
            on_page(items)
        return Listing([] if options.get("only_pages") else items, "1")

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        path = object_path(resource, namespace, name)
        if self._lacks("get", path, {}) and (
            scope := self._recorded_scope(ObjectScope.of_name(resource, namespace, name))
        ):
            self._log("get", path, {})
            if item := self._listed(scope, None).find(namespace, name):
                return item
            raise NotFoundError(f'{resource.plural} "{name}" not found')
        body = self._api(
            "get", path, {}, lambda: msgspec.to_builtins(self._live.get(resource, namespace, name))
        )
        return read_object(msgspec.json.encode(body), "get")

    def _items(self, scope: ObjectScope, cancel: Cancel | None) -> Sequence[KubeObject]:
        recorded = self._recorded_scope(scope)
        if recorded is None and (lists := self._lists_of_apps(scope)):
            pods = {pod.key: pod for each in lists for pod in self._listed(each, cancel).listing.items}
            everywhere = ObjectList(ObjectScope(PODS), Listing([pods[key] for key in sorted(pods)]))
            return everywhere.select(scope).items
        return self._listed(recorded or scope, cancel).select(scope).items

    def _lists_of_apps(self, scope: ObjectScope) -> Collection[ObjectScope]:
        """Return lists on the tape that together have the pods of a scope's apps, or none.

        The thread that first needs Kube-OVN's namespace lists its own app in that request.
        """
        by_app: dict[str, ObjectScope] = {}
        for key in self._tape.entries.requests:
            if (found := _POD_LIST.fullmatch(key)) and found["session"] == self._name:
                listed = ObjectScope(PODS, found["namespace"], found["selector"])
                by_app |= dict.fromkeys(_apps(listed), listed)
        apps = _apps(scope)
        return {by_app[app] for app in apps} if by_app.keys() >= set(apps) else ()

    def _recorded_scope(self, scope: ObjectScope) -> ObjectScope | None:
        """Return a list on the tape that covers a scope. In the recording, it may have arrived before the request."""
        return next(
            (wider for wider in scope.covering()[::-1] if not self._lacks("list", *_list_request(wider))),
            None,
        )

    def _lacks(self, verb: str, path: str, query: dict[str, Any]) -> bool:
        return (
            self._tape.is_replay
            and f"{self._name}: {_api_key(verb, path, query)}" not in self._tape.entries.requests
        )

    def _listed(self, scope: ObjectScope, cancel: Cancel | None) -> ObjectList:
        def run() -> Any:
            items = self._live.list(scope.resource, cancel=cancel, **scope.options).items
            return {"kind": "List", "items": msgspec.to_builtins(items)}

        body = self._checked(self._request(_api_key("list", *_list_request(scope)), run))
        return ObjectList(
            scope, Listing(read_page(scope.resource, msgspec.json.encode(body), "list").items or [])
        )

    def logs(self, pod: PodRef, **options: Any) -> bytes:
        query = {"container": pod.container} | {key: options[key] for key in options if key != "timeout"}
        path = f"{object_path(PODS, pod.namespace, pod.name)}/log"
        return self._api("get", path, query, lambda: self._live.logs(pod, **options).decode(_BYTES)).encode(
            _BYTES
        )

    def may(self, verb: str, resource: Resource, **options: str) -> bool:
        key = f"may {verb} {resource.plural} {options}"
        return self._checked(self._request(key, lambda: self._live.may(verb, resource, **options)))

    def watch(self, resource: Resource, *, cancel: Cancel | None = None, **_: object) -> Iterator[WatchEvent]:
        return self._refuse(f"watch {resource.plural}")

    def create(self, resource: Resource, *_: object, **__: object) -> KubeObject:
        return self._refuse(f"write {resource.plural}")

    patch = delete = create

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Unpack[ExecOptions]) -> ExecResult:
        sent = [("command", word) for word in with_time_limit(ExecRequest(pod, argv))]
        self._log("create", f"{object_path(PODS, pod.namespace, pod.name)}/exec", sent)
        on_stdout, on_stderr = options.pop("on_stdout", None), options.pop("on_stderr", None)
        if commands := split_batch(argv):
            response = self._batch(pod, argv, commands, options)
        else:
            response = self._request(
                _exec_key(pod, argv), lambda: _encoded(self._live.exec(pod, argv, **options))
            )
        outcome = _decoded(response)
        stdout, stderr = getattr(outcome, "stdout", b""), getattr(outcome, "stderr", b"")
        for callback, output in ((on_stdout, stdout), (on_stderr, stderr)):
            if callback and output:
                callback(output)
        if isinstance(outcome, KoError):
            raise outcome
        return ExecResult(b"" if on_stdout else stdout, b"" if on_stderr else stderr, outcome.exit_code, 0.0)

    def log_in(self) -> None:
        """Do nothing: the lab's users have no login."""

    def close(self) -> None:
        self._tape.open_sessions -= not self._is_closed
        self._is_closed = True
        if self._live:
            self._live.close()

    def _batch(
        self, pod: PodRef, argv: Sequence[str], commands: list[list[str]], options: ExecOptions
    ) -> Any:
        """Return the response to a batch. One that has failed as a whole is stored as a whole."""
        key = _exec_key(pod, argv)
        results: dict[SmallRead, ExecResult | KoError] = {}
        reads = [SmallRead(pod, tuple(command), 0.0) for command in commands]
        if isinstance(self._tape, Replay):
            if self._tape.has_request(f"{self._name}: {key}"):
                return self._request(key, object)
        else:
            response = _or_error(lambda: _encoded(self._live.exec(pod, argv, **options)))
            if isinstance(ending := _decoded(response), ExecResult):
                output = BatchOutput(reads)
                output.feed(ending.stdout)
                results = output.results(ending)
            if len(results) < len(reads):
                return self._request(key, lambda: response)
        lines = []
        for number, read in enumerate(reads):
            response = self._request(_exec_key(pod, read.argv), lambda: _encoded(results[read]))  # noqa: B023
            if (result := _as_in_batch(_decoded(response))) is None:
                return response
            for stream, text in (("out", result.stdout), ("err", result.stderr)):
                ended = f"{text.decode(_BYTES)}\nexit {result.exit_code}"
                lines += (f"{number} {stream} :{line}\n" for line in ended.split("\n"))
            lines.append(f"{number} end :\n")
        return ["".join(lines), "", 0]

    def _api(self, verb: str, path: str, query: dict[str, Any], run: Callable[[], Any]) -> Any:
        self._log(verb, path, query)
        return self._checked(self._request(_api_key(verb, path, query), run))

    def _log(self, verb: str, path: str, query: Any) -> None:
        self._tape.audit.append(Audit(self.info.user, "", verb, path, urlencode(query), "ko-tui", 0.0))

    def _request(self, key: str, run: Callable[[], Any]) -> Any:
        response = self._tape.request(f"{self._name}: {key}", lambda: _or_error(run))
        if response is not None:
            return response
        if not (self._is_closed or self._tape.was_cut_short(self._name)):
            self._tape.missed.append(f"{self._name}: {key}")
        return encode_error(NotInSnapshotError(f"Not on the tape: {key}"))

    def _checked(self, response: Any) -> Any:
        if isinstance(response, dict) and "error" in response:
            raise decode_error(response)
        return response

    def _refuse(self, key: str) -> Any:
        self._tape.missed.append(f"{key}, which only a live test can do")
        raise NotInSnapshotError(f"Not on the tape: {key}")


def _apps(scope: ObjectScope) -> list[str]:
    """Return the labels of Kube-OVN's pods that a scope selects, as ``list_app`` asks for them."""
    found = re.fullmatch(r"app(?:=| in \()([\w,-]+)\)?", scope.label_selector)
    return found[1].split(",") if found and scope.resource == PODS and not scope.field_selector else []


def _list_request(scope: ObjectScope) -> tuple[str, dict[str, str]]:
    return collection_path(scope.resource, scope.namespace), selector_query(
        scope.label_selector, scope.field_selector
    )


def _api_key(verb: str, path: str, query: dict[str, Any]) -> str:
    return f"{verb} {path} {query or ''}"


def _exec_key(pod: PodRef, argv: Sequence[str]) -> str:
    return _RANDOM_LIMIT.sub(r"\1", f"exec {pod} {shlex.join(map(short, argv))}")


def _or_error(run: Callable[[], Any]) -> Any:
    try:
        return run()
    except KoError as error:
        return encode_error(error)


def _encoded(result: ExecResult | KoError) -> Any:
    if isinstance(result, KoError):
        return encode_error(result)
    return [result.stdout.decode(_BYTES), result.stderr.decode(_BYTES), result.exit_code]


def _decoded(response: Any) -> Any:
    if isinstance(response, dict):
        return decode_error(response)
    return ExecResult(response[0].encode(_BYTES), response[1].encode(_BYTES), response[2], 0.0)


def _as_in_batch(outcome: ExecResult | KoError) -> ExecResult | None:
    """Return how a command ends in the script of a batch; None for an error that ends the whole exec."""
    if isinstance(outcome, ProgramStartError):
        return ExecResult(b"", f"batch: exec: {outcome.what}".encode(), 127, 0.0)
    if type(outcome) is ExecError and outcome.what.startswith("nsenter: "):
        return ExecResult(b"", outcome.what.encode(), 1, 0.0)
    return outcome if isinstance(outcome, ExecResult) else None
