"""Write OvnFip, OvnSnatRule and OvnDnatRule. Source: Kube-OVN 1.14 to 1.16, pkg/controller/ovn_*.go."""

from ko_tui.backend.access.kinds.base import NatRuleFields
from ko_tui.backend.access.kinds.ovn_nat import OvnNatRule
from ko_tui.backend.network.writers.load_balancers import BALANCER, flush_options
from ko_tui.backend.network.writers.northbound_draft import link
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.backend.network.writers.topology_rows import (
    of_family,
)
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import with_port


def put_recorded_rule(work: Reconciliation, rule: OvnNatRule, router: Row) -> None:
    """Write a rule with the addresses and ports in its status. The controller ignores later changes of its spec."""
    if not rule.addresses:
        return
    status = rule.status
    ports = NatRuleFields(
        status.protocol or rule.spec.protocol,
        status.external_port or rule.spec.external_port,
        status.internal_port or rule.spec.internal_port,
    )
    for internal in status.internal:
        external = of_family(rule.addresses, internal)
        if rule.kind == "OvnFip" and len(status.internal) == 1:
            external = external or rule.addresses[0]
        if external and rule.kind == "OvnDnatRule":
            _put_dnat(work, router, rule.name, ports, external, internal)
        elif external:
            _put_nat(work, router, rule, external, internal)


def _put_dnat(
    work: Reconciliation, router: Row, name: str, ports: NatRuleFields, external: str, internal: str
) -> None:
    ids = work.vendor_ids_since_1_15
    balancer = work.draft.ensure(BALANCER, name, protocol=ports.protocol, external_ids=ids)
    balancer["options"] |= flush_options(work, ports.protocol)
    balancer["vips"][with_port(external, ports.external_port)] = with_port(internal, ports.internal_port)
    link(router, "load_balancer", balancer)


def _put_nat(work: Reconciliation, router: Row, rule: OvnNatRule, external: str, internal: str) -> None:
    if _nat_rows(work, router, rule.kind, external, internal):
        return
    row = work.draft.add_child(router, "nat", "NAT", type="snat", external_ip=external, logical_ip=internal)
    if rule.kind == "OvnFip":
        option = "stateless" if work.release >= (1, 16) else "staleless"  # OVN ignores the misspelled option
        row.update(
            type="dnat_and_snat",
            logical_port=rule.spec.ip_name or None,
            options={option: str(rule.spec.type == "distributed").lower()},
        )


def _nat_rows(work: Reconciliation, router: Row, kind: str, external: str, internal: str) -> list[Row]:
    """Return the rows that the controller takes for a rule's: SNAT by its internal side, and a FIP by its external.

    Since 1.17, both sides identify an SNAT row.
    """
    rows = work.draft.children(router, "nat", "NAT")
    if work.release >= (1, 17):
        rows = [row for row in rows if row["external_ip"] == external]
    if kind == "OvnSnatRule":
        return [row for row in rows if (row["type"], row["logical_ip"]) == ("snat", internal)]
    return [row for row in rows if (row["type"], row["external_ip"]) == ("dnat_and_snat", external)]
