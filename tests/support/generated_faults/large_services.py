"""The lab with Services that have many endpoints."""

from collections.abc import Iterator

from tests.support.generated_faults.connections import LARGE_SERVICES, POOL
from tests.support.generated_faults.network import ConnectedLab
from tests.support.lab.objects.custom import ip_object
from tests.support.lab.objects.made import Object, container, new, pod_of, template
from tests.support.lab.objects.services import endpoint, endpoint_slice, service_object
from tests.support.lab.objects.workload_pods import IMAGE, annotations
from tests.support.lab.pingers import Pingers
from tests.support.lab.places import run
from tests.support.lab.recorded import pod_rows
from tests.support.lab.row_loader import load_rows
from tests.support.lab.topology import NODES, Listener
from tests.support.lab.workloads import plug_pods

_PORT = LARGE_SERVICES[0].ports[0]


class PingedLab(ConnectedLab):
    """A lab whose pingers run rounds on request."""

    def start(self) -> None:
        super().start()
        self.pingers = Pingers(self)


class LargeServicesLab(PingedLab):
    """A lab in which the connections to ``LARGE_SERVICES`` work too."""

    def start(self) -> None:
        super().start()
        cluster = self.cluster
        for pod in POOL:
            run("ip", "netns", "add", cluster.netns(pod.key))
            cluster.servers.add(Listener(pod.key, "TCP", _PORT.target))
        for node in NODES:
            plug_pods(cluster, node, POOL)
        load_rows(cluster, [row for pod in POOL for row in pod_rows(pod)])
        for service in LARGE_SERVICES:
            backends = ",".join(f"{pod.ips[0]}:{_PORT.target}" for pod in POOL if pod.key in service.backends)
            cluster.nbctl("lb-add", "cluster-tcp-loadbalancer", f"{service.ips[0]}:{_PORT.port}", backends)
        for item in _objects():
            self.server.store.create(self.server.catalogue.of(item["kind"]), item)
        cluster.sync()


def _objects() -> Iterator[Object]:
    yield new("v1", "Namespace", POOL[0].namespace, status={"phase": "Active"})
    spec = template({}, {"containers": [container("web", IMAGE, ports=(_PORT.target,))]})
    for pod in POOL:
        notes = annotations(pod) | {"ovn.kubernetes.io/port_security": "false"}
        yield pod_of(spec, pod.name, pod.namespace, pod.node, pod.ips, annotations=notes)
        yield ip_object(pod.lsp, pod.subnet, pod.ips, pod.mac, pod.node, pod.namespace, pod.name)
    port = {"name": _PORT.name, "protocol": _PORT.protocol, "port": _PORT.target}
    for service in LARGE_SERVICES:
        ends = [
            endpoint(pod.ips[:1], pod.name, pod.namespace, pod.node)
            for pod in POOL
            if pod.key in service.backends
        ]
        ports = [port | {"port": _PORT.port, "targetPort": _PORT.target}]
        yield service_object(service.name, service.namespace, service.ips, ports, {})
        yield endpoint_slice(service.name, service.namespace, "IPv4", [port], ends)
