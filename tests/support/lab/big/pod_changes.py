"""Changes to a running large lab, as its controllers would make them."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from tests.support.lab import central
from tests.support.lab.api.store import Object
from tests.support.lab.big.lab import BigLab, BigOvn
from tests.support.lab.big.rows import claims
from tests.support.lab.big.shape import POD_PORT, SERVICE_PORT, App, Pod
from tests.support.lab.topology import dotted


def restart(lab: BigLab, pod: Pod) -> None:
    def count(item: Object) -> None:
        item["status"]["containerStatuses"][0]["restartCount"] += 1

    lab.patch("Pod", pod.name, pod.namespace, count)


@contextmanager
def without_last_pod(lab: BigLab, app: App) -> Iterator[None]:
    """Delete a pod that no policy selects, with all rows that name it. Create it again afterwards."""
    store, catalogue, pod = lab.server.store, lab.server.catalogue, app.pods[-1]
    items = [lab.get("Pod", pod.name, pod.namespace), lab.get("IP", pod.lsp)]
    slices, _ = store.all(catalogue.of("EndpointSlice"), app.namespace)
    served = next(entry.object for entry in slices if entry.object["metadata"]["name"].startswith(app.name))

    find = ("--bare", "--columns=name", "find", "Address_Set", f"addresses{{>=}}{pod.ip}")
    sets = lab.cluster.nbctl(*find).split()

    def change_sets(verb: str) -> None:
        for name in sets:
            lab.cluster.nbctl(verb, "Address_Set", name, "addresses", pod.ip)

    def serve(count: int) -> None:
        backends = ",".join(f"{each.ip}:{POD_PORT}" for each in app.pods[:count])
        vip = f"{app.cluster_ip}:{SERVICE_PORT}"
        lab.cluster.nbctl("--may-exist", "lb-add", "cluster-tcp-loadbalancer", vip, backends)
        endpoints = served["endpoints"][:count]
        name = served["metadata"]["name"]
        lab.patch("EndpointSlice", name, app.namespace, lambda item: item.update(endpoints=endpoints))

    serve(len(app.pods) - 1)
    for item in items:
        metadata = item["metadata"]
        lab.patch(item["kind"], metadata["name"], metadata.get("namespace", ""), _release)
        store.delete(catalogue.of(item["kind"]), metadata.get("namespace", ""), metadata["name"])
    lab.cluster.nbctl("lsp-del", pod.lsp)
    change_sets("remove")
    try:
        yield
    finally:
        _add_port(lab, pod)
        for item in items:
            store.create(catalogue.of(item["kind"]), item)
        change_sets("add")
        serve(len(app.pods))


def _release(item: Object) -> None:
    item["metadata"].pop("finalizers", None)


def _add_port(lab: BigLab, pod: Pod) -> None:
    ovn, switch = lab.cluster, pod.subnet.name
    assert isinstance(ovn, BigOvn)
    words = [
        "--id=@port",
        "create",
        "Logical_Switch_Port",
        f"name={pod.lsp}",
        f'addresses="{pod.mac} {pod.ip}"',
    ]
    words += (f"external_ids:{pair}" for pair in (f"ls={switch}", f"pod={pod.key}", "vendor=kube-ovn"))
    words += ("--", "add", "Logical_Switch", switch, "ports", "@port")
    for group in (f"node.{pod.node.name}", f"{switch}.{pod.node.name}"):
        words += ("--", "add", "Port_Group", dotted(group), "ports", "@port")
    ovn.nbctl("--", *words)
    ovn.commit(())
    bindings = ovn.select("sb", "Port_Binding", "_uuid", "logical_port")
    central.transact(
        ovn, 0, "sb", claims(lab.shape, (row for row in bindings if row["logical_port"] == pod.lsp))
    )
