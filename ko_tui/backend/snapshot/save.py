"""Saving a live cluster: databases, Kubernetes objects and the state of the nodes' Open vSwitch.

Secrets, ConfigMap contents and container environments are never saved.
"""

from __future__ import annotations

import gzip
import hashlib
import hmac
import re
import secrets
import socket
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial
from math import inf
from pathlib import Path
from typing import IO, Any, BinaryIO, Literal, cast, get_args

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace
from msgspec.structs import replace as replace_struct

from ko_tui import __version__
from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.pods import OVS_LABELS, SCHEMA, Database, is_ready, node_of
from ko_tui.backend.cluster.policies import LIST_INTERFACES, WIDE
from ko_tui.backend.cluster.southbound import back_up
from ko_tui.backend.cluster.tools import prepare, run_tool
from ko_tui.backend.health.collect import collect
from ko_tui.backend.history import fetch_log
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.openflow import dump_flows
from ko_tui.backend.operations.all_nodes import SilentNodes
from ko_tui.backend.operations.logs import read_daemon_logs
from ko_tui.backend.operations.members import silent_members
from ko_tui.backend.policy import tables as tools
from ko_tui.backend.snapshot.source import (
    FORMAT,
    LOGS,
    NO_SUCH_KIND,
    Failure,
    Manifest,
    SavedObjects,
    SavedRun,
    Writer,
    writing,
)
from ko_tui.backend.source import (
    EVENTS,
    KUBE_OVN_KINDS,
    KUBERNETES_KINDS,
    LEASES,
    PODS,
    Cancel,
    ExecResult,
    NotFound,
    OnBytes,
    PodRef,
    Resource,
    Source,
)
from ko_tui.data_files import load_toml
from ko_tui.errors import KoError, UsageError
from ko_tui.ovn.ovsdb.file import records
from ko_tui.regex import regex
from ko_tui.text import utc_time

LARGEST = 256 << 20
"""A command's output beyond this is not saved."""
PARALLEL = 6
"""Requests to the cluster at a time."""
KINDS: tuple[Resource, ...] = (*KUBERNETES_KINDS, *(kind for _, kind in WIDE), *KUBE_OVN_KINDS.values())
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
_TOOLS = (("nbctl", "show"), ("sbctl", "show"))
_NODE_TOOLS: tuple[tuple[str, tuple[str, ...]], ...] = (
    ("vsctl", ("show",)),
    ("vsctl", ("list", "Open_vSwitch")),
    ("vsctl", ("list", "Interface")),
    ("ofctl", ("show", "br-int")),
    ("appctl", ("-t", "ovn-controller", "connection-status")),
    ("appctl", ("dpif/show",)),
)
"""Calls of the tools that people look at first; the words are those of ``ko-tui vsctl NODE ...``."""
_Job = tuple[str, Callable[[], object]]  # what is saved, and how
Progress = Callable[[str, int, int], None]  # what was done last, how many of how many
DATABASES: tuple[Database, ...] = ("sb", "nb")
_SECRET_KEYS = frozenset({"env", "envFrom", "args", "command", "userData", "userDataBase64"})


def save_snapshot(
    cluster: Connection, path: Path, *, redact: bool = False, on_progress: Progress | None = None
) -> Manifest:
    """Save what ``cluster`` can see to ``path``; gives the manifest, which says what could not be had.

    Raises UsageError on a saved cluster, SnapshotError when the file cannot be written, and the error of the pods'
    list when not even that can be had.
    """
    if not cluster.live:
        raise UsageError.of("save_already_snapshot")
    began = time.time()
    redactor, unread = None, None
    if redact:
        past = set[str]()
        try:
            past = past_names(cluster)
        except KoError as error:
            unread = error  # without the names of what is gone the logs are not saved
        redactor = Redactor(_named(cluster), [*ovn_names(cluster), *past])
    with writing(path, redactor.rewrite if redactor else None) as writer:
        recording = RecordingSource(cluster.source, writer)
        inner = Connection(cast(Any, recording), cluster.options)
        inner.runner = cluster.runner.over(cast(Any, recording))
        try:
            stop = Cancel()
            saver = _Saver(cluster, inner, writer, stop, with_logs=redactor is None, unread=unread)
            _run(saver.jobs(), writer, stop, on_progress)
        finally:
            inner.pool.shutdown(wait=False, cancel_futures=True)
        info = cluster.info
        manifest = Manifest(
            FORMAT,
            utc_time(began + cluster.source.clock_ahead),
            program=f"ko-tui {__version__}",
            cluster=info.cluster if not redact else "redacted",
            server=info.server if not redact else "",
            user=info.user if not redact else "",
            namespace=cluster.namespace,
            redacted=redact,
        )
        if redactor:
            writer.runs = [redactor.run(saved) for saved in writer.runs]
            writer.failed = [Failure(redactor.text(f.what), redactor.text(f.reason)) for f in writer.failed]
            writer.objects = [replace_struct(o, reason=redactor.text(o.reason)) for o in writer.objects]
        return writer.finish(manifest)


def _named(cluster: Connection) -> list[KubeObject]:
    """Return the objects whose names are to be replaced. Pods must be readable, other kinds are optional."""
    objects = list(cluster.source.list(PODS).items)
    for kind in KINDS:
        if kind not in (PODS, EVENTS, LEASES):
            try:
                objects += cluster.source.list(kind).items
            except KoError:
                continue
    return objects


def _run(jobs: Sequence[_Job], writer: Writer, stop: Cancel, on_progress: Progress | None) -> None:
    with ThreadPoolExecutor(PARALLEL, thread_name_prefix="ko-save") as pool:
        waiting = [(what, pool.submit(run)) for what, run in jobs]
        try:
            for done, (what, future) in enumerate(waiting, 1):
                try:
                    future.result()
                except KoError as error:
                    writer.failed.append(Failure(what, f"{error.title}: {error.what}"))
                if on_progress:
                    on_progress(what, done, len(waiting))
        except BaseException:
            stop.cancel()  # the disk is full, or somebody has had enough: what is under way is of no use
            pool.shutdown(wait=False, cancel_futures=True)
            raise


class _Saver(Struct):
    cluster: Connection
    inner: Connection
    writer: Writer
    cancel: Cancel
    with_logs: bool  # a log names pods that no longer exist, which redaction cannot know
    unread: KoError | None = None  # why the databases' logs are not saved
    silent: SilentNodes = field(default_factory=SilentNodes)

    def jobs(self) -> list[_Job]:
        """Return everything to save, databases first since they take longest."""
        inner, cancel = self.inner, self.cancel
        jobs: list[_Job] = [(f"db/{name}.db", partial(self._save_database, name)) for name in DATABASES]
        jobs += [(f"log of {name}", partial(self._save_log, name)) for name in DATABASES]
        jobs += [(kind.plural, partial(self._save_objects, kind)) for kind in KINDS]
        jobs += [(f"leader of {name}", partial(inner.leader, name)) for name in DATABASES]
        jobs.append(("health", self._save_health))
        jobs += [self._tool_job(words) for words in _TOOLS]
        jobs.append(("OVN version", partial(self._ask_version, "ovn-nbctl")))
        # One question to all nodes after the other, so that a silent node is known before the second.
        pods = inner.app_pods(*OVS_LABELS)
        nodes = sorted({node_of(p) for p in pods if is_ready(p)})
        for node in sorted({node_of(p) for p in pods} - {"", *nodes}):
            # It fails with the reason, so that the snapshot is not taken for complete.
            jobs.append((f"Open vSwitch of {node}", partial(inner.ovs, node)))
        jobs += [self._of(n, f"version of {n}", partial(self._ask_version, "ovs-vsctl", n)) for n in nodes]
        for tool, words in _NODE_TOOLS:
            for node in nodes:
                jobs.append(self._of(node, *self._tool_job((tool, node, *words))))
        jobs += [self._of(n, f"interfaces of {n}", partial(self._ask_interfaces, n)) for n in nodes]
        if self.with_logs:
            jobs += [self._of(n, f"logs of {n}", partial(read_daemon_logs, inner, n)) for n in nodes]
        jobs += [self._of(n, f"OpenFlow of {n}", partial(dump_flows, inner, n, cancel=cancel)) for n in nodes]
        return jobs

    def _save_health(self) -> None:
        health = collect(self.inner, logs=self.with_logs, cancel=self.cancel)
        for database, members in health.members.items():
            if silent := silent_members(members):
                self.writer.failed.append(Failure(f"status of {SCHEMA[database]}", silent))

    def _of(self, node: str, what: str, run: Callable[[], object]) -> _Job:
        return what, lambda: self.silent.ask(node, run)

    def _tool_job(self, words: Sequence[str]) -> _Job:
        return " ".join(words), lambda: run_tool(self.inner, prepare(words), timeout=60, cancel=self.cancel)

    def _ask_version(self, program: str, node: str = "") -> None:
        pod = self.inner.ovs(node) if node else self.inner.leader("nb").pod
        self.inner.run(pod, (program, "--version"), cancel=self.cancel)

    def _ask_interfaces(self, node: str) -> None:
        self.inner.run(self.inner.ovs(node), LIST_INTERFACES, cancel=self.cancel)

    def _save_database(self, name: Database) -> None:
        with self.writer.member(f"db/{name}.db") as stream:
            back_up(self.cluster, name, stream, cancel=self.cancel)

    def _save_log(self, name: Database) -> None:
        if self.unread is not None:
            raise self.unread
        fetch_log(self.inner, name, limit=inf, cancel=self.cancel)

    def _save_objects(self, kind: Resource) -> None:
        entry = SavedObjects(kind.group, kind.version, kind.plural, kind.namespaced)
        try:
            # Of leases only Kube-OVN's own say something; the printed RBAC grants no more.
            where = self.cluster.namespace if kind is LEASES else None
            listing = self.cluster.source.list(kind, namespace=where, cancel=self.cancel)
        except NotFound:
            self.writer.objects.append(replace_struct(entry, reason=NO_SUCH_KIND))
            return
        except KoError as error:
            self.writer.objects.append(replace_struct(entry, complete=False, reason=error.what))
            raise
        name = f"objects/{next(self.writer.numbers)}.json"
        with self.writer.member(name) as stream:
            stream.write(b"[")
            for number, item in enumerate(listing.items):
                stream.write((b",\n" if number else b"") + msgspec.json.encode(without_secrets(item)))
            stream.write(b"]")
        saved = replace_struct(entry, member=name, complete=listing.complete, reason=listing.reason)
        self.writer.objects.append(saved)


def without_secrets(item: KubeObject) -> KubeObject:
    """Return the object without environments, arguments, kubectl's last applied configuration and texts of events."""
    annotations = {k: v for k, v in item.metadata.annotations.items() if k != LAST_APPLIED}
    metadata = replace_struct(item.metadata, annotations=annotations)
    return replace_struct(item, metadata=metadata, spec=_pruned(item.spec), data=None, message="")


def _pruned(value: Any) -> Any:
    if isinstance(value, dict):
        return {k: _pruned(v) for k, v in value.items() if k not in _SECRET_KEYS}
    if isinstance(value, list):
        return [_pruned(v) for v in value]
    return value


class RecordingSource:
    """Everything as ``source`` does it; commands that end are written to ``writer``, each question once."""

    def __init__(self, source: Source, writer: Writer) -> None:
        self._source = source
        self._writer = writer
        self._seen: set[tuple[PodRef, tuple[str, ...]]] = set()
        self._lock = threading.Lock()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._source, name)

    def exec(
        self,
        pod: PodRef,
        argv: Sequence[str],
        *,
        on_stdout: OnBytes | None = None,
        on_stderr: OnBytes | None = None,
        **options: Any,
    ) -> ExecResult:
        """See Source.exec."""
        words = tuple(argv)
        out, err = bytearray(), bytearray()
        options = {"max_output": LARGEST, **options}
        result = self._source.exec(
            pod, words, on_stdout=_tee(out, on_stdout), on_stderr=_tee(err, on_stderr), **options
        )
        whole = replace(result, stdout=bytes(out), stderr=bytes(err))
        with self._lock:
            new = (pod, words) not in self._seen and not options.get("stdin") and not in_the_databases(words)
            self._seen.add((pod, words))
        if new and len(out) <= LARGEST:
            self._save(pod, words, whole)
        return replace(
            whole, stdout=b"" if on_stdout else whole.stdout, stderr=b"" if on_stderr else whole.stderr
        )

    def logs(self, pod: PodRef, **options: Any) -> bytes:
        """See Source.logs."""
        printed = self._source.logs(pod, **options)
        self._save(pod, LOGS, ExecResult(printed, b"", 0, 0.0))
        return printed

    def _save(self, pod: PodRef, argv: tuple[str, ...], result: ExecResult) -> None:
        number, seconds = next(self._writer.numbers), round(result.duration_ms, 3)
        out = self._writer.add(f"exec/{number}.out", result.stdout)
        err = self._writer.add(f"exec/{number}.err", result.stderr)
        where = (pod.namespace, pod.name, pod.container)
        self._writer.runs.append(SavedRun(*where, argv, result.exit_code, out, err, seconds))


def in_the_databases(argv: tuple[str, ...]) -> bool:
    """Return whether a command prints rows that the saved databases hold anyway."""
    if argv[0] not in ("ovn-nbctl", "ovn-sbctl"):
        return False
    return any(word in ("--format=json", "lflow-list", "count-flows", "dump-flows") for word in argv)


def _tee(kept: bytearray, callback: OnBytes | None) -> OnBytes:
    def take(part: bytes) -> None:
        if len(kept) <= LARGEST:
            kept.extend(part)
        if callback is not None:
            callback(part)

    return take


# -- Redaction: replacing the names and addresses of a snapshot, the same ones everywhere --
#
# Two addresses that share a prefix share one afterwards, so that subnets, routes and matches still fit. First octets
# and multicast, loopback and link-local ranges stay. A MAC keeps its vendor part. The key is discarded with the
# process: the replacement cannot be reversed.


_LISTS = load_toml(Path(__file__).with_name("public_words.toml"))
_WORDS, _PUBLIC, _SETTINGS = (frozenset(_LISTS[name].split()) for name in ("words", "names", "settings"))
_PARTS = regex(r"[^A-Za-z0-9]+")
_IPV4 = regex(r"(?<![\w.:])(\d{1,3}(?:\.\d{1,3}){3})(/\d{1,2})?(?![\w.]*\d?\.\d)")
_MAC = regex(
    r"(?<![0-9a-fA-F:])((?:[0-9a-fA-F]{2}:){3})((?:[0-9a-fA-F]{2}:){2}[0-9a-fA-F]{2})(?![0-9a-fA-F:])"
)
_IPV6 = regex(r"(?<![\w:.])((?:[0-9a-fA-F]{0,4}:){2,7}[0-9a-fA-F]{0,4})(/\d{1,3})?(?![\w:])")
_KEPT_V4 = frozenset({0, 127, 169, 255, *range(224, 240)})
_PUBLIC_PREFIXES = ("kube-ovn-", "kube-proxy", "ovn-central-", "ovn-nb", "ovn-northd", "ovn-sb", "ovs-ovn-")
_PUBLIC_NAME = regex(r"kube\.ovn|kube-ovn|ovn-cluster|ovn-default|^[a-z]+-(?:tcp|udp|sctp)(?:-|$)")
_UUID = regex(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_PART = regex(r"[A-Za-z0-9]+")
# A word that is a key of JSON is a column's or a field's name, whatever else is called so.
_NAME = regex(r'[A-Za-z0-9]+(?:[-._:@][A-Za-z0-9]+)*+(?!":)')
_ADDRESS_LIKE = regex(r"[0-9a-fA-F.:/]*[.:][0-9a-fA-F.:/]*|[0-9.]+")
# Maps with settings of other programs, as OVSDB writes them in JSON and as its tools print them.
_PAIR = r'\["(?:[^"\\]|\\.)*+","(?:[^"\\]|\\.)*+"\]'
_ATOM = r'(?:"(?:[^"\\]|\\.)*+"|[\w.:-]++)'
_JSON_MAP = regex(rf'\["map",\[({_PAIR}(?:,{_PAIR})*+)\]\]')
_JSON_COLUMN = regex(r'"(\w+)":$')
_TEXT_MAP = regex(
    rf"\b((other_config|options|external_ids) *: \{{)({_ATOM}={_ATOM}(?:, {_ATOM}={_ATOM})*+)\}}"
)
_ANNOTATION = regex(
    r"(?:[^/]*\.)?ovn\.(?:[^/]*\.)?kubernetes\.io/|ko-tui/|k8s\.v1\.cni\.cncf\.io/networks$|v1\.multus-cni\.io/default-network$"
)
_COMMAND = regex(r'("_comment":"[\w-]+)(?:[^"\\]|\\.)*')  # its arguments may be anything
_NAMED = regex(rb'"(?:name|logical_port|hostname)"[:,]"(?!OVN_)([^"\\]+)"')
REMEMBERED = 200_000
SHORTEST = 3
"""Shorter words are too common to stand for one object."""
COLUMNS: tuple[tuple[Literal["nb", "sb"], str, tuple[str, ...]], ...] = (
    *(
        ("nb", table, ("name",))
        for table in (
            "Logical_Switch", "Logical_Switch_Port", "Logical_Router", "Logical_Router_Port", "Load_Balancer",
            "Load_Balancer_Group", "Port_Group", "Address_Set", "ACL", "Meter", "Mirror", "Copp", "HA_Chassis_Group",
            "Forwarding_Group",
        )
    ),
    ("nb", "DNS", ("records",)),
    ("nb", "DHCP_Options", ("options",)),
    ("sb", "Chassis", ("name", "hostname")),
)  # fmt: skip
"""Where names stand (ovn-nb(5), ovn-sb(5)); of maps, the keys of ``records`` and the values of ``options``."""


class Redactor:
    """Replaces in the content of any member. ``objects`` tell which words are names, and so does ``ovn``: the names
    in OVN's own databases, of which some were given by hand and belong to no object."""

    def __init__(
        self, objects: Iterable[KubeObject], ovn: Iterable[str] = (), key: bytes | None = None
    ) -> None:
        self._key = key or secrets.token_bytes(32)
        self._names: dict[str, str] = {}
        self._longest = 1  # parts of the longest name
        self._words: dict[str, str] = {}
        self._addresses: dict[str, str] = {}
        for item in objects:
            for name in (item.name, item.namespace, str(item.spec.get("nodeName") or "")):
                self._learn(name)
            for owner in item.metadata.owner_references:
                self._learn(owner.name)
            if item.labels.get("app", "") not in _PUBLIC:
                for value in item.labels.values():
                    self._learn(value)
        for name in ovn:
            self._learn_rest(name)
        self._words.clear()

    def _learn_rest(self, name: str) -> None:
        """Learn the parts of an OVN name that no object accounts for; a name without any known part is one word."""
        left = _NAME.sub(lambda match: self._replaced(match[0], lambda _: " "), name)
        strange = [part for part in parts(left) if part.lower() not in vocabulary() and not part.isdigit()]
        if not strange or _UUID.fullmatch(name) or _PUBLIC_NAME.search(name):
            return
        if left == name:
            self._learn(name)
        else:
            for part in strange:
                self._learn(part)

    def _learn(self, name: str) -> None:
        if len(name) < SHORTEST or name in _PUBLIC or name.startswith(_PUBLIC_PREFIXES) or name.isdigit():
            return
        if name.lower() in vocabulary() or _ADDRESS_LIKE.fullmatch(name):
            return
        self._longest = max(self._longest, len(parts(name)))
        replacement = f"n{self._digest('name', name)[:10]}"
        self._names.setdefault(name, replacement)
        # Kube-OVN writes names into port groups and address sets with dots for dashes.
        self._names.setdefault(name.replace("-", "."), replacement)

    def _digest(self, kind: str, text: str) -> str:
        return hmac.new(self._key, f"{kind}:{text}".encode(), hashlib.sha256).hexdigest()

    def text(self, text: str) -> str:
        """Return a text with every known name and every address replaced."""
        for pattern in (_MAC, _IPV6, _IPV4):
            text = pattern.sub(self._address, text)
        return _NAME.sub(self._word, text)

    def _word(self, match: re.Match[str]) -> str:
        """Return a composed word with its names replaced. Results are cached: a database repeats few words."""
        word = match[0]
        replacement = self._words.get(word)
        if replacement is None:
            if len(self._words) >= REMEMBERED:
                self._words.clear()
            replacement = self._words[word] = self._replaced(word, self._names.__getitem__)
        return replacement

    def _replaced(self, word: str, change: Callable[[str], str]) -> str:
        """Return ``word`` with each longest run of parts that is a name passed through ``change``."""
        spans = [(match.start(), match.end()) for match in _PART.finditer(word)]
        pieces, at, number = [], 0, 0
        while number < len(spans):
            start = spans[number][0]
            for last in range(min(number + self._longest, len(spans)) - 1, number - 1, -1):
                end = spans[last][1]
                if word[start:end] in self._names:
                    pieces += [word[at:start], change(word[start:end])]
                    at, number = end, last
                    break
            number += 1
        return "".join([*pieces, word[at:]])

    def _address(self, match: re.Match[str]) -> str:
        """Return the replacement of a MAC or IP address, cached."""
        text = match[0]
        if text not in self._addresses:
            self._addresses[text] = self._mac(text) if _MAC.fullmatch(text) else self._ip(text)
        return self._addresses[text]

    def _mac(self, text: str) -> str:
        if text == "00:00:00:00:00:00" or int(text[:2], 16) & 1:
            return text
        low = self._digest("mac", text.lower())
        return f"{text[:9].lower()}{low[:2]}:{low[2:4]}:{low[4:6]}"

    def _ip(self, text: str) -> str:
        """Replace the bits of an address or network behind its beginning, each depending on those before it."""
        address, slash, length = text.partition("/")
        # Of IPv6 the last 24 bits stay: solicited-node addresses are made of them.
        kind, family, width, first, last = (
            ("v6", socket.AF_INET6, 128, 16, 104) if ":" in address else ("v4", socket.AF_INET, 32, 8, 32)
        )
        try:
            value = moved = int.from_bytes(socket.inet_pton(family, address), "big")
        except OSError:
            return text
        top = value >> width - first
        if kind == "v4" and top in _KEPT_V4:
            return text
        if kind == "v6" and (top >> 8 == 0xFF or top & 0xFFC0 == 0xFE80 or value < 1 << 32):
            return text
        # An address with the length of its network, as of a NIC, is replaced as the address alone is.
        is_network = bool(length) and not value & (1 << width - min(int(length), width)) - 1
        for bit in range(first, min(int(length) if is_network else width, last)):
            if int(self._digest(kind, f"{bit}:{value >> width - bit:x}")[0], 16) & 1:
                moved ^= 1 << width - bit - 1
        return socket.inet_ntop(family, moved.to_bytes(width // 8, "big")) + slash + length

    def run(self, saved: SavedRun) -> SavedRun:
        """Return a recorded command with names replaced, except the tools' own words, by which it is found again."""
        return msgspec.structs.replace(
            saved, pod=self.text(saved.pod), namespace=self.text(saved.namespace),
            argv=tuple(word if word in tool_words() else self.text(word) for word in saved.argv),
        )  # fmt: skip

    def _records(self, name: str, content: BinaryIO) -> Iterator[bytes]:
        """Yield the records of a database file without names, of a Raft log only what was written. Schemas stay."""
        for magic, body in records(content, name):
            if body.startswith(b'{"name":'):
                record = body
            elif magic == "JSON":
                record = self._database_text(body)
            else:
                parts = msgspec.json.decode(body, type=dict[str, msgspec.Raw])
                kept = {
                    key: parts[key] for key in ("prev_index", "prev_data", "index", "data") if key in parts
                }
                for key in ("prev_data", "data"):
                    if bytes(kept.get(key, b"null")) != b"null":
                        schema, data = msgspec.json.decode(kept[key], type=tuple[msgspec.Raw, msgspec.Raw])
                        text = self._database_text(data)
                        kept[key] = msgspec.Raw(msgspec.json.encode([schema, msgspec.Raw(text)]))
                record = msgspec.json.encode(kept)
            digest = hashlib.sha1(record, usedforsecurity=False).hexdigest()
            yield f"OVSDB {magic} {len(record)} {digest}\n".encode()
            yield record

    def _database_text(self, content: bytes | msgspec.Raw) -> bytes:
        text = _COMMAND.sub(r"\1", bytes(content).decode("utf-8", "surrogateescape"))
        return self.text(without_foreign_settings(text)).encode("utf-8", "surrogateescape")

    def rewrite(self, name: str, content: IO[bytes]) -> Iterator[bytes]:
        """Yield a member's redacted content; database records get new lengths and checksums."""
        is_log = content.read(2) == b"\x1f\x8b"  # the only command whose output is compressed
        content.seek(0)
        if is_log:
            with gzip.open(content) as log:
                yield gzip.compress(b"".join(self._records(name, log)))  # type: ignore[arg-type]
            return
        if name.startswith("db/"):
            yield from self._records(name, content)  # type: ignore[arg-type]
            return
        if name.endswith(".json"):
            items = without_foreign_annotations(msgspec.json.decode(content.read()))
            text = self.text(msgspec.json.encode(items).decode())
            msgspec.json.decode(text)  # what is written must still be JSON
        else:
            text = self.text(without_foreign_settings(content.read().decode("utf-8", "surrogateescape")))
        yield text.encode("utf-8", "surrogateescape")


def past_names(cluster: Connection) -> set[str]:
    """Return the names in the logs of OVN's databases, also of what is gone. Raises as ``fetch_log`` does."""
    logs = (fetch_log(cluster, database, limit=inf)[1] for database in get_args(Database))
    return {
        name.decode("utf-8", "surrogateescape")
        for log in logs
        for name in _NAMED.findall(gzip.decompress(log))
    }


def without_foreign_settings(text: str) -> str:
    """Return a database record or a tool's output without the settings and notes of other programs.

    Of ``other_config`` ko-tui uses ``is-remote`` alone.
    """

    def kept(column: str, pair: str) -> bool:
        key = re.split('",|=', pair)[0].strip('["')
        if column == "other_config":
            return key == "is-remote"
        return key in _SETTINGS or key.startswith("associated_sg_")

    def of_json(match: re.Match[str]) -> str:
        found = _JSON_COLUMN.search(match.string, max(0, match.start() - 40), match.start())
        column = found[1] if found else ""  # a table that a tool printed names its columns elsewhere
        if column not in ("", "other_config", "options", "external_ids"):
            return match[0]
        return f'["map",[{",".join(p for p in re.findall(_PAIR, match[1]) if kept(column, p))}]]'

    def of_text(match: re.Match[str]) -> str:
        pairs = re.findall(f"{_ATOM}={_ATOM}", match[3])
        return f"{match[1]}{', '.join(p for p in pairs if kept(match[2], p))}}}"

    return _TEXT_MAP.sub(of_text, _JSON_MAP.sub(of_json, text))


def without_foreign_annotations(value: Any) -> Any:
    """Return decoded JSON with the annotations of Kube-OVN, Multus and ko-tui only, pod templates included."""
    if isinstance(value, list):
        return [without_foreign_annotations(item) for item in value]
    if not isinstance(value, dict):
        return value
    pruned = {key: without_foreign_annotations(item) for key, item in value.items()}
    if isinstance(notes := value.get("annotations"), dict):
        pruned["annotations"] = {key: note for key, note in notes.items() if _ANNOTATION.match(key)}
    return pruned


def ovn_names(cluster: Connection) -> list[str]:
    """Return the names in OVN's databases, skipping tables that a release lacks. Raises ClusterError."""
    names: dict[str, None] = {}
    for database, table, columns in COLUMNS:
        try:
            rows = cluster.rows(database, table, columns).value
        except KoError:
            if table in ("Logical_Switch", "Logical_Switch_Port"):
                raise  # these every release has: without them nothing may be said to be redacted
            continue
        for row in rows:
            for column in columns:
                names.update(dict.fromkeys(_texts(column, row[column])))
    return list(names)


def _texts(column: str, value: Any) -> list[str]:
    if isinstance(value, dict):
        texts = [str(k) for k in value] if column == "records" else [str(v) for v in value.values()]
        return [text.strip("\"'{} ") for text in texts if not text.strip("\"'").isdigit()]
    if isinstance(value, list | tuple):
        return [str(item) for item in value]
    return [str(value)] if value else []


@cache
def vocabulary() -> frozenset[str]:
    """Return the public words, with the fields, actions and stages of every OVN release in the catalogue."""
    from ko_tui.ovn.language.symbols import table
    from ko_tui.texts import read

    known = [*table(), *read("en", "ovn/actions"), *read("en", "ovn/stages")]
    return frozenset({*_WORDS, *known, *(part for name in known for part in _PARTS.split(name))} - {""})


@cache
def tool_words() -> frozenset[str]:
    """Return the tools' own commands: ``ovsdb-server/get-db-storage-status`` names no pod ``server``."""
    ctl = (word for commands in tools.CTL.values() for word in commands)
    daemons = (word for commands in tools.APPCTL.values() for word in commands)
    return frozenset(
        {*ctl, *daemons, *tools.APPCTL, *tools.COMMANDS["ovs-ofctl"], *tools.COMMANDS["ovs-dpctl"]}
    )


def parts(name: str) -> list[str]:
    """Split a composed name such as ``np1.prod.ingress.allow.IPv4.0`` into words."""
    return [part for part in _PARTS.split(name) if part]
