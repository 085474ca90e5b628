"""Objects that the API server or Kube-OVN refuses, and those that have no effect: what-if says so, and why."""

from __future__ import annotations

import json
import lzma
import re
from collections.abc import Iterator

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.what_if import trial
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.commands.what_if.plan import plan_change
from ko_tui.backend.commands.what_if.validation import ObjectRefusedError
from ko_tui.backend.network.writers.manifests import ObjectManifest, UnsupportedChangeError, read_manifests
from tests.support.folders import FIXTURES
from tests.support.manifests import ANP, SUBNET
from tests.support.saved import open_model

SG = "{{kind: SecurityGroup, metadata: {{name: a}}, spec: {{ingressRules: [{{ipVersion: ipv4, {}, policy: allow}}]}}}}"
ANYWHERE = "remoteType: address, remoteAddress: 0.0.0.0/0"
NP = "{{kind: NetworkPolicy, metadata: {{name: a}}, spec: {{podSelector: {{}}, ingress: [{}]}}}}"
VPC = "{{kind: Vpc, metadata: {{name: vpc2}}, spec: {{{}}}}}"


@pytest.fixture(scope="module")
def model() -> Iterator[Cluster]:
    found = open_model()
    yield found
    found.close()


def refused(model: Cluster, text: str, release: tuple[int, int] = (1, 16)) -> str:
    """Return why an object is refused, "" when it is not."""
    try:
        reasons = plan_change(model, read_manifests(text, "a.yaml", "default"), release, delete=False).refused
    except ObjectRefusedError as error:
        reasons = [error.what]
    return "".join(reason.partition(": ")[2] for reason in reasons)


@pytest.mark.parametrize(
    ("text", "why"),
    [
        (ANP.format("priority: 99"), ""),
        (ANP.format("priority: 100"), "spec.priority is 100, outside 0-99."),
        (
            f"{ANP.format('priority: 5')}\n---\n{ANP.format('priority: 5').replace('name: a', 'name: b')}",
            "spec.priority is 5, which AdminNetworkPolicy a already uses.",
        ),
        (
            ANP.format("priority: 1, ingress: [{action: Drop, from: [{namespaces: {}}]}]"),
            "spec.ingress[0].action is Drop, not one of Allow, Deny, Pass.",
        ),
        (ANP.format("priority: 1, ingress: [{action: Deny, from: []}]"), "spec.ingress[0].from is missing."),
        (
            "{kind: BaselineAdminNetworkPolicy, metadata: {name: a}, spec: {subject: {namespaces: {}}}}",
            "metadata.name is a, not one of default.",
        ),
        (SG.format(f"priority: 1, protocol: icmp, {ANYWHERE}"), ""),
        (SG.format(f"priority: 16385, {ANYWHERE}"), "spec.ingressRules[0].priority is 16385, outside 1-16384."),
        (SG.format(f"priority: 1, protocol: tcp, {ANYWHERE}"), "spec.ingressRules[0].portRangeMin is missing."),
        (
            SG.format(f"priority: 1, protocol: udp, portRangeMin: 6000, portRangeMax: 5000, {ANYWHERE}"),
            "spec.ingressRules[0].portRangeMax is 5000, lower than 6000.",
        ),
        (
            SG.format("priority: 1, remoteType: securityGroup, remoteSecurityGroup: sg9"),
            "spec.ingressRules[0].remoteSecurityGroup: SecurityGroup sg9 does not exist.",
        ),
        (SG.format("priority: 1, remoteType: securityGroup, remoteSecurityGroup: sg1"), ""),
        (
            SG.format("priority: 1, remoteType: address, remoteAddress: 10.0.0.300"),
            "spec.ingressRules[0].remoteAddress is 10.0.0.300, not an IP address or a CIDR.",
        ),
        (SUBNET.format("allowSubnets: [10.16.0.0]"), "spec.allowSubnets[0] is 10.16.0.0, not a CIDR."),
        (SUBNET.format("allowSubnets: [FD00::/64]"), "spec.allowSubnets[0] is FD00::/64, with upper-case letters."),
        (SUBNET.format("allowSubnets: [10.16.0.1/16]"), ""),
        (
            SUBNET.format("acls: [{direction: in, priority: 1, match: ip4, action: drop}]"),
            "spec.acls[0].direction is in, not one of from-lport, to-lport.",
        ),
        (
            VPC.format("staticRoutes: [{cidr: 0.0.0.0/0, nextHopIP: 10.0.0.1/24}]"),
            "spec.staticRoutes[0].nextHopIP is 10.0.0.1/24, not an IP address.",
        ),
        (VPC.format("staticRoutes: [{cidr: 10.0.0.1, nextHopIP: 10.0.0.1}]"), ""),
        (
            VPC.format('policyRoutes: [{match: ip4, action: reroute, nextHopIP: "10.0.0.1, 10.0.0.2"}]'),
            "spec.policyRoutes[0].nextHopIP is 10.0.0.1, 10.0.0.2, not one or more IP addresses.",
        ),
        (VPC.format("policyRoutes: [{match: ip4, action: allow, nextHopIP: none}]"), ""),
        (NP.format("{ports: [{port: http}, {port: 80, endPort: 90}]}"), ""),
        (NP.format("{ports: [{port: 90, endPort: 80}]}"), "spec.ingress[0].ports[0].endPort is 80, lower than 90."),
        (
            NP.format("{ports: [{port: 70000}]}"),
            "spec.ingress[0].ports[0].port is 70000, neither a port number nor a port name.",
        ),
        (
            NP.format("{ports: [{protocol: tcp}]}"),
            "spec.ingress[0].ports[0].protocol is tcp, not one of TCP, UDP, SCTP.",
        ),
        (NP.format("{from: [{}]}"), "spec.ingress[0].from[0] has none of podSelector, namespaceSelector, ipBlock."),
        (
            NP.format("{from: [{ipBlock: {cidr: 10.0.0.0/16, except: [10.1.0.0/24]}}]}"),
            "spec.ingress[0].from[0].ipBlock.except[0] is 10.1.0.0/24, which is not within 10.0.0.0/16.",
        ),
        (
            NP.format("{from: [{podSelector: {}, ipBlock: {cidr: 10.0.0.0/16}}]}"),
            "spec.ingress[0].from[0].ipBlock cannot be combined with podSelector, namespaceSelector.",
        ),
        (
            "{kind: NetworkPolicy, metadata: {name: a, namespace: defualt}, spec: {podSelector: {}}}",
            "metadata.namespace: Namespace defualt does not exist.",
        ),
    ],
)  # fmt: skip
def test_what_is_refused(model: Cluster, text: str, why: str) -> None:
    assert refused(model, text) == why


VERDICTS = FIXTURES / "what_if" / "verdicts.jsonl.xz"
LATER = re.compile(
    r"\.(acls|policyRoutes)\[0\]\.(action|direction|priority) |\.matchExpressions\[0\]\.(key|operator) "
    r"|\.networks\[0\] is |\.except\[0\] is 10\.01\.|\.remoteAddress is \S+,\d"
)
"""What passes the validation and is of no use: the schema of OVN refuses it, or it is no selector or no address."""


@pytest.mark.sample(every=2)
@pytest.mark.parametrize("tag", ["v1.12.35", "v1.13.15", "v1.14.41", "v1.15.24", "v1.16.2"])
def test_the_verdicts_of_kube_ovn(model: Cluster, tag: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Nothing is predicted for an object that the API server or Kube-OVN refuses, and the others are taken."""
    monkeypatch.setattr(trial, "kube_ovn_release", lambda _cluster: (1, int(tag.split(".")[1])))
    with lzma.open(VERDICTS, "rt") as lines:
        cases = [case for case in map(json.loads, lines) if tag in case["refused_by"]]
    assert len(cases) > 300
    wrong = []
    for case in cases:
        kind, name, spec = (case["object"][part] for part in ("kind", "metadata", "spec"))
        namespace, why = "default" if kind in ("NetworkPolicy", "Service") else "", ""
        if kind == "Service":  # the verdict is that for a new object, which kubectl does not merge
            name = {"name": f"new-{name['name']}"}
        try:
            trial.prepare_change(model, OvnCopy(model), [ObjectManifest(kind, name["name"], namespace, spec)])
        except (ObjectRefusedError, UnsupportedChangeError) as error:
            why = error.what
        if bool(why) != bool(case["refused_by"][tag]) and not LATER.search(why):
            wrong.append((kind, spec, why))
    assert wrong == []


def test_limits_differ_by_release(model: Cluster) -> None:
    group = SG.format(f"priority: 201, {ANYWHERE}")
    assert refused(model, group, (1, 15)) == "spec.ingressRules[0].priority is 201, outside 1-200."
    assert refused(model, group, (1, 16)) == ""
