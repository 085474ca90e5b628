"""The roles that ko-tui needs, and an admission policy that is built from the allow lists.

RBAC controls who may exec, but not which commands, and exec into the Open vSwitch or CNI container is equivalent to
root on its node. The ValidatingAdmissionPolicy closes that gap for a group of users: the API server then admits only
the commands that ko-tui itself would run in read-only mode.

``kubectl apply`` continues after an error, so a file could create a role without its policy. The printed RoleBindings
therefore have no subjects. A second step adds the group, if the policy exists.
"""

import math
import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Literal
from zlib import crc32

import yaml

from ko_tui.backend.access.guard import capture, probe, tables
from ko_tui.backend.access.guard.batch import MAX_COMMANDS, NEXT
from ko_tui.backend.access.guard.expressions import (
    TIME_LIMITED,
    ArgvPattern,
    capture_pattern,
    nft_listing_expression,
    pinger_pattern,
    read_only_patterns,
    script_pattern,
)
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import JsonObject
from ko_tui.util.files import fill_manifests

Profile = Literal["read-only", "capture", "probe", "operator"]
PROFILES: tuple[Profile, ...] = ("read-only", "capture", "probe", "operator")
# Kinds of kubeovn.io that ko-tui shows in addition to KINDS.
OTHER_KINDS = ("dnsnameresolvers",)
_PROXY_NAMESPACE = "kube-system"
_POLICY = "ValidatingAdmissionPolicy"
_MATCH_COST = 980_000  # of the million that the API server allows for one expression


def rbac_yaml(objects: Sequence[JsonObject]) -> str:
    """Return the objects of a profile for ``kubectl apply -f -``, without what :func:`grant_command` adds."""
    comments = [
        "Permissions of ko-tui. Exec into a pod of Kube-OVN's DaemonSets amounts to root on its node."
    ]
    if command := grant_command(objects):
        comments += [
            "Applying this file leaves the group without exec. After each successful apply, run:",
            *command.splitlines(),
        ]
        objects = [{**item, "subjects": []} if item["kind"] == "RoleBinding" else item for item in objects]
    header = "".join(f"# {line}\n" for line in comments)
    return header + "---\n".join(yaml.safe_dump(item, sort_keys=False, width=100_000) for item in objects)


def grant_command(objects: Sequence[JsonObject]) -> str | None:
    """Return the shell command that lets the group exec if its policies exist; None for a profile without any."""
    policies = [item["metadata"]["name"] for item in objects if item["kind"] == _POLICY]
    if not policies:
        return None
    commands = [["kubectl", "get", f"{_POLICY},{_POLICY}Binding".lower(), *policies]]
    commands.append(["sleep", "3"])  # kube-apiserver 1.34 does not enforce a new policy at once
    for item in objects:
        if item["kind"] == "RoleBinding":
            binding = ["rolebinding", item["metadata"]["name"], "-n", item["metadata"]["namespace"]]
            commands.append(["kubectl", "set", "subject", *binding, "--group", item["subjects"][0]["name"]])
    return " &&\n".join(map(shlex.join, commands))


def rbac_objects(
    profile: Profile, *, namespace: str = "kube-system", central_namespace: str = "", group: str = ""
) -> list[JsonObject]:
    """Return the roles of a profile and their bindings to ``group``, which is ``ko-tui:<profile>`` by default.

    All profiles but ``operator`` also get the ValidatingAdmissionPolicy on ``pods/exec`` (Kubernetes 1.30 or later).
    It applies in every namespace, so also in a ``central_namespace``, where ovn-central has its own Role.
    """
    group = group or f"ko-tui:{profile}"
    plurals = [kind.resource.plural for kind in KINDS.values() if kind.resource.group == "kubeovn.io"]
    *roles, operator_rules, central_role, central_binding, central_operator_rules, policy, policy_binding = (
        fill_manifests(
            Path(__file__).with_suffix(".yaml"),
            name=f"ko-tui-{profile}",
            namespace=namespace,
            central_namespace=central_namespace,
            group=group,
            kinds=list(dict.fromkeys((*plurals, *OTHER_KINDS))),
            is_member=f"{cel_string(group)} in request.userInfo.groups",
            is_small_batch=f"size(variables.words.filter(w, w == {cel_string(NEXT)})) <= {MAX_COMMANDS}",
            has_time_limit=_cel_test([ArgvPattern(TIME_LIMITED)]),
            not_known=f"ko-tui: this is not a known read-only command, or it is too long ({policy_revision()}).",
            is_known=_cel_test(profile_patterns(profile)),
        )
    )
    if central_namespace not in ("", namespace):
        roles += [central_role, central_binding]
    for_proxy = [] if _PROXY_NAMESPACE in (namespace, central_namespace) else _proxy_objects(profile, group)
    if profile != "operator":
        return [policy, policy_binding, *roles, *for_proxy]
    namespaced_role = next(role for role in roles if role["kind"] == "Role")
    namespaced_role["rules"] += operator_rules
    central_role["rules"] += central_operator_rules
    return roles  # the policy for kube-proxy would also limit what operators may do by other roles


def policy_revision() -> str:
    """Return a part of the policy's refusal that changes with its commands and the roles. It shows an outdated one."""
    template = Path(__file__).with_suffix(".yaml").read_text(encoding="utf-8").splitlines()
    lines = [line for line in template if not line.lstrip().startswith("#")]
    lines += (pattern.expression for pattern in profile_patterns("probe"))
    return f"revision {crc32(' '.join((*lines, *KINDS)).encode()):08x}"


def _proxy_objects(profile: Profile, group: str) -> list[JsonObject]:
    """Return a Role for exec in the namespace of kube-proxy, after a policy that limits it to listing nftables."""
    return fill_manifests(
        Path(__file__).with_name("rbac_proxy.yaml"),
        name=f"ko-tui-{profile}-nft",
        namespace=_PROXY_NAMESPACE,
        group=group,
        is_member=f"{cel_string(group)} in request.userInfo.groups",
        is_in_namespace=f"request.namespace == {cel_string(_PROXY_NAMESPACE)}",
        is_listing=_cel_test([ArgvPattern(nft_listing_expression())]),
    )


def profile_patterns(profile: Profile) -> list[ArgvPattern]:
    """Return the patterns of the commands that a profile's policy admits."""
    patterns = []
    if profile == "probe":
        patterns += [
            script_pattern(probe.PROGRAM, tables.PROBE),
            *map(pinger_pattern, (tables.PINGER_WITH_TARGETS, tables.PINGER_WITH_BOTH)),
        ]
    if profile in ("capture", "probe"):
        patterns += [script_pattern(capture.PROGRAM, tables.CAPTURE), capture_pattern()]
    return patterns + read_only_patterns()


def with_length_limits(patterns: Sequence[ArgvPattern]) -> Iterator[tuple[ArgvPattern, int]]:
    """Yield each pattern with the length of the longest joined argv that the policy compares with it.

    A match costs a tenth of the text's length times a quarter of the expression's (seen with Kubernetes 1.34). Beyond
    its limit, the API server responds with 422 and the whole expression. Only the last pattern may lack programs.
    """
    costs: Counter[str] = Counter()  # program -> cost of ten characters, for all its patterns so far
    for pattern in patterns:
        earlier = max((costs[program] for program in pattern.programs or costs), default=0)
        cost = earlier + math.ceil(len(pattern.expression) / 4)
        for program in pattern.programs:
            costs[program] = cost
        yield pattern, _MATCH_COST // cost * 10 - 1


def _cel_test(patterns: Sequence[ArgvPattern]) -> str:
    """Return the CEL expression for whether one of the patterns matches."""
    tests = (" && ".join(_conditions(pattern, length)) for pattern, length in with_length_limits(patterns))
    return " || ".join(f"({test})" for test in tests)


def _conditions(pattern: ArgvPattern, max_length: int) -> Iterator[str]:
    if pattern.programs:
        yield f"variables.program in [{', '.join(map(cel_string, pattern.programs))}]"
    if pattern.word:
        yield f"{cel_string(pattern.word)} in variables.words"
    if pattern.pod_prefix:
        yield f"request.name.startsWith({cel_string(pattern.pod_prefix)})"
    yield f"size(variables.line) <= {max_length}"
    yield f"variables.line.matches({cel_string(pattern.expression)})"


def cel_string(text: str) -> str:
    """Return a CEL string literal, a raw one if possible."""
    if "'" not in text and "\n" not in text:
        return f"r'{text}'" if "\\" in text else f"'{text}'"
    escaped = text.replace("\\", "\\\\").replace("'", "\\'").replace("\n", "\\n")
    return f"'{escaped}'"
