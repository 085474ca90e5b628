"""A table nat in the shape of kube-proxy's: 17 rules for a Service with five endpoints."""

from collections.abc import Iterable, Iterator, Sequence

from tests.support.lab.big import nodes
from tests.support.lab.big.shape import POD_PORT, SERVICE_PORT, App, Shape, digest
from tests.support.lab.cluster import Lab
from tests.support.lab.places import run
from tests.support.lab.topology import NODES, Node

MAX_NODES = 10  # that get the rules; all 400 nodes of 20,000 pods would have 27 million
_COMMON_RULES = (
    "-N KUBE-SERVICES",
    "-N KUBE-MARK-MASQ",
    "-A PREROUTING -j KUBE-SERVICES",
    "-A OUTPUT -j KUBE-SERVICES",
    "-A KUBE-MARK-MASQ -j MARK --or-mark 0x4000",
)


def load_proxy_rules(lab: Lab, more_nodes: Iterable[Node], services: Shape) -> None:
    """Replace the table nat of the first nodes of a cluster by the rules for the Services of ``services``."""
    apps = (app for namespace in services.namespaces for app in namespace.apps)
    rules = [rule for app in apps for rule in _app_rules(app)]
    table = "\n".join(["*nat", *_COMMON_RULES, *rules, "COMMIT", ""])
    prefixes = [lab.node_place(node.name).prefix() for node in NODES]
    prefixes += [nodes.exec_prefix(lab, node.name) for node in more_nodes]
    for prefix in prefixes[:MAX_NODES]:
        run(*prefix, "iptables-nft-restore", stdin=table)


def _app_rules(app: App) -> Iterator[str]:
    return service_rules(f"{app.namespace}/{app.name}", app.cluster_ip, [pod.ip for pod in app.pods])


def service_rules(name: str, cluster_ip: str, addresses: Sequence[str]) -> Iterator[str]:
    """Yield the lines for iptables-restore that add a Service."""
    chain = f"KUBE-SVC-{digest(cluster_ip)[:16].upper()}"
    comment = f'-m comment --comment "{name}:http cluster IP"'
    match = f"-d {cluster_ip}/32 -p tcp {comment} -m tcp --dport {SERVICE_PORT}"
    yield f"-N {chain}"
    yield f"-A KUBE-SERVICES {match} -j {chain}"
    yield f"-A {chain} ! -s 10.16.0.0/16 {match} -j KUBE-MARK-MASQ"
    for index, address in enumerate(addresses):
        endpoint = f"KUBE-SEP-{digest(name + address)[:16].upper()}"
        remaining = len(addresses) - index
        share = f"-m statistic --mode random --probability {1 / remaining:.10f}" if remaining > 1 else ""
        yield f"-N {endpoint}"
        yield f"-A {chain} {share} -j {endpoint}"
        yield f"-A {endpoint} -s {address}/32 -j KUBE-MARK-MASQ"
        yield f"-A {endpoint} -p tcp -m tcp -j DNAT --to-destination {address}:{POD_PORT}"
