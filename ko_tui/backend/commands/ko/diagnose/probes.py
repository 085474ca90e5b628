"""Run ``diagnose`` with temporary targets for the pingers: a NodePort Service, and for a subnet a pod on each node."""

from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct, field

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import PINGER
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import DAEMONSETS, NODES, PODS, SERVICES, Cancel, JsonObject, NotFoundError
from ko_tui.backend.commands.ko.diagnose.checks import DiagnoseScope, diagnose, find_nodes, find_subnet
from ko_tui.backend.commands.ko.diagnose.settings import DEFAULTS, DiagnoseSettings
from ko_tui.backend.commands.rollout import RolloutStuckError, Waiter
from ko_tui.backend.commands.temporary.manifests import RUN_LABEL
from ko_tui.backend.commands.temporary.run import TemporaryObjects, require_write_access
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding, OnFindings, OnText, Report, plain_facts, quiet
from ko_tui.backend.model.severity import Severity
from ko_tui.errors import KoError, UsageError
from ko_tui.ovn.addresses import ip_field
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.files import fill_manifests

READY_SECONDS = 30.0
LIFETIME_SECONDS = 1800.0
MAX_TARGET_NODES = 50  # their addresses must fit into one command line


class Creation(Fault, frozen=True):
    key = "probe.created"
    title = N_("Test objects")


class CreationFailed(Creation, frozen=True):
    evidence: str
    advice: str


class NodePort(Creation, frozen=True):
    severity = Severity.OK
    evidence = N_("port {port} on every node")
    port: int
    tried: int
    nodes: int


class PartlyTestedNodePort(NodePort, frozen=True):
    severity = Severity.INFO
    evidence = N_("port {port} on every node; only {tried} of {nodes} nodes are tested")


class Server(Fault, frozen=True):
    """It is ``about`` the node of a server, or the subnet of all."""

    key = "probe.server"
    title = N_("Test server")
    about: str


class ServersStuck(Server, frozen=True):
    evidence: str


class NoServers(Server, frozen=True):
    evidence = N_("The DaemonSet has no pods.")
    advice = N_("Check why: kubectl get events -n {namespace}")
    namespace: str


class ServerNotReady(NoServers, frozen=True):
    evidence = N_("is not ready")
    not_in_facts = ("namespace",)


class ServerWithoutAddress(ServerNotReady, frozen=True):
    advice = N_("Check that the pods get an address in the subnet. See the events and log of kube-ovn-cni.")


class UntestedServer(Server, frozen=True):
    severity = Severity.SKIPPED
    evidence = N_("not tested: the limit is {most} nodes")
    most: int


class ListeningServer(Server, frozen=True):
    severity = Severity.OK
    evidence = N_("listening on {addresses}")
    addresses: str


class Removal(Fault, frozen=True):
    key = "probe.removed"
    severity = Severity.OK
    title = N_("Test objects")
    evidence = N_("all created objects were removed")


class FailedRemoval(Removal, frozen=True):
    severity = Severity.WARNING
    advice = N_("To remove it, run ko-tui --allow-write cleanup.")
    evidence: str

    def facts(self) -> dict[str, object]:
        return plain_facts({"left": self.evidence})


class ProbePlan(Struct, frozen=True):
    """What will be created. ``argument`` is the node or subnet; the image, account and options are the pinger's."""

    scope: DiagnoseScope
    argument: str
    namespace: str
    image: str
    account: str
    options: tuple[str, ...]
    settings: DiagnoseSettings = DEFAULTS

    @property
    def target(self) -> str:
        """What the user types to confirm."""
        return self.argument or "diagnose"

    @property
    def effect(self) -> str:
        """What the probes change in the cluster, one sentence on each line."""
        lines = [
            tr(
                "Creates a Service of type NodePort in {namespace}, which opens a port on every node.",
                namespace=self.namespace,
            )
        ]
        if self.scope == "subnet":
            lines.append(
                tr(
                    "Creates a DaemonSet there, with a pod in the subnet {argument} on each node ({image}).",
                    argument=self.argument,
                    image=self.image,
                )
            )
        lines.append(tr("Kube-OVN's pingers then test them. Everything is removed at the end."))
        return join("\n", lines)


def plan_probe(
    cluster: Cluster, scope: DiagnoseScope, argument: str = "", settings: DiagnoseSettings = DEFAULTS
) -> ProbePlan:
    """Return what would be created. Raises UsageError if the node, the subnet or the pinger is missing or unusable."""
    if scope == "node":
        find_nodes(cluster, scope, argument)
    if scope == "subnet":
        _require_default_vpc(cluster, argument)
    pod_spec = (_pinger_daemonset(cluster).spec.get("template") or {}).get("spec") or {}
    container = (pod_spec.get("containers") or [{}])[0]
    args = [str(arg) for part in ("command", "args") for arg in container.get(part) or ()]
    return ProbePlan(
        scope,
        argument,
        cluster.namespace,
        image=str(container.get("image") or ""),
        account=str(pod_spec.get("serviceAccountName") or "ovn"),
        options=tuple(filter(lambda arg: arg.startswith("--ds-namespace="), args)),
        settings=settings,
    )


def _require_default_vpc(cluster: Cluster, subnet: str) -> None:
    vpc = find_subnet(cluster, subnet).vpc
    if vpc != controller_flags(cluster).cluster_router:
        raise UsageError(
            tr(
                "{argument} is in the VPC {vpc}, which Kube-OVN's pingers cannot reach.",
                argument=subnet,
                vpc=vpc,
            ),
            tr("Without --allow-write, the subnet is checked without probes."),
        )


def _pinger_daemonset(cluster: Cluster) -> KubeObject:
    try:
        return cluster.source.get(DAEMONSETS, cluster.namespace, PINGER)
    except NotFoundError as error:
        raise UsageError(
            tr(
                "DaemonSet {pinger} not found in {namespace}; it is needed to send probes.",
                pinger=PINGER,
                namespace=cluster.namespace,
            ),
            tr("Without --allow-write, the other checks still run."),
        ) from error


class ProbeTargets(Struct):
    """The checks of the objects that were created so far, and their addresses as ``tcp-IP-PORT``."""

    checks: list[Finding] = field(default_factory=list)
    addresses: list[str] = field(default_factory=list)


def diagnose_with_probes(
    cluster: Cluster,
    plan: ProbePlan,
    *,
    on_checks: OnFindings = quiet,
    on_text: OnText = quiet,
    cancel: Cancel,
) -> Report:
    """Create the objects of a plan that the user has confirmed, run the diagnosis, and remove them."""
    require_write_access(cluster, tr("These probes create objects in the cluster"))
    objects = TemporaryObjects(cluster, "diagnose", seconds=LIFETIME_SECONDS, on_text=on_text)
    try:
        with objects:
            targets = create_targets(cluster, plan, objects, on_text, cancel)
            on_checks(targets.checks)
            addresses = ",".join(targets.addresses)
            report = diagnose(
                cluster,
                plan.scope,
                plan.argument,
                targets=addresses,
                settings=plan.settings,
                on_checks=on_checks,
                cancel=cancel,
            )
    except BaseException:
        if objects.left:
            left = "; ".join(objects.left)
            on_text(tr("left in the cluster: {left}; ko-tui --allow-write cleanup removes it", left=left))
        raise
    removal = [Finding.of(FailedRemoval(item)) for item in objects.left] or [Finding.of(Removal())]
    on_checks(removal)
    return Report(report.title, [*targets.checks, *report.checks, *removal])


def create_targets(
    cluster: Cluster, plan: ProbePlan, objects: TemporaryObjects, on_text: OnText, cancel: Cancel
) -> ProbeTargets:
    """Create the objects of a plan. An error becomes a check, unless the run was cancelled."""
    targets = ProbeTargets()
    try:
        node_ips = [Node(node).internal_ips for node in cluster.source.list(NODES).items]
        service, servers = probe_manifests(objects, plan)
        _add_node_ports(targets, Service(objects.create(SERVICES, service)), node_ips)
        if plan.scope == "subnet":
            daemonset = objects.create(DAEMONSETS, servers)
            targets.checks += _wait_for_servers(cluster, plan, daemonset.name, on_text, cancel)
            pods = cluster.source.list(
                PODS, namespace=plan.namespace, label_selector=f"{RUN_LABEL}={objects.run}"
            )
            _add_servers(targets, plan, [Pod(pod) for pod in pods.items])
    except KoError as error:
        if cancel.cancelled:
            raise
        problem = join(": ", (tr(error.title), error.what))
        targets.checks.append(Finding.of(CreationFailed(problem, error.next_step)))
    return targets


def _add_node_ports(targets: ProbeTargets, service: Service, node_ips: Sequence[Sequence[str]]) -> None:
    """Add the addresses of each node. A NodePort is open only in the IP families of its Service."""
    families = set(map(ip_field, service.cluster_ips)) or {"ip4", "ip6"}
    port = service.ports[0].node_port if service.ports else 0
    tried = node_ips[:MAX_TARGET_NODES]
    targets.addresses += [f"tcp-{ip}-{port}" for ips in tried for ip in ips if ip_field(ip) in families]
    created = NodePort if len(tried) == len(node_ips) else PartlyTestedNodePort
    targets.checks.append(Finding.of(created(port, len(tried), len(node_ips))))


def _wait_for_servers(
    cluster: Cluster, plan: ProbePlan, daemonset: str, on_text: OnText, cancel: Cancel
) -> list[Finding]:
    """Wait for the rollout of the servers. Return a failed check if it gets stuck."""
    try:
        on_text(str(Waiter(cluster, READY_SECONDS, cancel, on_text).rollout(DAEMONSETS, daemonset)))
    except RolloutStuckError as error:
        return [Finding.of(ServersStuck(plan.argument, error.what))]
    return []


def _add_servers(targets: ProbeTargets, plan: ProbePlan, pods: Sequence[Pod]) -> None:
    # A rollout also succeeds if a quota, Pod Security or the node selection allows no pod at all.
    if not pods:
        targets.checks.append(Finding.of(NoServers(plan.argument, plan.namespace)))
    tried = 0
    for pod in pods:
        if not pod.is_ready or not pod.ips:
            unready = ServerNotReady if pod.ips else ServerWithoutAddress
            targets.checks.append(Finding.of(unready(pod.node, plan.namespace)))
            continue
        tried += 1
        if tried > MAX_TARGET_NODES:
            targets.checks.append(Finding.of(UntestedServer(pod.node, MAX_TARGET_NODES)))
            continue
        targets.checks.append(Finding.of(ListeningServer(pod.node, ", ".join(pod.ips))))
        for ip in pod.ips[:2]:
            targets.addresses += [f"tcp-{ip}-{plan.settings.tcp_port}", f"udp-{ip}-{plan.settings.udp_port}"]


def probe_manifests(objects: TemporaryObjects, plan: ProbePlan) -> list[JsonObject]:
    """Return a NodePort Service in front of the pingers, and a DaemonSet of servers in the subnet."""
    ports = (
        f"--tcp-conn-check-port={plan.settings.tcp_port}",
        f"--udp-conn-check-port={plan.settings.udp_port}",
    )
    return fill_manifests(
        Path(__file__).with_name("probes.yaml"),
        service=objects.name("node-port"),
        server=objects.name("server"),
        labels=objects.labels(),
        subnet=plan.argument,
        account=plan.account,
        image=plan.image,
        args=["--enable-verbose-conn-check=true", *ports, *plan.options],
        tcp=plan.settings.tcp_port,
    )
