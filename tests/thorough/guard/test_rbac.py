"""What ``ko-tui rbac`` prints: the admission policy lets through what the client runs read-only, and nothing else.

The policy's CEL is evaluated by an implementation of CEL (with RE2), not by ours.
"""

import json
import shlex

import celpy
import pytest
import re2
import yaml
from hypothesis import given
from hypothesis import strategies as st

from ko_tui.backend.access.guard import tables
from ko_tui.backend.access.guard.batch import MAX_COMMANDS, NEXT, SCRIPT, batch_argv, fits_in_url
from ko_tui.backend.access.guard.check import check_argv
from ko_tui.backend.access.guard.expressions import SEPARATOR, capture_pattern, read_only_patterns
from ko_tui.backend.access.guard.probe import PROGRAM
from ko_tui.backend.access.guard.rbac import PROFILES, Profile, cel_string, rbac_objects, rbac_yaml
from ko_tui.backend.access.guard.tables import LIST_NAT_CHAINS, LIST_NFT_TABLES, LIST_SOCKETS, SMALL_READS
from ko_tui.backend.access.replicas.row_query import RowQuery, query_argv
from ko_tui.backend.model.packets.capture import CaptureRequest, script_argv
from ko_tui.cli.entry import main
from tests.support.admission import ALLOWED, CAPTURER, LIMIT, QUERY, READER, REFUSED, as_sent, policies
from tests.support.exec_check import is_admitted
from tests.support.folders import ROOT
from tests.support.lab.api.admission import Admission

__all__ = ["policies"]

LINES = [re2.compile(line.expression) for line in read_only_patterns()]
CAPTURE = re2.compile(capture_pattern().expression)


def matched(words: tuple[str, ...], *, capture: bool = True) -> bool:
    line = SEPARATOR.join(as_sent(words))
    if any(c < " " or c == "\x7f" for word in words for c in word):
        return False
    return any(e.search(line) for e in LINES) or (capture and bool(CAPTURE.search(line)))


def test_the_expressions_say_the_same_as_the_client_on_the_corpora() -> None:
    assert len(QUERY) == 2
    assert [w for w in ALLOWED if w not in QUERY and not matched(w)] == []
    assert [w for w in REFUSED if matched(w)] == []
    assert not any(matched(w, capture=False) for w in ALLOWED if w[0] == "tcpdump")


@given(st.text(), st.sampled_from(["=", "!=", "{>=}", ":key="]))
def test_a_query_of_ko_tui_is_admitted_with_any_value(text: str, operator: str) -> None:
    where = (f"name{operator}{json.dumps(text)}", "up=true", "tag=-1", "ports!=[]")
    argv = query_argv([RowQuery("nb", "ACL", ("name",), where), RowQuery("nb", "ACL", record=text)])
    assert matched(argv) and check_argv(argv, mode="strict").allowed


@pytest.mark.parametrize(
    "operations",
    [
        '{"op":"delete","table":"ACL","where":[]}',
        '{"op":"select","table":"ACL","where":[]},{"op":"delete","table":"ACL","where":[]}',
        '{"op":"select","table":"ACL","where":[],"op":"delete","where":[]}',
        '{"op":"select","table":"ACL","where":["\\\\"]},{"op":"delete","table":"ACL","where":["\\""]}',
    ],
)
def test_no_other_operation_is_admitted(operations: str) -> None:
    *command, _ = query_argv([RowQuery("nb", "ACL")])
    assert not matched((*command, f'["OVN_Northbound",{operations}]'))


VOCABULARY = sorted({w for words in (*ALLOWED, *REFUSED) for w in words})
HEADS = [("timeout", "-k", "2", "8"), ("nsenter", "--net=/run/netns/a"), ("nsenter", "-t", "1"), ()]


@given(
    st.sampled_from(HEADS),
    st.sampled_from([w for w in ALLOWED if w not in QUERY]),
    st.lists(st.tuples(st.integers(0, 12), st.sampled_from([*VOCABULARY, ""])), max_size=3),
)
def test_the_expressions_say_the_same_as_the_client_on_mutations(
    head: tuple[str, ...], words: tuple[str, ...], changes: list[tuple[int, str]]
) -> None:
    mutated = list(words)
    for at, word in changes:
        if at % 3 and at < len(mutated):
            mutated[at] = word
        elif word:
            mutated.insert(at, word)
        elif len(mutated) > 1:
            mutated.pop(at % len(mutated))
    argv = (*head, *mutated)
    if "query" in argv or "" in argv:
        return
    assert matched(argv) == check_argv(argv).allowed, shlex.join(argv)


LINKS = ("ip", "addr", "show")
SMALL_READ = st.one_of(
    st.tuples(*(st.from_regex(word, fullmatch=True) for word in command.words)) for command in SMALL_READS
)


@given(st.lists(SMALL_READ, min_size=1, max_size=3))
def test_a_batch_has_only_commands_that_are_admitted_alone(commands: list[tuple[str, ...]]) -> None:
    for argv in (*commands, batch_argv(commands)):
        assert matched(argv) and check_argv(argv).allowed, shlex.join(argv)
    assert not check_argv(batch_argv(commands), mode="strict").allowed
    assert not any(NEXT in argv for argv in commands)


def test_no_other_batch_is_admitted() -> None:
    for argv in (
        SCRIPT,
        (*SCRIPT, *LINKS),
        batch_argv([LINKS, ("true",)]),
        batch_argv([("true",), LINKS]),
        batch_argv([(*LINKS, "up")]),
        batch_argv([LINKS, ()]),
        batch_argv([LINKS, batch_argv([LINKS])]),
        ("sh", "-c", "true", *batch_argv([LINKS])[3:]),
        ("nsenter", "--net=/run/netns/a", *batch_argv([LINKS])),
    ):
        assert not matched(argv) and not check_argv(argv).allowed, shlex.join(argv)


@pytest.mark.parametrize("start", ["", "OUTPUT", "KUBE-SVC-A", f"KUBE-SVC-{'A' * 17}", "common x"])
def test_only_the_chain_of_a_service_can_be_named(start: str) -> None:
    argv = (*LIST_NAT_CHAINS, "iptables-nft", start)
    assert not matched(argv) and not check_argv(argv).allowed


@pytest.mark.parametrize(
    "read", [(*LIST_NFT_TABLES, "nat"), (*LIST_NAT_CHAINS, "iptables-nft", "common"), LIST_SOCKETS]
)
def test_the_longest_batch_is_within_the_cost_limit(read: tuple[str, ...]) -> None:
    commands: list[tuple[str, ...]] = []
    for argv in (read, ("nsenter", f"--net=/var/run/netns/cni-{'0' * 36}", *LINKS)):
        while len(commands) < MAX_COMMANDS and fits_in_url([*commands, argv]):
            commands.append(argv)
    assert is_admitted(as_sent(batch_argv(commands)))


# -- the policy as the API server evaluates it ---------------------------------------------------------------------


@pytest.mark.parametrize("count", [MAX_COMMANDS, MAX_COMMANDS + 1])
def test_the_size_of_a_batch_is_limited(policies: dict[str, Admission], count: int) -> None:
    argv = batch_argv([LINKS] * count)
    is_admitted = policies["read-only"].admits({"command": as_sent(argv)}, READER)
    assert is_admitted == check_argv(argv).allowed == (count == MAX_COMMANDS)


def test_capture_is_a_profile_of_its_own(policies: dict[str, Admission]) -> None:
    capture = {"command": ["timeout", "-k", "2", "60.123456", "tcpdump", "-nn", "-i", "eth0", "-w", "-"]}
    assert not policies["read-only"].admits(capture, READER)
    assert policies["capture"].admits(capture, CAPTURER)
    assert not policies["capture"].admits({"command": [*LIMIT, "tcpdump", "-z", "sh"]}, CAPTURER)


@pytest.mark.parametrize(
    ("script", "arguments", "is_valid"),
    [
        (PROGRAM[-1], "tcp 10.16.0.13 80 1 web", True),
        (PROGRAM[-1], "aaaa fd00::a 53 99 web.default", True),
        (PROGRAM[-1], "tcp 10.16.0.13 80 100 web", False),
        (PROGRAM[-1], "tcp localhost 80 1 web", False),
        ("pass", "tcp 10.16.0.13 80 1 web", False),
    ],
    ids=["tcp", "dns", "count", "name", "script"],
)
def test_probe_is_a_profile_of_its_own(
    policies: dict[str, Admission], script: str, arguments: str, is_valid: bool
) -> None:
    argv = ["nsenter", "--net=/run/netns/cni-1", *PROGRAM[:-1], script, *arguments.split()]
    admitting = [
        name
        for name, policy in policies.items()
        if policy.admits({"command": as_sent(argv)}, [f"ko-tui:{name}"])
    ]
    assert admitting == (["probe"] if is_valid else [])
    assert check_argv(argv).allowed is is_valid
    assert not check_argv(argv, mode="strict").allowed


def test_the_capture_script_needs_the_profile_for_captures(policies: dict[str, Admission]) -> None:
    argv = list(script_argv("eth0", CaptureRequest((), ("tcp port 80",))))
    admitting = {
        name
        for name, policy in policies.items()
        if policy.admits({"command": as_sent(argv)}, [f"ko-tui:{name}"])
    }
    assert admitting == {"capture", "probe"}
    assert check_argv(argv).allowed and not check_argv(argv, mode="strict").allowed
    assert not any(re2.fullmatch(pattern, argv[2]) for pattern in tables.CAPTURE.words[3:])
    argv[2] = "pass"
    assert not check_argv(argv).allowed
    assert not policies["capture"].admits({"command": as_sent(argv)}, ["ko-tui:capture"])


PINGER = "timeout -k 2 8 /kube-ovn/kube-ovn-pinger --mode=job"
ARPING = "arping -c 3 -C 1 -i eth0 127.0.0.1"


@pytest.mark.parametrize(
    ("command", "pod", "profiles"),
    [
        (PINGER, "kube-ovn-pinger", ["read-only", "probe"]),
        (PINGER, "kube-ovn-cni", []),
        (f"{PINGER} --target-ip-ports=tcp-127.0.0.1-9", "kube-ovn-pinger", ["probe"]),
        (f"{PINGER} --target-ip-ports=tcp-127.0.0.1-9", "kube-ovn-cni", []),
        (f"{PINGER} --external-address=127.0.0.1", "kube-ovn-pinger", ["probe"]),
        (f"timeout -k 2 8 nsenter --net=/run/netns/a {ARPING}", "kube-ovn-cni", ["read-only", "probe"]),
        (f"timeout -k 2 8 {ARPING}", "kube-ovn-cni", []),
        (shlex.join(as_sent(tables.POLICY_TEST.words)), "kube-ovn-cni", []),
    ],
)
def test_who_may_send_packets(
    policies: dict[str, Admission], command: str, pod: str, profiles: list[str]
) -> None:
    for name in ("read-only", "probe"):
        refusal = policies[name].refusal(
            {"command": command.split()}, [f"ko-tui:{name}"], pod=f"kube-system/{pod}-a"
        )
        assert (refusal is None) == (name in profiles)


@pytest.mark.parametrize("seconds", [None, "0", "00", "0.0", "10000", "1800.123456"])
def test_every_command_needs_a_time_limit(policies: dict[str, Admission], seconds: str | None) -> None:
    limit = ["timeout", "-k", "2", seconds] if seconds else []
    command = [*limit, "tail", "-c", "1", "-F", "/etc/ovn/ovnnb_db.db"]
    assert policies["read-only"].admits({"command": command}, READER) == (seconds == "1800.123456")


def test_exec_is_granted_by_a_second_step(capsys: pytest.CaptureFixture[str]) -> None:
    assert (
        main(["--kube-ovn-namespace", "ovn", "--central-namespace", "hcp", "rbac", "--group", "it's ops"])
        == 0
    )
    printed = capsys.readouterr()
    bindings = [item for item in yaml.safe_load_all(printed.out) if item["kind"] == "RoleBinding"]
    assert [binding["subjects"] for binding in bindings] == [[], [], []]
    check, _pause, *grants = map(shlex.split, printed.err.partition("\n")[2].split("&&"))
    assert check[-2:] == ["ko-tui-read-only", "ko-tui-read-only-nft"]
    assert [grant[-3:] for grant in grants] == [
        [name, "--group", "it's ops"] for name in ("ovn", "hcp", "kube-system")
    ]


def test_each_profile_asks_for_no_more_than_it_needs() -> None:
    for profile in PROFILES:
        rules = [r for o in rbac_objects(profile) for r in o.get("rules", ())]
        resources = {name for rule in rules for name in rule["resources"]}
        verbs = {verb for rule in rules for verb in rule["verbs"]}
        assert not resources & {"secrets", "nodes/proxy", "*"} and "*" not in verbs
        cluster_wide = [o for o in rbac_objects(profile) if o["kind"] == "ClusterRole"]
        assert "pods/exec" not in {name for o in cluster_wide for r in o["rules"] for name in r["resources"]}
        if profile != "operator":
            assert verbs == {"get", "list", "watch", "create"}
            assert [r["resources"] for r in rules if "create" in r["verbs"]] == [["pods/exec"]]


def test_names_and_groups_can_be_chosen(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--kube-ovn-namespace", "net-system", "rbac", "--operator", "--group", "it's ops"]) == 0
    loaded = list(yaml.safe_load_all(capsys.readouterr().out))
    kinds = [o["kind"] for o in loaded]
    assert kinds == ["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]
    assert loaded[2]["metadata"]["namespace"] == loaded[3]["metadata"]["namespace"] == "net-system"
    assert loaded[1]["subjects"][0]["name"] == "it's ops"


@pytest.mark.parametrize("profile", PROFILES)
def test_the_files_in_deploy_are_what_the_command_prints(profile: Profile) -> None:
    """After a change of the lists: ``ko-tui rbac --PROFILE > deploy/rbac-PROFILE.yaml``."""
    kept = ROOT / "deploy" / f"rbac-{profile}.yaml"
    assert kept.read_text() == rbac_yaml(rbac_objects(profile))


@given(st.text(st.characters(codec="ascii", exclude_categories=("Cc",)), max_size=30))
def test_cel_strings_mean_their_text(text: str) -> None:
    environment = celpy.Environment()
    assert str(environment.program(environment.compile(cel_string(text))).evaluate({})) == text


@pytest.mark.parametrize("profile", ["read-only", "capture", "probe"])
def test_only_the_listing_of_nftables_runs_beside_kube_proxy(profile: Profile) -> None:
    policy, _binding, role, _ = rbac_objects(profile, namespace="kube-ovn")[-4:]
    assert (role["metadata"]["namespace"], role["rules"][0]["resources"]) == ("kube-system", ["pods/exec"])
    admission = Admission(policy)

    def admits(pod: str, command: str) -> bool:
        return (
            admission.refusal({"command": as_sent(command.split())}, [f"ko-tui:{profile}"], pod=pod) is None
        )

    assert admits("kube-system/kube-proxy-a", "nft -j list table ip6 kube-proxy")
    assert admits("kube-ovn/ovs-ovn-a", "ip addr show")
    assert not admits("kube-system/etcd-a", "nft -j list table ip6 kube-proxy")
    assert not admits("kube-system/kube-proxy-a", "ip addr show")
    assert not admits("kube-system/kube-proxy-a", "nft -j flush table ip6 kube-proxy")
