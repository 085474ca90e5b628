"""Run connectivity tests: simulate every path of a test, and compare it with what the test expects."""

from __future__ import annotations

import math
import shlex
import time
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import raise_if_cancelled
from ko_tui.backend.access.source import Cancel, NotFoundError
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.names.lookup import find_destination, service_ports
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.model.packet_findings import SKIPS_POLICY
from ko_tui.backend.model.simulator import load_simulator
from ko_tui.backend.model.state.services import host_of
from ko_tui.backend.network.services.endpoints import ready_endpoints
from ko_tui.backend.network.services.proxy import service_proxy
from ko_tui.backend.paths.diagnosis.cause import allowing_rule
from ko_tui.backend.paths.reach.connectivity_file import (
    ConnectivityTest,
    InvalidTestsError,
    format_destination,
    parse_all_ports,
    parse_destination,
    read_tests,
)
from ko_tui.backend.paths.reach.reachability import OnProgress, Reachability, ignore_progress
from ko_tui.backend.paths.reach.result import Reach
from ko_tui.backend.paths.reach.selection import EndpointSelector, SelectedEndpoints, Specificity
from ko_tui.backend.paths.trace.local import simulate_verdict
from ko_tui.backend.paths.trace.plan import plan_between
from ko_tui.backend.paths.trace.request import TraceRequest, check_request
from ko_tui.backend.paths.trace.simulator_cache import lock_simulator
from ko_tui.errors import KoError
from ko_tui.i18n import join, tr
from ko_tui.ovn.packet import is_address

_PAUSE_FACTOR = 3  # after a check, wait this many times its CPU time before changed flows start the next
_MAX_EXPLAINED = 50  # for each destination, the wrongly allowed sources whose rule is looked up


class CheckedPath(Struct, frozen=True):
    """A path that is unknown or not as expected. ``request`` traces it, and ``allowed`` is the expectation.

    ``all_ports`` is the destination of a test of all ports, where a path is all that one source sends.
    """

    not_in_json = ("request", "allowed", "reach", "all_ports")
    also_in_json = ("source", "destination", "expected", "reached", "missed", "trace")

    request: TraceRequest
    allowed: bool
    reach: Reach
    why: str = ""
    all_ports: str = ""

    @property
    def trace(self) -> str:
        """The command that traces one packet of the path."""
        return shlex.join(
            ["ko-tui", "trace", *(word for word in shlex.split(self.request.line()) if word != "->")]
        )

    @property
    def source(self) -> str:
        return self.reach.source.key

    @property
    def destination(self) -> str:
        """The destination with protocol and port: ``svc/prod/api tcp 80``."""
        return self.all_ports or format_destination(self.request)

    @property
    def expected(self) -> str:
        return "allow" if self.allowed else "deny"

    @property
    def reached(self) -> bool | None:
        return self.reach.reached

    @property
    def missed(self) -> Sequence[str]:
        return self.reach.missed


class ConnectivityResult(Struct, frozen=True):
    """The result of a test. ``error`` is set if it could not be checked.

    ``wrong_endpoints`` describes what is behind a Service in place of its own pods. ``left`` is the number of allowed
    paths that leave OVN, and were checked only that far. ``unqueried_nodes`` is the number of nodes that the whole
    run has left out.
    """

    not_in_json = ("test", "error", "left", "has_all_ports", "unqueried_nodes")
    also_in_json = ("name", "place", "passed", "problem")

    test: ConnectivityTest
    paths: int = 0
    broken: tuple[CheckedPath, ...] = ()
    unknown: tuple[CheckedPath, ...] = ()
    wrong_endpoints: str = ""
    error: KoError | None = None
    left: int = 0
    unqueried_nodes: int = 0
    has_all_ports: bool = False

    @property
    def name(self) -> str:
        return self.test.name

    @property
    def place(self) -> str:
        """The ``FILE:LINE`` of the test."""
        return self.test.places.get("", "")

    @property
    def problem(self) -> str:
        """Why the test could not be checked, and what to do; otherwise ""."""
        return join(" ", filter(None, (self.error.what, self.error.next_step))) if self.error else ""

    @property
    def failed(self) -> int:
        """The number of paths that are unknown or not as expected. The endpoints of a Service count as one."""
        return len(self.broken) + len(self.unknown) + bool(self.wrong_endpoints)

    @property
    def passed(self) -> bool | None:
        """Whether all paths are as expected; None if that is unknown."""
        if self.broken or self.wrong_endpoints:
            return False
        return None if self.unknown or self.error else True


def check_connectivity(
    cluster: Cluster,
    tests: Sequence[ConnectivityTest],
    *,
    cancel: Cancel | None = None,
    on_progress: OnProgress = ignore_progress,
    nodes: NodeLimit | None = None,
) -> list[ConnectivityResult]:
    """Return a result for each test. No packet is sent. After ``cancel``, the remaining paths are unknown.

    A test that names a missing object gets an ``error``. Raises ClusterError kinds if the cluster cannot be read.
    """
    nodes = nodes or NodeLimit(cluster)
    checker = _Checker(cluster, cancel or Cancel(), nodes)
    results = []
    for done, test in enumerate(tests):
        on_progress(done, len(tests))
        try:
            results.append(checker.check_endpoints(test) if test.endpoints else checker.check_paths(test))
        except KoError as error:
            results.append(ConnectivityResult(test, error=error))
    unqueried = len(nodes.left_out)
    return [replace(result, unqueried_nodes=unqueried) for result in results]


class _Expectation(NamedTuple):
    """A source, and the entry ``key = text`` of a test that selects it."""

    source: Endpoint
    key: str
    text: str
    specificity: Specificity


class _Checker:
    """Checks tests one after another. A path that several tests share is traced once."""

    def __init__(self, cluster: Cluster, cancel: Cancel, nodes: NodeLimit) -> None:
        self._cluster = cluster
        self._cancel = cancel
        self._selector = EndpointSelector(cluster, cancel=cancel)
        self._reachability = Reachability(cluster, cancel=cancel, nodes=nodes)
        self._endpoints = {endpoint.key: endpoint for endpoint in self._selector.endpoints}
        self._traced: dict[str, dict[str, Reach]] = {}  # by destination, then by source

    def check_paths(self, test: ConnectivityTest) -> ConnectivityResult:
        """Compare the paths of a test with its expectations, and explain those that differ. Raises KoError kinds."""
        expectations = _expectations(self._selector.select, test)
        count = 0
        left = 0
        wrong: list[CheckedPath] = []
        for request in _requests(self._selector, test):
            results = self._trace(
                request, [entry for entry in expectations if entry.source.key != request.destination]
            )
            count += len(results)
            left += sum(allowed and reach.key == "leaves" for reach, allowed in results)
            wrong += self._wrong_paths(request, results)
        isolation = [self._check_isolation(test, text) for text in test.to if parse_all_ports(text)[0]]
        for result in isolation:
            count += result.paths
            left += result.left
            wrong += (*result.broken, *result.unknown)
        if not count:
            raise InvalidTestsError(
                tr(
                    "{place}: the test {name!r} has no path to check.",
                    place=test.places.get("", ""),
                    name=str(test.name),
                ),
                tr("Specify a source that is neither skipped nor the destination itself."),
            )
        unknown, broken = _partition_unknown(wrong)
        return ConnectivityResult(test, count, broken, unknown, left=left, has_all_ports=bool(isolation))

    def _check_isolation(self, test: ConnectivityTest, text: str) -> ConnectivityResult:
        from ko_tui.backend.paths.reach.isolation import check_isolation  # loads the engine

        raise_if_cancelled(self._cancel)
        roster = self._reachability.roster
        name, family = parse_all_ports(text)
        with _errors_at(test, "to", text):
            receivers = sum(map(roster.bit, self._selector.select_nics(name).endpoints))
        receivers &= roster.with_family.get(family, roster.all)
        if not receivers:
            return ConnectivityResult(test)
        sources = sum(roster.bit(entry.source) for entry in _expectations(self._selector.select_nics, test))
        if receivers.bit_count() == 1:
            sources &= ~receivers
        isolation = check_isolation(self._cluster, roster, sources, receivers, family)
        paths = [CheckedPath(request, False, reach, reach.why, text) for reach, request in isolation.leaks]
        unknown, broken = _partition_unknown(paths)
        return ConnectivityResult(test, sources.bit_count(), broken, unknown, left=isolation.left)

    def _trace(self, request: TraceRequest, expectations: Sequence[_Expectation]) -> list[tuple[Reach, bool]]:
        """Return the result of each source, and whether it must connect."""
        traced = self._traced.setdefault(format_destination(request), {})
        sources = [expectation.source for expectation in expectations]
        if request.destination.startswith("svc/"):
            why = tr("Traffic from a node to a Service address is not handled by OVN.")
            traced |= {
                source.key: Reach.undecided(source, "", why) for source in sources if source.kind == "node"
            }
        else:
            self._reachability.nodes.require(source.node for source in sources if source.kind == "node")
        why = self._trace_into(traced, request, {source.key for source in sources} - traced.keys())
        results = []
        for expectation in expectations:
            reach = traced.get(expectation.source.key) or Reach.undecided(expectation.source, "", why)
            allowed = expectation.key == "allow"
            # A path that OVN must block and does not is broken, whatever the state of the nodes.
            results.append((self._reachability.confirm(request, reach) if allowed else reach, allowed))
        return results

    def _trace_into(self, traced: dict[str, Reach], request: TraceRequest, sources: set[str]) -> str:
        """Trace from the sources with these keys. Return the reason for any of them that gets no result."""
        if sources and not self._cancel.cancelled:
            try:
                results = self._reachability.to(request, is_source=lambda endpoint: endpoint.key in sources)
            except KoError as error:
                return error.what
            traced |= {reach.source.key: reach for reach in results}
        return tr("Not traced.")

    def _wrong_paths(
        self, request: TraceRequest, results: Sequence[tuple[Reach, bool]]
    ) -> Iterator[CheckedPath]:
        explained = 0
        for reach, allowed in results:
            if _is_as_expected(reach, allowed, request.protocol):
                continue
            backend = reach.missed[0] if reach.missed and allowed else ""
            path_request = replace(request, source=reach.source.key, backend=backend)
            why = reach.why
            if (
                not allowed
                and reach.reached is not None
                and not (reach.finding and SKIPS_POLICY in reach.finding.facts)
            ):
                explained += 1
                why = self._allowing_rule(path_request, reach.source) if explained <= _MAX_EXPLAINED else ""
            yield CheckedPath(path_request, allowed, reach, why)

    def _allowing_rule(self, request: TraceRequest, source: Endpoint) -> str:
        """Return which rule allows a path that should be blocked."""
        cluster = self._cluster
        try:
            destination = self._endpoints.get(request.destination) or find_destination(
                cluster, request.destination, ""
            )
            plan = plan_between(cluster, check_request(request), source, destination)
            return allowing_rule(cluster, simulate_verdict(cluster, plan).traced)
        except KoError:
            return ""  # only the explanation is missing: the path is still reported as broken

    def check_endpoints(self, test: ConnectivityTest) -> ConnectivityResult:
        """Compare the pods behind a Service with those that the test names. Raises KoError kinds."""
        with _errors_at(test, "to", test.to[0]):
            (service,) = self._selector.services(test.to[0].partition("/")[2])
        expected: set[str] = set()
        for text in test.endpoints:
            with _errors_at(test, "endpoints", text):
                expected.update(ip for pod in self._selector.select(text).endpoints for ip in pod.ips)
        if service_proxy(self._cluster):
            ready = (ready_endpoints(self._cluster, service, port.name) for port in service_ports(service))
            backends = {host_of(endpoint.address) for endpoints in ready for endpoint in endpoints}
        else:
            backends = {backend for ip in service.ips for backend in self._backends.get(ip, ())}
        return ConnectivityResult(test, paths=1, wrong_endpoints=self._describe_backends(backends, expected))

    def _describe_backends(self, backends: set[str], expected: set[str]) -> str:
        """Return what is wrong with the backend addresses of a Service, or ""."""
        if not backends:
            return tr("It has no endpoint.")
        if backends <= expected:
            return ""
        pods = self._selector.pods_at(backends)
        names = sorted({pods[ip].short_key if ip in pods else ip for ip in backends - expected})
        return tr("It also sends to {names}. Check its selector.", names=names)

    @cached_property
    def _backends(self) -> Mapping[str, set[str]]:
        return backend_addresses(self._cluster, cancel=self._cancel)


def _is_as_expected(reach: Reach, allowed: bool, protocol: str) -> bool:
    if allowed:
        return bool(reach.reached) or reach.key == "leaves"
    return reach.reached is False and not reach.leaks(protocol)


def _partition_unknown(
    paths: Sequence[CheckedPath],
) -> tuple[tuple[CheckedPath, ...], tuple[CheckedPath, ...]]:
    """Return the paths whose result is unknown, and the others."""
    unknown = tuple(path for path in paths if path.reached is None)
    return unknown, tuple(path for path in paths if path.reached is not None)


@contextmanager
def _errors_at(test: ConnectivityTest, key: str, text: str) -> Iterator[None]:
    """Add the line, key and value of a test's entry to any KoError."""
    try:
        yield
    except KoError as error:
        place = test.places.get(key, "")
        what = tr("{place}: {key} = {text!r}: {problem}", place=place, key=key, text=text, problem=error.what)
        raise type(error)(what, error.next_step) from error


def _expectations(select: Callable[[str], SelectedEndpoints], test: ConnectivityTest) -> list[_Expectation]:
    """Return the sources that are allowed or denied. The most specific entry that selects a source decides."""
    deciding: dict[str, _Expectation] = {}
    for new in _selected_sources(select, test):
        old = deciding.get(new.source.key)
        if old is None or old.specificity < new.specificity:
            deciding[new.source.key] = new
        elif old.specificity == new.specificity and old.key != new.key:
            raise InvalidTestsError(
                tr(
                    "{place}: {source} is in {key} ({text}) and in {other_key} ({other_text}).",
                    place=test.places.get(new.key, ""),
                    source=new.source.short_key,
                    key=old.key,
                    text=old.text,
                    other_key=new.key,
                    other_text=new.text,
                ),
                tr("List it only once, or make one of the entries more specific."),
            )
    return [expectation for expectation in deciding.values() if expectation.key != "skip"]


def _selected_sources(
    select: Callable[[str], SelectedEndpoints], test: ConnectivityTest
) -> Iterator[_Expectation]:
    for key, texts in (("allow", test.allow), ("deny", test.deny), ("skip", test.skip)):
        for text in texts:
            with _errors_at(test, key, text):
                selected = select(text)
            for source in selected.endpoints:
                yield _Expectation(source, key, text, selected.specificity)


def _requests(selector: EndpointSelector, test: ConnectivityTest) -> list[TraceRequest]:
    """Return a request for each destination of a test. Raises UsageError and NotFoundError."""
    requests = []
    for text in test.to:
        if parse_all_ports(text)[0]:
            continue
        with _errors_at(test, "to", text):
            name, request = parse_destination(text)
            if is_address(name):
                requests.append(request)
            elif name.startswith(("svc/", "service/")):
                requests += _service_requests(selector.services(name.partition("/")[2]), request)
            else:
                requests += [replace(request, destination=pod.key) for pod in selector.select(name).endpoints]
    return requests


def _service_requests(services: Sequence[Endpoint], request: TraceRequest) -> list[TraceRequest]:
    """Return a request for the requested port of each Service, or for every port if none is given.

    Raises NotFoundError if no Service has the port, because the nodes would still accept such packets.
    """
    requests = [served for service in services for served in _requests_for_ports(service, request)]
    if not requests:
        port = f"{request.protocol} {request.port_name or request.dst_port or ''}".rstrip()
        raise NotFoundError(
            tr("{key} does not serve {port}.", key=services[0].key, port=port),
            tr("Its ports: {ports}.", ports=services[0].ports or tr("none")),
        )
    return requests


def _requests_for_ports(service: Endpoint, request: TraceRequest) -> Iterator[TraceRequest]:
    for port in service_ports(service):
        if request.port_name:
            is_requested = port.name == request.port_name
        else:
            is_requested = request.any_protocol or request.protocol is port.protocol
        if is_requested and request.dst_port in (0, port.number):
            yield TraceRequest("", service.key, port.protocol, port.number, family=request.family)


def backend_addresses(cluster: Cluster, *, cancel: Cancel | None = None) -> dict[str, set[str]]:
    """Return, for each address of a Service, the addresses that OVN's load balancers send its connections to."""
    addresses: dict[str, set[str]] = {}
    with lock_simulator(cluster, cancel=cancel) as simulator:
        for row in simulator.southbound.database.table("Load_Balancer").rows():
            for vip, backends in row["vips"].items():
                hosts = {host_of(backend) for backend in backends.split(",") if backend}
                addresses.setdefault(host_of(vip), set()).update(hosts)
    return addresses


class WatchedTests:
    """The tests of a file and their latest results, for a screen that shows them continuously."""

    def __init__(self, path: str) -> None:
        self._path = Path(path).expanduser()
        self._results: list[ConnectivityResult] = []
        self._checked_tests: list[ConnectivityTest] = []
        self._checked_network: object = None
        self._pause_until = 0.0  # in time.monotonic()

    @background_work()
    def results(self, cluster: Cluster, *, cancel: Cancel | None = None) -> list[ConnectivityResult]:
        """Return the results. Paths are simulated again only if the file, flows, pods or doubts have changed.

        On a cluster that changes constantly, this uses at most a quarter of a CPU. No ARP request is sent. Raises
        InvalidTestsError, and ClusterError kinds if the cluster cannot be read.
        """
        tests = read_tests(self._path)
        endpoints = cluster.inventory(cancel=cancel).endpoints
        network = (endpoints, weakref.ref(load_simulator(cluster, cancel=cancel).value), doubts(cluster))
        is_due = network != self._checked_network and time.monotonic() >= self._pause_until
        if tests == self._checked_tests and not is_due:
            return self._results
        started = time.thread_time()
        results = check_connectivity(cluster, tests, cancel=cancel)
        self._pause_until = time.monotonic() + _PAUSE_FACTOR * (time.thread_time() - started)
        if cancel is None or not cancel.cancelled:
            self._results = results
            self._checked_tests = tests
            self._checked_network = network
        return results


def watched_results(cluster: Cluster, path: str, *, cancel: Cancel | None = None) -> list[ConnectivityResult]:
    """Return :meth:`WatchedTests.results` for a file. All screens of a cluster share them."""
    watched = cluster.cache.get(("network tests", path), lambda: WatchedTests(path), max_age=math.inf).value
    return watched.results(cluster, cancel=cancel)
