"""The lab's model of Kube-OVN 1.12 writes the rows that the real controller 1.16 wrote for the same objects."""

from __future__ import annotations

import json
import re

import pytest

from tests.support.lab import northbound
from tests.support.lab.kube_ovn.model_rows import RECORDING, comparable_rows, model_manifests
from tests.support.lab.kube_ovn.ovn import DatabasesOnly
from tests.support.lab.release import RELEASE
from tests.support.recordings import FlatRow, read_records

pytestmark = pytest.mark.lab


def stateless_acls(direction: str, *matches: str) -> str:
    """Return the rows of the ACLs that NetworkPolicy prod/np1 has besides its rules."""
    acl = {"action": "allow-stateless", "direction": direction, "priority": 2001, "label": 0, "log": False}
    acl["external_ids"] = {"parent": "np1.prod", "vendor": "kube-ovn"}
    if direction == "from-lport":
        acl["options"] = {"apply-after-lb": "true"}
    return as_text([["Port_Group", "np1.prod", "acls", {**acl, "match": match}] for match in matches])


def as_text(rows: list[FlatRow]) -> str:
    """Return a line of JSON for each row, without the quotes."""
    return "".join(json.dumps(row, sort_keys=True).replace('"', "") + "\n" for row in rows)


# A pattern in the rows of 1.16.2, what 1.12.22 writes instead, and the source under pkg/ at v1.12.22.
RELEASE_DIFFERENCES = (
    (r"\[Address_Set, \S+u2o_overlay_cidrs.*\n", "", "controller/subnet.go"),
    (r"external_ids: {kube-ovn-version: \S+}, ", "", "controller/init.go"),
    (r"(\[Load_Balancer, .*)external_ids: {vendor: kube-ovn}, ", r"\1", "ovs/ovn-nb-load_balancer.go"),
    (r", prefer_local_backend: false|options: {prefer_local_backend: false}, ", "", "controller/init.go"),
    (r"\[ip_src, ipv6_src\]", "[ip_src]", "controller/init.go"),
    (r"(\[Logical_Router, \S+, , .*), options: {.*?}", r"\1", "ovs/ovn-nb-logical_router.go"),
    (r".*vpc2, static_routes, .*nexthop: 10.16.0.1, policy: src-ip.*\n", "", "controller/vpc.go"),
    (r"(gateway_chassis, .*)external_ids: {lrp: \S+}, ", r"\1", "ovs/ovn-nb-gateway_chassis.go"),
    (r"(action: drop, .*)name: prod/np1, ", r"\1", "ovs/ovn-nb-acl.go"),
    (
        re.escape(stateless_acls("to-lport", "icmp6")),
        stateless_acls("to-lport", "ip4.src == 10.16.0.1", "ip6.src == fd00:10:16::1"),
        "ovs/ovn-nb-acl.go",
    ),
    (
        re.escape(stateless_acls("from-lport", "icmp6")),
        stateless_acls(
            "from-lport", "ip4.dst == 10.16.0.1", "ip6.dst == fd00:10:16::1", "nd || nd_ra || nd_rs"
        ),
        "ovs/ovn-nb-acl.go",
    ),
)


def test_the_recording_has_the_objects_of_the_model() -> None:
    (recording,) = read_records(RECORDING)
    assert model_manifests() == recording["manifests"], "Run python -m tests.support.lab.kube_ovn.model_rows"


def test_the_model_writes_the_recorded_rows() -> None:
    (recording,) = read_records(RECORDING)
    expected = as_text(recording["rows"])
    for pattern, replacement, _source in RELEASE_DIFFERENCES:
        expected, count = re.subn(pattern, replacement, expected)
        assert count, f"No recorded row matches {pattern}"
    with DatabasesOnly() as ovn:
        ovn.nbctl(*northbound.argv())
        if RELEASE >= "26.09":  # the recording is of OVN 25.03, which keeps a tag without a request
            ovn.nbctl("clear", "Logical_Switch_Port", "localnet.vlan100", "tag_request")
        written = as_text(comparable_rows(ovn))
    assert set(written.splitlines()) == set(expected.splitlines())
