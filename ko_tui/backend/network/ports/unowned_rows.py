"""Find the logical switch ports that no object needs.

Source: Kube-OVN 1.14 to 1.16, markAndCleanLSP in pkg/controller/gc.go.
"""

from collections.abc import Iterator

from ko_tui.backend.access.cluster.endpoints import NODE_PORT
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.ovn_nat import OvnEip
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.ports import vip_of_port
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.row_subjects import TableRow
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.ports.pod_rows import PODS_OF_PORT, PORTS, SWITCH_OF_PORT
from ko_tui.backend.network.writers.reconciliation import VENDOR_IDS
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import N_, tr

_QUERIER = "mcast-querier."  # followed by the name of its Subnet
_KEPT_FOR = ("VirtualMachine", "StatefulSet")  # a stopped VM and a pod that is recreated keep their port
_NODE_NAMES: Index[bool] = Index("Node", lambda node: ((node.name, True),))


class UnownedPort(Difference, frozen=True):
    key = "drift.port_unowned"
    severity = Severity.INFO
    title = N_("Logical port {name} has no pod or node")
    many = N_("{count} logical ports have no pod or node")
    impact = N_("A pod that gets its address will share it with this port.")
    impact_of_many = N_("A pod that gets one of their addresses will share it with such a port.")
    advice = N_(
        "kube-ovn-controller deletes such ports within two runs of its garbage collection (12 min by "
        "default). If it does not, read its log: kubectl logs -n {namespace} -l app=kube-ovn-controller "
        "--tail=200"
    )


class ReservedPort(UnownedPort, frozen=True):
    impact = N_("The addresses stay reserved by IP objects.")
    impact_of_many = ""


class ManualPort(Difference, frozen=True):
    key = "drift.port_manual"
    severity = Severity.INFO
    title = N_("Logical port {name} was not created by Kube-OVN")
    many = N_("{count} logical ports were not created by Kube-OVN")
    advice = N_(
        "The garbage collection of kube-ovn-controller deletes such ports, unless it runs with --enable-external-vpc."
    )
    is_central = False


@TableRow.check_table(PORTS, "name", "type", owners=())
def check_port(model: Model, _: Subject, row: Row) -> Iterator[Difference]:
    """Yield a regular port if it belongs to no pod, node, VM, Vip, EIP or subnet."""
    name = row["name"]
    if row["type"] or model.lookup(PODS_OF_PORT, name):
        return
    port = model.row(PORTS, row["_uuid"], ("name", "addresses", "external_ids")) or {}
    ids = port["external_ids"]
    is_of_kube_ovn = "pod" in ids or VENDOR_IDS.items() <= ids.items()
    if _has_other_owner(model, name, ids.get("pod", "")):
        return
    reservation = model.object(IP, name)
    if reservation is not None and reservation.spec.pod_type in _KEPT_FOR:
        return
    switch = ", ".join(model.lookup(SWITCH_OF_PORT, row["_uuid"]))
    if is_of_kube_ovn:
        yield _difference(ReservedPort if reservation else UnownedPort, port, switch)
    elif model.object(Subnet, switch):  # other switches may belong to another system
        yield _difference(ManualPort, port, switch)


def _has_other_owner(model: Model, name: str, pod: str) -> bool:
    """Return whether an object needs a port that no pod has in its annotations. ``pod`` is from its external IDs."""
    if name.startswith(NODE_PORT) and model.lookup(_NODE_NAMES, name.removeprefix(NODE_PORT)):
        return True
    if pod and model.object(Pod, pod):  # the port is written before the annotations
        return True
    if vip_of_port(model, name):
        return True
    owners = (
        (OvnEip, name),
        (Subnet, name.removeprefix(_QUERIER) if name.startswith(_QUERIER) else ""),
    )
    return any(key and model.object(kind, key) for kind, key in owners)


def _difference(problem: type[Difference], port: Row, switch: str) -> Difference:
    addresses = ", ".join(port["addresses"]) or tr("no address")
    return problem(
        subject=TableRow.of(PORTS, port["_uuid"]),
        type="unowned",
        belongs_to=ObjectRef(PORTS, port["name"], port["_uuid"]),
        table=PORTS,
        row=port["name"],
        uuid=port["_uuid"],
        seen=tr("{addresses} on switch {switch}", addresses=addresses, switch=switch),
    )
