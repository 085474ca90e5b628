"""Changes that break a connection in the cluster of ``base.yaml``, each with the object that ``changes`` must list."""

import json
from collections.abc import Sequence
from typing import Any, NamedTuple

from tests.support.causes.objects import Object, labels, manifest

Step = Object | tuple[str, ...]
"""An object to apply, or the arguments of kubectl."""

WEB = "default/client shop/web-1 tcp 8080"
API = "9lives/cat pay-ments/api tcp 9000"
DATABASE = "shop/canary pay-ments/db tcp 5432"
VAULT = "central/batch priv/vault tcp 8200"
SERVICE = "9lives/cat svc/shop/web tcp 80"
TENANT = "tenant-a/a1 tenant-a/a2 tcp 80"
PEER = "tenant-a/a1 tenant-b/b1 tcp 80"
OUTSIDE = "tenant-a/a2 203.0.113.1 tcp 80"
FLOATING = "tenant-a/a1 203.0.113.1 tcp 80"
SWITCH_RULE = "tenant-a/a1 svc/tenant-a/slr-front tcp 80"
LEGACY = "default/client shop/legacy tcp 9091"


class Break(NamedTuple):
    """After ``setup``, ``change`` breaks ``connection`` until ``repair``. ``changes`` must list ``cause``."""

    connection: str
    cause: str
    change: Sequence[Step]
    repair: Sequence[Step]
    setup: Sequence[Step] = ()


def delete(*objects: Object) -> list[Step]:
    return [
        ("delete", item["kind"], item["metadata"]["name"], "-n", item["metadata"].get("namespace", "default"))
        for item in objects
    ]


def patch(resource: str, namespace: str = "default", /, **spec: Any) -> tuple[str, ...]:
    return ("patch", resource, "-n", namespace, "--type=merge", "-p", json.dumps({"spec": spec}))


def mark(verb: str, resource: str, namespace: str, value: str) -> tuple[str, ...]:
    return (verb, resource, "-n", namespace, "--overwrite", value)


def policy(path: str, app: str, **rules: Any) -> Object:
    types = [direction.capitalize() for direction in rules]
    return manifest("NetworkPolicy", path, podSelector=labels(app=app), policyTypes=types, **rules)


def admin(name: str, priority: int, action: str, kind: str = "AdminNetworkPolicy", **more: str) -> Object:
    rule = {"name": "r", "action": action, "from": [{"namespaces": labels(team="cat")}]}
    rank = {"priority": priority} if priority else {}
    return manifest(kind, name, subject={"namespaces": labels(team="pay")}, ingress=[rule], **rank, **more)


def created(connection: str, item: Object, *others: Object, setup: Sequence[Object] = ()) -> Break:
    """Return the break by a new object. The ``others`` are created with it and have no effect."""
    metadata = item["metadata"]
    path = "/".join(filter(None, (metadata.get("namespace"), metadata["name"])))
    return Break(
        connection,
        f"{item['kind']} {path} was created",
        [item, *others],
        delete(item, *others, *setup),
        setup,
    )


def group_rule(port: int) -> Object:
    rule = {
        "ipVersion": "ipv4",
        "policy": "allow",
        "priority": 10,
        "protocol": "tcp",
        "remoteType": "address",
    }
    return rule | {"remoteAddress": "10.16.0.0/16", "portRangeMin": port, "portRangeMax": port}


def peering(vpc: str, other: str, own: int, network: str) -> tuple[str, ...]:
    route = {"cidr": network, "nextHopIP": f"169.254.0.{3 - own}", "policy": "policyDst"}
    link = {"remoteVpc": other, "localConnectIP": f"169.254.0.{own}/30"}
    return patch(f"vpc/{vpc}", vpcPeerings=[link], staticRoutes=[route])


_FROM_CLIENT = [
    {"from": [{"namespaceSelector": {}, "podSelector": labels(app="client")}], "ports": [{"port": 8080}]}
]
DENY = policy("shop/deny", "web", ingress=[])
ALLOW = policy("shop/from-client", "web", ingress=_FROM_CLIENT)
OPEN_EGRESS = policy("default/open", "client", egress=[{}])
FROM_CATS = policy("pay-ments/cats", "api", ingress=[{"from": [{"namespaceSelector": labels(team="cat")}]}])
LOCKED = policy("shop/locked", "locked", ingress=[])
ADMIN_ALLOW, ADMIN_DENY = admin("let-cats", 10, "Allow"), admin("no-cats", 20, "Deny")
GROUPS = "ovn.kubernetes.io/security_groups"
PEERINGS = [peering("ten-a", "ten-b", 1, "10.60.0.0/24"), peering("ten-b", "ten-a", 2, "10.50.0.0/24")]
NO_PEERINGS = [patch(f"vpc/{vpc}", vpcPeerings=None, staticRoutes=None) for vpc in ("ten-a", "ten-b")]
_DROP = {
    "action": "drop",
    "direction": "to-lport",
    "priority": 1500,
    "match": "ip4.src == 10.18.0.0/24 && tcp",
}
_PUBLIC = patch("subnet/priv-net", private=False, allowSubnets=None, acls=None)
_WEB_PORTS = [{"name": "http", "port": 80, "targetPort": "http"}]


def from_block(*excepted: str) -> Object:
    block = {"cidr": "10.16.0.0/16", "except": list(excepted)}
    return policy("shop/block", "legacy", ingress=[{"from": [{"ipBlock": block}]}])


def switch_rule(app: str) -> Object:
    ports = [{"name": "h", "port": 80, "targetPort": 80, "protocol": "TCP"}]
    return manifest(
        "SwitchLBRule", "front", vip="10.59.0.100", namespace="tenant-a", selector=[f"app:{app}"], ports=ports
    )


_BY_GROUP = {key: value for key, value in group_rule(5432).items() if key != "remoteAddress"}
_BY_GROUP |= {"remoteType": "securityGroup", "remoteSecurityGroup": "callers"}
CALLERS = manifest("SecurityGroup", "callers", egressRules=[group_rule(5432)])
EIPS = [manifest("OvnEip", name, externalSubnet="external", type="nat") for name in ("for-snat", "for-fip")]
SNAT = manifest("OvnSnatRule", "out", ovnEip="for-snat", vpcSubnet="ten-a-net2")
FIP = manifest("OvnFip", "public", ovnEip="for-fip", ipName="a1.tenant-a")
_EXTERNAL = [{"cidr": "0.0.0.0/0", "nextHopIP": "203.0.113.1", "policy": "policyDst"}]

BREAKS = [
    created(WEB, DENY, OPEN_EGRESS),
    created(WEB, policy("default/1-only.dns", "client", egress=[{"ports": [{"port": 53}]}]), ALLOW),
    Break(
        WEB,
        "NetworkPolicy shop/from-client was deleted",
        [*delete(ALLOW), OPEN_EGRESS],
        delete(DENY, OPEN_EGRESS),
        [ALLOW, DENY],
    ),
    Break(
        WEB,
        "NetworkPolicy shop/from-client:",
        [policy("shop/from-client", "web", ingress=[{"ports": [{"port": 81}]}])],
        delete(ALLOW),
        [ALLOW],
    ),
    Break(
        WEB,
        "NetworkPolicy shop/from-client: ingress rule 1 no longer allows TCP 8080",
        [mark("label", "pod/client", "default", "app=other")],
        [*delete(DENY, ALLOW), mark("label", "pod/client", "default", "app=client")],
        [ALLOW, DENY],
    ),
    Break(
        WEB,
        "NetworkPolicy shop/locked: ingress now blocks other traffic; now applies to shop/web-1",
        [mark("label", "pod/web-1", "shop", "app=locked")],
        [mark("label", "pod/web-1", "shop", "app=web"), *delete(LOCKED)],
        [LOCKED],
    ),
    Break(
        WEB,
        "Pod shop/web-1:",
        [mark("annotate", "pod/web-1", "shop", f"{GROUPS}=sg-db")],
        [mark("annotate", "pod/web-1", "shop", f"{GROUPS}-")],
    ),
    Break(
        API,
        "NetworkPolicy pay-ments/cats: ingress rule 1 no longer allows",
        [mark("label", "ns/9lives", "default", "team=dog")],
        [*delete(FROM_CATS), mark("label", "ns/9lives", "default", "team=cat")],
        [FROM_CATS],
    ),
    created(API, ADMIN_DENY, FROM_CATS),
    created(API, admin("default", 0, "Deny", "BaselineAdminNetworkPolicy")),
    created(API, admin("cat-guard", 30, "Deny", "ClusterNetworkPolicy", tier="Admin")),
    Break(
        API,
        "AdminNetworkPolicy let-cats was deleted",
        delete(ADMIN_ALLOW),
        delete(ADMIN_DENY),
        [ADMIN_ALLOW, ADMIN_DENY],
    ),
    Break(
        API,
        "AdminNetworkPolicy let-cats:",
        [admin("let-cats", 40, "Allow")],
        delete(ADMIN_DENY, ADMIN_ALLOW),
        [ADMIN_ALLOW, ADMIN_DENY],
    ),
    Break(
        API,
        "AdminNetworkPolicy let-cats:",
        [admin("let-cats", 10, "Deny")],
        delete(ADMIN_ALLOW),
        [ADMIN_ALLOW],
    ),
    Break(
        DATABASE,
        "SecurityGroup sg-db:",
        [patch("security-groups/sg-db", ingressRules=[group_rule(22)])],
        [patch("security-groups/sg-db", ingressRules=[group_rule(5432)])],
    ),
    Break(
        VAULT,
        "Subnet priv-net: now private",
        [patch("subnet/priv-net", private=True), patch("subnet/central-net", gatewayNode="kube-ovn-worker2")],
        [_PUBLIC],
    ),
    Break(
        VAULT,
        "Subnet priv-net: ingress no longer allows traffic between",
        [patch("subnet/priv-net", allowSubnets=None)],
        [_PUBLIC],
        [patch("subnet/priv-net", private=True, allowSubnets=["10.18.0.0/24"])],
    ),
    Break(
        VAULT,
        "Subnet priv-net: ingress now blocks TCP from",
        [patch("subnet/priv-net", acls=[_DROP])],
        [_PUBLIC],
    ),
    Break(
        VAULT,
        "Vpc ovn-cluster: new policy route",
        [
            patch(
                "vpc/ovn-cluster",
                policyRoutes=[{"action": "drop", "priority": 32000, "match": "ip4.src == 10.18.0.0/24"}],
            ),
            manifest("Subnet", "tiny", cidrBlock="10.70.0.0/30"),
        ],
        [patch("vpc/ovn-cluster", policyRoutes=None)],
    ),
    Break(
        SERVICE,
        "Service shop/web:",
        [
            patch("svc/web", "shop", selector={"app": "none"}),
            patch("svc/api", "pay-ments", selector={"app": "db"}),
        ],
        [patch("svc/web", "shop", selector={"app": "web"})],
    ),
    Break(
        SERVICE,
        "Service shop/web:",
        [patch("svc/web", "shop", ports=[{"name": "http", "port": 81, "targetPort": "http"}])],
        [patch("svc/web", "shop", ports=_WEB_PORTS)],
    ),
    Break(
        SERVICE,
        "Subnet ovn-default: load balancers removed",
        [patch("subnet/ovn-default", enableLb=False)],
        [patch("subnet/ovn-default", enableLb=True)],
    ),
    Break(
        TENANT,
        "Vpc ten-a: new route",
        [
            patch(
                "vpc/ten-a",
                staticRoutes=[{"cidr": "10.51.0.2/32", "nextHopIP": "10.50.0.99", "policy": "policyDst"}],
            )
        ],
        NO_PEERINGS,
    ),
    Break(PEER, "Vpc ten-a: route", [patch("vpc/ten-a", staticRoutes=None)], PEERINGS, PEERINGS),
    Break(PEER, "Vpc ten-b: disconnected", [patch("vpc/ten-b", vpcPeerings=None)], NO_PEERINGS),
    Break(
        LEGACY,
        "NetworkPolicy shop/block:",
        [from_block("10.16.0.4/30"), OPEN_EGRESS],
        delete(from_block(), OPEN_EGRESS),
        [from_block("10.16.9.0/24")],
    ),
    Break(
        LEGACY,
        "NetworkPolicy shop/locked: ingress now blocks other traffic; now applies to shop/legacy",
        [patch("netpol/locked", "shop", podSelector=labels(app="legacy"))],
        delete(LOCKED),
        [LOCKED],
    ),
    Break(
        LEGACY,
        "NetworkPolicy default/open:",
        [patch("netpol/open", egress=[{"ports": [{"port": 53}]}]), from_block()],
        delete(OPEN_EGRESS, from_block()),
        [OPEN_EGRESS],
    ),
    Break(
        API,
        "AdminNetworkPolicy skip was created",
        [admin("skip", 5, "Pass")],
        delete(admin("skip", 5, "Pass"), ADMIN_ALLOW, policy("pay-ments/shut", "api", ingress=[])),
        [ADMIN_ALLOW, policy("pay-ments/shut", "api", ingress=[])],
    ),
    Break(
        DATABASE,
        "Pod shop/canary: removed from SecurityGroup callers",
        [mark("annotate", "pod/canary", "shop", f"{GROUPS}-")],
        [patch("security-groups/sg-db", ingressRules=[group_rule(5432)])],
        [
            CALLERS,
            mark("annotate", "pod/canary", "shop", f"{GROUPS}=callers"),
            patch("security-groups/sg-db", ingressRules=[_BY_GROUP]),
        ],
    ),
    Break(
        SERVICE,
        "NetworkPolicy shop/deny was created",
        [DENY, patch("svc/api", "pay-ments", selector={"app": "api"})],
        delete(DENY),
    ),
    Break(
        SWITCH_RULE, "SwitchLBRule front:", [switch_rule("none")], [switch_rule("a2")], [switch_rule("a2")]
    ),
    Break(
        OUTSIDE,
        "OvnSnatRule out: NAT rule removed",
        [("delete", "ovn-snat-rules/out")],
        [SNAT],
        [
            mark("label", "node/kube-ovn-worker", "default", "ovn.kubernetes.io/external-gw=true"),
            patch("vpc/ten-a", enableExternal=True, staticRoutes=_EXTERNAL),
            *EIPS,
            SNAT,
            FIP,
        ],
    ),
    Break(FLOATING, "OvnFip public: NAT rule removed", [("delete", "ovn-fips/public")], [FIP]),
    Break(OUTSIDE, "Vpc ten-a:", [patch("vpc/ten-a", enableExternal=False)], []),
]
