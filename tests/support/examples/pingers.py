"""Failures of the pinger on the node of default/web-1, and that node without kube-proxy."""

from functools import partial

from ko_tui.backend.access.cluster.pods import PINGER
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.network.control_plane.kube_proxy import NoKubeProxy
from ko_tui.backend.network.nodes import pinger
from ko_tui.util.escaping import utc_time
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import NODE
from tests.support.pinger_log import API_FAILS, API_OK, DNS_FAILS, log_line, ping
from tests.support.problem_examples import ESTABLISHED, Example

OTHERS = ("kube-ovn-worker", "kube-ovn-control-plane")
_TO_POD = "default/server default/web-1 tcp 8080"


def pod_on(cluster: ChangedCluster, node: str, app: str = PINGER) -> Pod:
    return next(pod for pod in map(Pod, cluster.session.app_pods(app)) if pod.node == node)


def log(cluster: ChangedCluster, *messages: str, node: str = NODE, rounds: int = 2, age: float = 5) -> None:
    """Let the pinger of a node log some rounds, ``age`` seconds ago."""
    time = utc_time(cluster_now(cluster.session) - age)
    cluster.set_log(
        pod_on(cluster, node).name, "".join(f"{time} {log_line(text)}" for text in messages * rounds)
    )


def ping_to(cluster: ChangedCluster, node: str, lost: int = 3) -> str:
    peer = pod_on(cluster, node)
    return ping("pod", peer.name, peer.ip, lost)


def lose_pings(cluster: ChangedCluster, peers: tuple[str, ...] = OTHERS, node: str = NODE) -> None:
    log(cluster, *(ping_to(cluster, peer) for peer in peers), node=node)


def _deny_all(cluster: ChangedCluster) -> None:
    lose_pings(cluster)
    metadata = ESTABLISHED | {"name": "deny", "namespace": "kube-system"}
    cluster.add_object("NetworkPolicy", {"metadata": metadata, "spec": {"podSelector": {}}})


def _omit_kube_proxy(cluster: ChangedCluster) -> None:
    metadata = ESTABLISHED | {
        "name": "kube-proxy",
        "namespace": "kube-system",
        "labels": {"k8s-app": "kube-proxy"},
    }
    template = {"spec": {"nodeSelector": {"proxy": "yes"}}}
    cluster.add_object("DaemonSet", {"metadata": metadata, "spec": {"template": template}})
    for node in OTHERS:
        pod = {"spec": {"nodeName": node, "hostNetwork": True}, "status": {"phase": "Running"}}
        cluster.add_object("Pod", {"metadata": metadata | {"name": f"kube-proxy-{node}"}, **pod})


EXAMPLES = [
    Example(pinger.Isolated, NODE, lose_pings, _TO_POD, "default/web-1"),
    Example(pinger.PodUnreached, NODE, partial(lose_pings, peers=OTHERS[:1]), _TO_POD),
    Example(
        pinger.NodeUnreached,
        NODE,
        lambda cluster: log(cluster, ping("node", OTHERS[0], "172.18.0.3")),
        "default/web-1 172.18.0.3 icmp",
    ),
    Example(
        pinger.ApiUnreached,
        NODE,
        lambda cluster: log(cluster, API_FAILS),
        "default/web-1 svc/default/kubernetes tcp 443",
    ),
    Example(
        pinger.DnsFails,
        NODE,
        lambda cluster: log(cluster, API_OK, DNS_FAILS),
        "default/web-1 svc/kube-system/kube-dns udp 53",
    ),
    Example(pinger.Filtered, NODE, _deny_all),
    Example(NoKubeProxy, "kube-proxy", _omit_kube_proxy),
]
