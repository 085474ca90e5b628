"""The endpoints of a Service that OVN's health check keeps out of its load balancer (ovn-sb(5), Service_Monitor)."""

from collections.abc import Iterator, Sequence
from math import inf

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, service_endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.source import PODS, SERVICES, NotFoundError
from ko_tui.backend.model.fact import derived, fact
from ko_tui.backend.model.facts.clock import seconds_since
from ko_tui.backend.model.facts.northd import northd_release
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Capability, Cost, Problem
from ko_tui.backend.model.rows import northbound_rows, read_rows
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.services.backends import backends_in
from ko_tui.backend.network.services.endpoints import backend_pods, current_endpoints, service_slices
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.packet import host_of, with_port
from ko_tui.texts.i18n import N_

_FIRST_TO_START_OFFLINE = (26, 9)  # in 26.03.1, a new endpoint gets traffic until it fails
_COLUMNS = ("ip", "port", "protocol", "status", "options", "logical_port", "src_ip", "src_mac")
_DEFAULTS = {"interval": 5, "timeout": 3, "success_count": 1}


class Offline(Problem, frozen=True):
    key = "service.offline"
    requires = Capability.READY
    packet_effect = Effect.STOPS
    title = N_("OVN's health check has removed endpoints of svc/{name}: {addresses}")
    many = N_("OVN's health checks have removed endpoints of {count} Services")
    brief = N_("health check fails")
    advice = N_(
        "Check that these pods accept connections from the health check (src_ip): ko-tui sbctl find "
        "Service_Monitor status=offline"
    )
    addresses: tuple[str, ...]


class MetricsOffline(Offline, frozen=True):
    """Only ports with "metrics" in their name fail, so the Service's own traffic passes."""

    severity = Severity.INFO
    title = N_("OVN's health check has removed the metrics port of svc/{name}: {addresses}")
    many = N_("OVN's health checks have removed the metrics ports of {count} Services")
    brief = ""


class NotYetOnline(Offline, frozen=True):
    severity = Severity.INFO
    title = N_(
        "Endpoints of svc/{name} get no traffic until they pass OVN's first health checks: {addresses}"
    )
    many = N_("Endpoints of {count} Services wait for OVN's first health checks")
    brief = ""
    advice = N_("That is normal for a new endpoint. Try again in {seconds} s.")
    seconds: int


class HealthChecks(ObjectSubject, frozen=True):
    """A Service or Subnet, for the health checks of OVN's load balancers."""

    cost = Cost.PATH


@HealthChecks.check_kinds(Service)
def check_monitors(model: Model, subject: ObjectSubject, service: Service) -> Iterator[Problem]:
    """Check that no endpoint is offline. Only Services with a health check of their own follow the monitors."""
    if not _is_any_offline(model):
        return
    endpoint = service_endpoint(service.raw)
    checks = northbound_rows(model, "Load_Balancer_Health_Check", "vip")
    if any(host_of(row["vip"]) in endpoint.ips for row in checks):
        yield from _offline_endpoints(model, subject, endpoint)


@fact("Service_Monitor")
def service_monitors(model: Model) -> Sequence[Row]:
    """Return the health checks of all backends, by address."""
    rows = read_rows(model, "sb", "Service_Monitor", _COLUMNS)
    return sorted(rows, key=lambda monitor: str(monitor["ip"]))


@derived
def _is_any_offline(model: Model) -> bool:
    return any("offline" in many(row["status"]) for row in service_monitors(model))


@fact("EndpointSlice")  # since the result changes with time
def _offline_endpoints(model: Model, subject: ObjectSubject, service: Endpoint) -> Sequence[Problem]:
    cluster = model.cluster
    current = current_endpoints(cluster, service.namespace, service.name)
    monitors = [
        row
        for row in service_monitors(model)
        if "offline" in many(row["status"])
        and (str(row["ip"]), str(row["port"])) in current
        and not _is_of_other_port(model, service, row)
    ]
    if not monitors:
        return ()
    addresses = tuple(sorted({with_port(str(row["ip"]), row["port"]) for row in monitors}))
    if northd_release(cluster) >= _FIRST_TO_START_OFFLINE:
        wait = max(seconds_to_pass(row) - _age(cluster, service, str(row["ip"])) for row in monitors)
        if wait >= 1:
            return [NotYetOnline(subject, addresses, round(wait))]
    backends = backends_in(service_slices(cluster, service.namespace, service.name))
    metrics = {port for backend in backends for name, port in backend.ports.items() if "metrics" in name}
    variant = MetricsOffline if all(row["port"] in metrics for row in monitors) else Offline
    return [variant(subject, addresses)]


def _is_of_other_port(model: Model, service: Endpoint, monitor: Row) -> bool:
    """Return whether a monitor is for another port with the address of an endpoint, as in another VPC."""
    ports = {
        mapping.partition(":")[0]
        for row in northbound_rows(model, "Load_Balancer", "vips", "ip_port_mappings")
        if (mapping := (row["ip_port_mappings"] or {}).get(monitor["ip"]))
        and any(host_of(vip) in service.ips for vip in row["vips"] or ())
    }
    return bool(ports) and monitor["logical_port"] not in ports


def seconds_to_pass(monitor: Row) -> int:
    """Return how long a healthy new endpoint is offline at most. A UDP check succeeds only by its timeout."""
    options = {name: str((monitor["options"] or {}).get(name, "")) for name in _DEFAULTS}
    values = _DEFAULTS | {name: int(text) for name, text in options.items() if text.isdecimal()}
    timeout = values["timeout"] if "udp" in many(monitor["protocol"]) else 0
    return values["success_count"] * (values["interval"] + timeout)


def _age(cluster: Cluster, service: Endpoint, address: str) -> float:
    """Return the seconds since an address became an endpoint: since its pod became ready, or its Service was made."""
    times = [cluster.source.get(SERVICES, service.namespace, service.name).metadata.creation_timestamp]
    namespace, _, name = backend_pods(cluster, service).get(address, "").partition("/")
    try:
        ready = Pod(cluster.source.get(PODS, namespace, name)).condition("Ready") if name else None
    except NotFoundError:
        ready = None
    times.append(ready.since if ready else "")
    return min((seconds_since(cluster, time) for time in times if time), default=inf)
