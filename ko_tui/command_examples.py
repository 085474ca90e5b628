"""The examples with which the help of each command starts. Their names are those of the demo."""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.i18n import N_

EXAMPLES: Mapping[str, Mapping[str, str]] = {
    "status": {
        "": N_("Check the network, and list the most serious problems first"),
        "-o prometheus": N_("Print each finding as a metric"),
    },
    "why": {
        "tenant-b -n vpc2": N_("Find out why a pod has no network"),
        "default/server prod/api tcp 80": N_("Find out why a connection fails"),
        "10.16.0.13": N_("Check the pod or Service that has an address"),
    },
    "trace": {
        "default/server prod/api tcp 80": N_("Trace a packet from one pod to another"),
        "client http://web.default.svc.cluster.local -v": N_("Trace to a Service, and print every stage"),
        "sts/web 8.8.8.8 udp 53": N_("Trace from one pod of a workload to an external address"),
    },
    "ovn-trace": {"default/client 10.16.0.11 icmp --raw": N_("Print the raw output of ovn-trace")},
    "follow": {
        "default/client svc/web tcp 80 --for 30": N_("Count the packets of a connection for 30 seconds")
    },
    "when": {"default/client svc/empty tcp 80": N_("Find the change that broke a connection")},
    "fix": {
        "default/server prod/api tcp 80": N_("List the repairs for a connection"),
        "default/server prod/api tcp 80 --manifest 1": N_("Print the first repair as a manifest"),
    },
    "explain": {
        "'reg0[2]'": N_("Look up a table, register, field or action"),
        "ovn-controller.log": N_("Explain a log or saved output; without a file, read standard input"),
        "--match 'ip4 && reg0[7] == 1'": N_("Explain the match of a logical flow"),
    },
    "pods": {
        "--problems": N_("List the pods with a network problem, in all namespaces"),
        "-n default -l app=web -o wide": N_("List pods by label, with their MAC address, subnet and VPC"),
        "--field-selector spec.nodeName=kube-ovn-worker": N_("List the pods on a node"),
    },
    "reach": {
        "prod/api tcp 80": N_("Show which pods can connect to a pod"),
        "web.default:80 -l role=client": N_("Check only the sources that have a label"),
        "-n kube-system": N_("Show a table for all Services of a namespace"),
    },
    "whois": {"203.0.113.10": N_("Find the owner of an address")},
    "drops": {
        "": N_("Read the drop counters once"),
        "-w": N_("Watch the rates until Ctrl-C"),
        "--for 30s --node kube-ovn-worker": N_("Count the drops on one node for 30 seconds"),
    },
    "changes": {
        "--since 2h": N_("List the changes of the last two hours"),
        "svc/default/empty": N_("List the changes of one object"),
    },
    "map": {"": N_("Show all VPCs with their subnets and gateways")},
    "what-if": {
        "-f policy.yaml": N_("Predict the effect of applying a manifest"),
        "-f policy.yaml --delete": N_("Predict the effect of deleting its objects"),
        "-- nbctl acl-del ovn-default": N_("Predict the effect of an ovn-nbctl command"),
    },
    "test": {
        "--write network.toml": N_("Generate tests from the current state"),
        "network.toml --junit report.xml": N_("Run them, and write a report for CI"),
    },
    "nb": {"status": "", "backup nb.db": ""},
    "sb": {"status": "", "backup sb.db": ""},
    "nbctl": {"show": "", "lr-route-list ovn-cluster": ""},
    "sbctl": {"show": "", "lflow-list ovn-default": ""},
    "icnbctl": {"show": ""},
    "icsbctl": {"show": ""},
    "vsctl": {"kube-ovn-worker show": ""},
    "ofctl": {"kube-ovn-worker dump-flows br-int": ""},
    "dpctl": {"kube-ovn-worker show": ""},
    "appctl": {"kube-ovn-worker dpif/show": ""},
    "tcpdump": {"default/client -c 10 udp port 53": "", "default/client -w client.pcap": ""},
    "diagnose": {"all": "", "node kube-ovn-worker --no-probes": ""},
    "env-check": {"--all": ""},
    "tuning": {"check": ""},
    "log": {"all -o logs.tar.gz": ""},
    "reload": {"--allow-write": ""},
    "perf": {"--allow-write --parts pod,host": ""},
    "acl-sample": {"decode 0x640abcde000000c8": "", "listen --node kube-ovn-worker": ""},
    "snapshot": {"save incident.kosnap --redact": "", "show incident.kosnap": ""},
    "cleanup": {"": "", "--allow-write": ""},
    "rbac": {"--read-only --group sre": ""},
    "preflight": {"--as jane": ""},
    "config": {"--defaults": "", "--keys": ""},
    "mcp": {"--context prod": ""},
}
"""By command: the arguments of each example, with a comment unless they explain themselves."""
