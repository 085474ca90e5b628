"""What a RouterLBRule needs and writes besides its Service. Source: Kube-OVN 1.17, pkg/controller/router_lb_rule.go."""

from collections.abc import Iterable, Iterator

from ko_tui.backend.access.kinds.ovn_nat import OvnDnatRule, OvnEip
from ko_tui.backend.access.kinds.services import RouterLBRule
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.writers.load_balancers import vpc_balancers
from ko_tui.backend.network.writers.northbound_draft import link
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import tr


def why_rejected(model: Model, rule: RouterLBRule) -> str:
    """Return why the controller does not apply a rule whose OvnEip exists, or "". Raises UnreadError."""
    eip = model.object(OvnEip, rule.spec.ovn_eip)
    if eip is None:
        return ""
    if eip.spec.type == "lsp" or not eip.subnet:
        return tr("OvnEip {name} needs an externalSubnet and a type other than lsp", name=eip.name)
    port = model.object(OvnEip, f"{rule.vpc}-{eip.subnet}")
    if not (port and port.spec.type == "lrp" and port.is_ready):
        return tr(
            "Vpc {vpc} is not connected to the external Subnet {subnet}", vpc=rule.vpc, subnet=eip.subnet
        )
    for number, owner in _ports_of_others(model, rule):
        if number in _ports(rule):
            return tr(
                "{owner} also uses port {port} of OvnEip {name}", owner=owner, port=number, name=eip.name
            )
    return ""


def _ports(rule: RouterLBRule) -> list[str]:
    return [str(port.get("port")) for port in rule.spec.ports]


def _ports_of_others(model: Model, rule: RouterLBRule) -> Iterator[tuple[str, str]]:
    """Yield each port of a rule's OvnEip with the other rule that has it. The controller ignores the protocol."""
    for other in model.objects(RouterLBRule):
        if other.name != rule.name and other.spec.ovn_eip == rule.spec.ovn_eip:
            yield from ((port, f"{other.kind} {other.name}") for port in _ports(other))
    for dnat in model.objects(OvnDnatRule):
        if dnat.eip == rule.spec.ovn_eip:
            yield str(dnat.spec.external_port), f"{dnat.kind} {dnat.name}"


def put_router_balancers(work: Reconciliation, router: Row, rules: Iterable[RouterLBRule]) -> None:
    """Attach all load balancers of a Vpc to its router if one of the rules is in it."""
    if any(rule.vpc == router["name"] for rule in rules):
        for balancer in vpc_balancers(work, router["name"]):
            link(router, "load_balancer", balancer)
