"""The labels of a namespace, and the rules of a Subnet. The functions raise ClusterError."""

from collections.abc import Mapping
from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import NAMESPACES, SUBNETS, NotFoundError
from ko_tui.texts.i18n import join, plural, tr


def namespace_labels(cluster: Cluster, namespace: str) -> Mapping[str, str]:
    """Return the labels of a namespace, cached for a minute."""
    fetch = partial(cluster.source.get, NAMESPACES, "", namespace)
    return cluster.cache.get(("namespace-labels", namespace), fetch, max_age=60).value.labels


def describe_subnet_rules(cluster: Cluster, name: str) -> str:
    """Return a summary of the ACLs and privacy of a Subnet; "" if it has neither, or does not exist."""
    try:
        subnet = Subnet(cluster.source.get(SUBNETS, "", name))
    except NotFoundError:
        return ""
    rules = []
    if subnet.spec.acls:
        rules.append(plural(len(subnet.spec.acls), "{count} ACL of its own", "{count} ACLs of its own"))
    if subnet.spec.private and subnet.spec.allow_subnets:
        rules.append(tr("private: only {allowed} may connect", allowed=", ".join(subnet.spec.allow_subnets)))
    elif subnet.spec.private:
        rules.append(tr("private: other subnets cannot connect"))
    return join("; ", rules)
