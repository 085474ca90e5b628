"""Kube-OVN's own workloads: the recorded containers of its chart, in pods with fixed names."""

from tests.support.lab.objects.made import Made, Object, container, daemon_set, deployment, new, template
from tests.support.lab.recorded import chart_container
from tests.support.lab.topology import NAMESPACE, NODES

CENTRAL = tuple(f"ovn-central-5f7b8d9c6d-{suffix}" for suffix in ("2kx7p", "8hq4z", "vt5wn"))
CONTROLLER = tuple(f"kube-ovn-controller-6c9d7b5f88-{suffix}" for suffix in ("4mlzr", "kd9x2", "wq7tn"))
SUFFIXES = {
    "ovs-ovn": ("b7k2m", "lq9xz", "t4wvd"),
    "kube-ovn-cni": ("5pcmn", "h8rjk", "zx2qf"),
    "kube-ovn-pinger": ("9dlwt", "jm6vb", "rk4hs"),
    "kube-proxy": ("6vtzq", "fw8ld", "ns2xh"),
}
_TOLERATE = [{"operator": "Exists", "effect": "NoSchedule"}, {"operator": "Exists", "effect": "NoExecute"}]


def _spec(main: Object, *, pid: bool = False, account: str = "ovn", init: str = "") -> Object:
    spec: Object = {
        "hostNetwork": True,
        "serviceAccountName": account,
        "priorityClassName": "system-cluster-critical",
        "nodeSelector": {"kubernetes.io/os": "linux"},
        "tolerations": _TOLERATE,
        "containers": [main],
    }
    if pid:
        spec["hostPID"] = True
    if init:
        spec["initContainers"] = [container(init, main["image"])]
    return spec


def _labels(app: str) -> dict[str, str]:
    kind = {"component": "network", "type": "infra"}
    return {"app": app, **kind}


def add(made: Made) -> None:
    central = template(
        _labels("ovn-central"),
        _spec(chart_container("Deployment", "ovn-central"), init="hostpath-init"),
    )
    central["spec"]["containers"][0]["volumeMounts"] = [{"mountPath": "/etc/ovn", "name": "host-config-ovn"}]
    central["spec"]["volumes"] = [{"name": "host-config-ovn", "hostPath": {"path": "/etc/origin/ovn"}}]
    leader = {"ovn-nb-leader": "false", "ovn-sb-leader": "false", "ovn-northd-leader": "false"}
    pods = [(name, node.name, {"labels": dict(leader)}) for name, node in zip(CENTRAL, NODES, strict=True)]
    deployment(made, "ovn-central", NAMESPACE, central, pods, "ovn-central-5f7b8d9c6d")
    controller = template(
        _labels("kube-ovn-controller"), _spec(chart_container("Deployment", "kube-ovn-controller"))
    )
    pods = [(name, node.name, {}) for name, node in zip(CONTROLLER, NODES, strict=True)]
    deployment(made, "kube-ovn-controller", NAMESPACE, controller, pods, "kube-ovn-controller-6c9d7b5f88")
    monitor = template(_labels("kube-ovn-monitor"), _spec(chart_container("Deployment", "kube-ovn-monitor")))
    name = "kube-ovn-monitor-7f6d9b8c5-x2v8k"
    deployment(
        made,
        "kube-ovn-monitor",
        NAMESPACE,
        monitor,
        [(name, NODES[0].name, {})],
        "kube-ovn-monitor-7f6d9b8c5",
    )
    for workload, app, init, surge in (
        ("ovs-ovn", "ovs", "", 1),
        ("kube-ovn-cni", "kube-ovn-cni", "install-cni", 0),
        ("kube-ovn-pinger", "kube-ovn-pinger", "", 0),
    ):
        of = template(_labels(app), _spec(chart_container("DaemonSet", workload), pid=True, init=init))
        daemon_set(made, workload, NAMESPACE, of, SUFFIXES[workload], surge)
    proxy = template(
        {"app": "kube-proxy", "k8s-app": "kube-proxy"},
        _spec(container("kube-proxy", "kube-proxy:v1.32.4"), account="kube-proxy"),
    )
    daemon_set(made, "kube-proxy", NAMESPACE, proxy, SUFFIXES["kube-proxy"])
    lease = {
        "holderIdentity": CONTROLLER[0], "leaseDurationSeconds": 15, "leaseTransitions": 1,
        "acquireTime": "2024-05-06T07:08:09.000000Z", "renewTime": "2024-05-06T07:08:09.000000Z",
    }  # fmt: skip
    made.add(new("coordination.k8s.io/v1", "Lease", "kube-ovn-controller", NAMESPACE, spec=lease))
