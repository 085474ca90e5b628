"""Connectivity tests on a cluster: every path of a file is simulated and compared with what the file expects."""

from __future__ import annotations

import re
import time
import tomllib
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, partial
from pathlib import Path
from typing import Any

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import find_destination, service_ports
from ko_tui.backend.cluster.services import host_of
from ko_tui.backend.diagnosis.cause import allowing_rule
from ko_tui.backend.reach.reachability import Reach, Reachability
from ko_tui.backend.reach.selection import Exactness, Selection
from ko_tui.backend.source import Cancel, NotFoundError
from ko_tui.backend.trace.local import simulate_verdict
from ko_tui.backend.trace.plan import plan_between
from ko_tui.backend.trace.request import TraceRequest, check_request, parse_words
from ko_tui.backend.trace.simulator_cache import load_simulator, lock_simulator
from ko_tui.errors import KoError, UsageError, reason_of
from ko_tui.i18n import N_, tr
from ko_tui.ovn.packet import is_address
from ko_tui.util.escaping import check_nesting_depth
from ko_tui.util.regex import regex

NOT_TRACED = tr("Not traced.")
PAUSE = 3  # times the processor time of a check, until the next one because of changed flows
EXPLAINED = 50  # sources for each destination of which it is told why they connect although they must not


class CheckedPath(Struct, frozen=True):
    """A path that is not as expected, or unknown. ``request`` traces it."""

    request: TraceRequest
    allowed: bool  # expected
    reached: Reach
    why: str = ""

    @property
    def destination(self) -> str:
        """Return the destination with protocol and port: ``svc/prod/api tcp 80``."""
        return destination_text(self.request)


class ConnectivityResult(Struct, frozen=True):
    """What became of a test. ``problem`` is set when it could not be checked."""

    test: ConnectivityTest
    paths: int = 0
    broken: tuple[CheckedPath, ...] = ()
    unknown: tuple[CheckedPath, ...] = ()
    wrong_endpoints: str = ""  # what is behind the Service instead of its own pods
    problem: KoError | None = None
    left: int = 0  # paths that are as expected as far as OVN carries them

    @property
    def failed(self) -> int:
        """Return the number of paths that are not as expected, or unknown. The endpoints of a Service count as one."""
        return len(self.broken) + len(self.unknown) + bool(self.wrong_endpoints)

    @property
    def passed(self) -> bool | None:
        """Return whether all paths are as expected; None when that is unknown."""
        if self.broken or self.wrong_endpoints:
            return False
        return None if self.unknown or self.problem is not None else True


def check_connectivity(
    cluster: Cluster,
    tests: Sequence[ConnectivityTest],
    *,
    cancel: Cancel | None = None,
    on_progress: Callable[[int, int], None] = lambda _done, _all: None,
) -> list[ConnectivityResult]:
    """Simulate every path of the tests; nothing is sent. Return a result for each test.

    A test that names what does not exist has a ``problem``; the others are checked. Raises ClusterError kinds when the
    cluster cannot be read.
    """
    checker = _Checker(cluster, cancel)
    results = []
    for done, test in enumerate(tests):
        on_progress(done, len(tests))
        try:
            results.append(checker.check_endpoints(test) if test.endpoints else checker.check(test))
        except KoError as error:
            results.append(ConnectivityResult(test, problem=error))
    return results


class _Checker:
    """Checks tests one after the other. What is known of a path counts for all of them."""

    def __init__(self, cluster: Cluster, cancel: Cancel | None) -> None:
        self._cluster = cluster
        self._cancel = cancel
        self._selection = Selection(cluster, cancel=cancel)
        self._reachability = Reachability(cluster, cancel=cancel)
        self._ends = {end.key: end for end in self._selection.endpoints}
        self._results: dict[str, dict[str, Reach]] = {}  # destination -> source -> result

    def check(self, test: ConnectivityTest) -> ConnectivityResult:
        """Compare the paths of a test with what it expects, and explain those that differ. Raises KoError kinds."""
        selection = self._selection
        count = 0
        left = 0
        sources = _sources(selection, test)
        found = (_located(test, "to", text, partial(_requests, selection)) for text in test.to)
        broken = []
        unknown = []
        for request in [request for requests in found for request in requests]:
            expected = [(source, allowed) for source, allowed in sources if source.key != request.destination]
            results = self._trace(request, [source for source, _ in expected])
            count = count + len(expected)
            explained = 0
            for source, allowed in expected:
                one = results[source.key]
                passes = one.reached or one.leaks(request.protocol)
                left += allowed and one.key == "leaves"
                if (one.reached or one.key == "leaves") if allowed else (one.reached is False and not passes):
                    continue
                backend = one.missed[0] if one.missed and allowed else ""
                path = CheckedPath(
                    replace(request, source=source.key, backend=backend), allowed, one, one.why
                )
                if one.reached is None:
                    unknown.append(path)
                elif allowed:
                    broken.append(path)
                else:
                    explained += 1
                    why = self._why_allowed(path) if explained <= EXPLAINED else ""
                    broken.append(replace(path, why=why))
        if not count:
            raise BadTests(
                tr(
                    "{place}: the test {name!r} has no path to check.",
                    place=test.places.get("", ""),
                    name=str(test.name),
                ),
                tr("Name a source that is neither skipped nor the destination itself."),
            )
        return ConnectivityResult(test, count, tuple(broken), tuple(unknown), left=left)

    def check_endpoints(self, test: ConnectivityTest) -> ConnectivityResult:
        """Compare the pods behind a Service with those that the file names. Raises KoError kinds."""
        selection = self._selection
        (service,) = _located(test, "to", test.to[0], lambda text: selection.services(text.partition("/")[2]))
        chosen = [_located(test, ENDPOINTS, text, selection.select) for text in test.endpoints]
        own = {ip for selected in chosen for end in selected.endpoints for ip in end.ips}
        found = set().union(*(self._behind.get(ip, ()) for ip in service.ips))
        wrong = "" if found else tr("It has no endpoint.")
        if others := found - own:
            pods = selection.pods_at(found)
            names = ", ".join(sorted({pods[ip].short_key if ip in pods else ip for ip in others}))
            wrong = tr("It also sends to {names}. Check its selector.", names=names)
        return ConnectivityResult(test, 1, wrong_endpoints=wrong)

    @cached_property
    def _behind(self) -> Mapping[str, set[str]]:
        return endpoint_addresses(self._cluster, cancel=self._cancel)

    def _trace(self, request: TraceRequest, sources: Sequence[Endpoint]) -> Mapping[str, Reach]:
        """Return the results for a destination by source; those that are not known yet are traced."""
        known = self._results.setdefault(destination_text(request), {})
        for end in sources:
            if end.kind == "node" and request.destination.startswith("svc/"):
                known[end.key] = Reach(end, None, tr("OVN does not see what a node sends to a Service."))
        stopped = self._cancel is not None and self._cancel.cancelled
        missing = {end.key: end for end in sources if end.key not in known and not stopped}
        why: str = NOT_TRACED
        try:
            found = (
                self._reachability.to(request, is_source=lambda end: end.key in missing) if missing else []
            )
            known |= {one.source.key: one for one in found}
        except KoError as error:
            why = error.what
        return {end.key: known.get(end.key) or Reach(end, None, why) for end in sources}

    def _why_allowed(self, path: CheckedPath) -> str:
        """Return which rule lets the packets of a path pass that should be blocked."""
        cluster = self._cluster
        request = replace(path.request, backend="")
        with suppress(KoError):
            destination = self._ends.get(request.destination) or find_destination(
                cluster, request.destination, ""
            )
            plan = plan_between(cluster, check_request(request), path.reached.source, destination)
            return allowing_rule(cluster, simulate_verdict(cluster, plan).traced)
        return ""


def _located(test: ConnectivityTest, key: str, text: str, find: Callable[[str], Any]) -> Any:
    """Return ``find(text)``; its error names the test, the key and the value."""
    try:
        return find(text)
    except KoError as error:
        what = N_("{place}: {key} = {text!r}: {problem}")
        place = test.places.get(key, "")
        what = tr(what, place=place, key=key, text=text, problem=error.what)
        raise type(error)(what, error.next_step) from error


def _sources(selection: Selection, test: ConnectivityTest) -> list[tuple[Endpoint, bool]]:
    """Return each source with whether it must connect. The most exact text that selects a source counts."""
    found: dict[str, tuple[Exactness, str, str, Endpoint]] = {}
    for key in ("allow", "deny", "skip"):
        for text in getattr(test, key):
            selected = _located(test, key, text, selection.select)
            for end in selected.endpoints:
                known = found.get(end.key)
                if known is None or known[0] < selected.exactness:
                    found[end.key] = (selected.exactness, key, text, end)
                elif known[0] == selected.exactness and known[1] != key:
                    raise BadTests(
                        tr(
                            "{place}: {end} is in {key} ({text}) and in {other} ({text2}).",
                            place=test.places.get(key, ""),
                            end=end.short_key,
                            key=known[1],
                            text=known[2],
                            other=key,
                            text2=text,
                        ),
                        tr("Name it once, or name it in one of them more exactly."),
                    )
    return [(end, key == "allow") for _, key, _, end in found.values() if key != "skip"]


def _requests(selection: Selection, text: str) -> list[TraceRequest]:
    """Return a request for each destination that a text selects. Raises UsageError and NotFoundError."""
    name, request = parse_destination(text)
    if is_address(name):
        return [request]
    if name.startswith(("svc/", "service/")):
        return _service_requests(selection, name.partition("/")[2], request)
    return [replace(request, destination=end.key) for end in selection.select(name).endpoints]


def _service_requests(selection: Selection, text: str, request: TraceRequest) -> list[TraceRequest]:
    """Return a request for the port of a Service, or for each when none is given; ``NAMESPACE/*`` is every Service.

    Raises NotFoundError when it is no port of the Service: the nodes would still take the packets.
    """
    services = selection.services(text)
    requests = []
    for service in services:
        for port in service_ports(service):
            if request.port_name:
                wanted = port.name == request.port_name
            else:
                wanted = request.any_protocol or request.protocol is port.protocol
            if wanted and request.dst_port in (0, port.number):
                served = TraceRequest("", service.key, port.protocol, port.number, family=request.family)
                requests.append(served)
    if not requests:
        raise NotFoundError(
            tr(
                "{key} does not serve {port}.",
                key=services[0].key,
                port=f"{request.protocol} {request.port_name or request.dst_port or ''}".rstrip(),
            ),
            tr("Its ports: {ports}.", ports=", ".join(services[0].ports) or "none"),
        )
    return requests


def endpoint_addresses(cluster: Cluster, *, cancel: Cancel | None = None) -> dict[str, set[str]]:
    """Return address of a Service -> the addresses that OVN's load balancers send its connections to."""
    behind: dict[str, set[str]] = {}
    with lock_simulator(cluster, cancel=cancel) as ready:
        for row in ready.southbound.database.table("Load_Balancer").rows():
            for vip, endpoints in row["vips"].items():
                found = {host_of(text) for text in endpoints.split(",") if text}
                behind.setdefault(host_of(vip), set()).update(found)
    return behind


class WatchedTests:
    """The tests of a file with their newest results, for a screen that shows them all the time."""

    def __init__(self, path: str) -> None:
        self._path = Path(path).expanduser()
        self._results: list[ConnectivityResult] = []
        self._seen: tuple[object, ...] = ()
        self._pause_until = 0.0  # time.monotonic()

    @background_work()
    def results(self, cluster: Cluster, *, cancel: Cancel | None = None) -> list[ConnectivityResult]:
        """Return the results. Paths are simulated again only when the file, the flows or the pods have changed.

        On a cluster that changes all the time that takes a quarter of a processor at most. No ARP request is sent.

        Raises BadTests, and ClusterError kinds when the cluster cannot be read.
        """
        tests = read_tests(self._path)
        endpoints = cluster.inventory(cancel=cancel).endpoints
        seen = (tests, endpoints, weakref.ref(load_simulator(cluster, cancel=cancel).value))
        other_tests = not self._seen or tests != self._seen[0]
        if seen != self._seen and (other_tests or time.monotonic() >= self._pause_until):
            started = time.thread_time()
            results = check_connectivity(cluster, tests, cancel=cancel)
            self._pause_until = time.monotonic() + PAUSE * (time.thread_time() - started)
            if cancel is not None and cancel.cancelled:
                return results
            self._results = results
            self._seen = seen
        return self._results


# -- The file of connectivity tests: who must connect to what, and who must not (docs/network-tests.md) --

TABLE = "test"
ENDPOINTS = "endpoints"
KEYS = ("name", "to", "allow", "deny", "skip")
LISTS = KEYS[1:]
_KEY = regex(r"""\s*\[*\s*["']?([\w/-]+)["']?\s*[\]=.]""")
_PACKET = regex(r"(?P<end>.+?)(?P<packet>\s+(?:tcp|udp|sctp|icmp)\b.*)?", re.IGNORECASE)


class BadTests(UsageError):
    """The file of tests does not say what it must."""

    title = N_("Invalid test file")


class ConnectivityTest(Struct, frozen=True):
    """Who must reach ``to`` (``allow``) and who must not (``deny``); results of ``skip`` do not matter.

    With ``endpoints`` the test is another one: that only these pods are behind the Service ``to``.
    All are texts as a person writes them; ``places`` has ``FILE:LINE`` of each key, and of the test itself for "".
    """

    name: str
    to: tuple[str, ...]
    allow: tuple[str, ...] = ()
    deny: tuple[str, ...] = ()
    skip: tuple[str, ...] = ()
    endpoints: tuple[str, ...] = ()
    places: Mapping[str, str] = field(default_factory=dict)


def read_tests(path: Path) -> list[ConnectivityTest]:
    """Return the tests of a file. Raises BadTests with the line, the value and what to write."""
    try:
        text = path.read_text(encoding="utf-8")
    except FileNotFoundError:
        raise BadTests(
            tr("{path} does not exist.", path=path),
            tr("ko-tui check --write {path} makes one from the current state.", path=path),
        ) from None
    except (OSError, UnicodeDecodeError) as error:
        raise BadTests(tr("{path} cannot be read: {error}.", path=path, error=reason_of(error))) from error
    return parse_tests(text, path.name)


def parse_tests(text: str, origin: str) -> list[ConnectivityTest]:
    """Return the tests of a file's text; ``origin`` is its name for messages. Raises BadTests."""
    try:
        content = check_nesting_depth(tomllib.loads(text))
    except (tomllib.TOMLDecodeError, RecursionError) as error:
        raise BadTests(
            tr("{origin}: {error}.", origin=origin, error=reason_of(error)),
            tr("It must be TOML, with texts in quotes."),
        ) from error
    lines = _lines_of(text)

    def place(table: int, key: str = "") -> str:
        return f"{origin}:{lines.get((table, key)) or lines.get((table, ''), 1)}"

    for key in content:
        if key not in (TABLE, ENDPOINTS):
            where = next((found for found in lines if found[1] == key), (0, ""))
            raise BadTests(
                tr("{place}: unknown key {key!r}.", place=place(*where), key=key),
                tr("Begin each test with [[test]]."),
            )
    tables = content.get(TABLE, [])
    services = content.get(ENDPOINTS, {})
    if not isinstance(tables, list) or not all(isinstance(table, dict) for table in tables) or not tables:
        raise BadTests(tr("{origin} has no tests.", origin=origin), tr("Begin each test with [[test]]."))
    tests = [_test(table, partial(place, number)) for number, table in enumerate(tables, 1)]
    number = next((number for number, key in lines if key == ENDPOINTS), 0)
    return [*tests, *_endpoint_tests(services, partial(place, number))]


def _endpoint_tests(services: Any, place: Callable[..., str]) -> Iterator[ConnectivityTest]:
    """Yield a test for each line of the table that says which pods are behind a Service."""
    if not isinstance(services, dict):
        raise BadTests(
            tr("{place}: endpoints must be a table.", place=place(ENDPOINTS)),
            tr('Write [endpoints], and below it "svc/NAMESPACE/NAME" = "NAMESPACE/WORKLOAD".'),
        )
    for service, pods in services.items():
        if not service.startswith("svc/"):
            raise BadTests(
                tr("{place}: {service!r} is not a Service.", place=place(service), service=service),
                tr('Write "svc/NAMESPACE/NAME" = "NAMESPACE/WORKLOAD".'),
            )
        yield ConnectivityTest(
            tr("Endpoints of {service}", service=service),
            (service,),
            endpoints=_texts(pods, service, place(service)),
            places={key: place(service) for key in ("", "to", ENDPOINTS)},
        )


def _lines_of(text: str) -> dict[tuple[int, str], int]:
    """Return the line of each key in each [[test]], and of these headers (key ""); 0 is the part above the first."""
    number = 0
    lines = {(0, ""): 1}
    for line, content in enumerate(text.splitlines(), 1):
        found = _KEY.match(content)
        if content.replace(" ", "").startswith(f"[[{TABLE}]]"):
            number += 1
            lines[number, ""] = line
        elif found is not None:
            lines.setdefault((number, found[1]), line)
    return lines


def _test(table: Mapping[str, Any], place: Callable[..., str]) -> ConnectivityTest:
    for key in table:
        if key not in KEYS:
            raise BadTests(
                tr("{place}: unknown key {key!r}.", place=place(key), key=key),
                tr("The keys are {keys}.", keys=", ".join(KEYS)),
            )
    lists = {key: _texts(table[key], key, place(key)) for key in LISTS if key in table}
    name = table.get("name", ", ".join(lists.get("to", ())))
    if not isinstance(name, str):
        raise BadTests(
            tr("{place}: name must be text in quotes, not {name!r}.", place=place("name"), name=name)
        )
    if "to" not in lists:
        what = tr("{place}: the test {name!r} has no destination.")
        step = tr('Add to = "svc/NAMESPACE/NAME:PORT".')
        raise BadTests(what, step, place=place(), name=name)
    if not (lists.get("allow") or lists.get("deny")):
        what = tr("{place}: the test {name!r} has neither allow nor deny.")
        step = tr('Add allow = "NAMESPACE/*" for who must reach it, or deny for who must not.')
        raise BadTests(what, step, place=place(), name=name)
    for text in lists["to"]:
        try:
            parse_destination(text)
        except UsageError as error:
            what = tr("{place}: to = {text!r}: {problem}", place=place("to"), text=text, problem=error.what)
            raise BadTests(what, error.next_step) from error
    return ConnectivityTest(name, places={key: place(key) for key in ("", *table)}, **lists)


def _texts(value: Any, key: str, place: str) -> tuple[str, ...]:
    texts = [value] if isinstance(value, str) else value
    if not isinstance(texts, list) or not texts or not all(isinstance(t, str) and t.strip() for t in texts):
        raise BadTests(
            tr(
                "{place}: {key} must be text in quotes or a list of them, not {value!r}.",
                place=place,
                key=key,
                value=value,
            )
        )
    return tuple(text.strip() for text in texts)


def parse_destination(text: str) -> tuple[str, TraceRequest]:
    """Return what selects the destination, and its packet: ``prod/api tcp 80``, ``svc/prod/api:http``, ``8.8.8.8``.

    Raises UsageError.
    """
    found = _PACKET.fullmatch(text.strip())
    assert found is not None, "the first part takes any text"
    end = found["end"]
    packet = (found["packet"] or "").lower().split()
    if is_address(end) or end.startswith("["):
        request = parse_words(["source", end, *packet])
        return request.destination, request
    end, colon, port = end.partition(":")
    if not end or (colon and not port):
        raise UsageError(tr("The name or the port is missing."), tr("Write svc/NAMESPACE/NAME:PORT."))
    request = replace(parse_words(["source", f"destination{colon}{port}", *packet]), destination=end)
    return end, check_request(request)


def destination_text(request: TraceRequest) -> str:
    """Return a destination as ``parse_destination`` reads it."""
    port = str(request.dst_port or request.port_name or "")
    family = f"family={request.family}" if request.family else ""
    return " ".join(filter(None, (request.destination, str(request.protocol), port, family)))
