"""Deployments that come and go in a large cluster, each with new pods and a NetworkPolicy."""

from collections.abc import Iterator
from contextlib import contextmanager

from tests.support.lab import central
from tests.support.lab.big import objects
from tests.support.lab.big.lab import BigLab
from tests.support.lab.big.rows import NorthboundRows, claims
from tests.support.lab.big.shape import App, Pod, Policy, Shape, digest

PODS_AT_ONCE = 30


def _app(shape: Shape, number: int) -> App:
    namespace = shape.namespaces[0]
    name, template_hash = f"job{number}", digest("job", number)[:10]

    def pod(replica: int) -> Pod:
        count = number * PODS_AT_ONCE + replica
        high, low = divmod(count % 25_000, 250)
        node = shape.nodes[count % len(shape.nodes)]
        address = f"10.32.{100 + high}.{low + 2}"
        return Pod(f"{name}-{template_hash}-{replica}", namespace.name, namespace.subnet, node, (address,))

    return App(name, namespace.name, template_hash, (), tuple(map(pod, range(PODS_AT_ONCE))))


@contextmanager
def passing_deployment(lab: BigLab, number: int) -> Iterator[None]:
    """Add the objects and rows of a Deployment for the time of a block."""
    app = _app(lab.shape, number)
    policy = Policy(app.name, lab.shape.namespaces[0], app, None)
    schema = central.call(lab.cluster, 0, "nb", "get_schema", central.NAME["nb"])
    rows = NorthboundRows(has_tiers="tier" in schema["tables"]["ACL"]["columns"])
    for pod in app.pods:
        rows.add_pod(pod)
    rows.add_policy(policy)
    lab.cluster.commit(rows.operations())
    bindings = lab.cluster.select("sb", "Port_Binding", "_uuid", "logical_port")
    central.transact(lab.cluster, 0, "sb", claims(app.pods, (), bindings))
    items = [*objects.workload_objects(app), objects.policy_object(policy)]
    store, kind_of = lab.server.store, lab.server.catalogue.of
    for item in items:
        store.create(kind_of(item["kind"]), item)
    yield
    for item in items:
        store.delete(kind_of(item["kind"]), item["metadata"].get("namespace", ""), item["metadata"]["name"])
    lab.cluster.commit(rows.undoing())
