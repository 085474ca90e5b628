"""Name the virtual IPs that the sets of connections leave out: a pod claims one only at run time."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.texts.i18n import abbreviate, tr

_MAX_NAMED = 5


def unchecked_virtual_ips(cluster: Cluster, parent: str = "") -> list[Finding]:
    """Return a finding if the logical port ``parent``, or without one any port, may have a virtual IP."""
    ports = known_bindings(current_model(cluster)).ports.values()
    virtual = (port for port in ports if port.parents and parent in ("", *port.parents))
    addresses = sorted({address for port in virtual for address in port.addresses})
    if not addresses:
        return []
    title = tr(
        "Not checked: connections to the virtual IPs {addresses}. Trace them.",
        addresses=abbreviate(addresses, _MAX_NAMED),
    )
    return [Finding(Severity.UNKNOWN, "virtual_ips", title, facts={"addresses": addresses})]
