"""The roles that ko-tui needs, and an admission policy that is built from the allow lists.

RBAC controls who may exec, but not which commands, and exec into the Open vSwitch or CNI container is equivalent to
root on its node. The ValidatingAdmissionPolicy closes that gap for a group of users: the API server then admits only
the commands that ko-tui itself would run in read-only mode.
"""

from __future__ import annotations

from pathlib import Path
from typing import Literal

import yaml

from ko_tui.backend.access.guard import capture, probe, tables
from ko_tui.backend.access.guard.batch import MAX_COMMANDS, NEXT
from ko_tui.backend.access.guard.expressions import (
    ArgvPattern,
    capture_pattern,
    nft_listing_expression,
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


def rbac_yaml(
    profile: Profile, *, namespace: str = "kube-system", central_namespace: str = "", group: str = ""
) -> str:
    """Return the objects of a profile as one YAML stream for ``kubectl apply -f -``."""
    header = (
        f"# Permissions of ko-tui, profile {profile}.\n"
        "# Note: exec into a pod of Kube-OVN's DaemonSets can amount to root on its node. Without the\n"
        "# admission policy, ko-tui's read-only mode guards against mistakes, not against the user.\n"
    )
    manifests = rbac_objects(profile, namespace=namespace, central_namespace=central_namespace, group=group)
    return header + "---\n".join(
        yaml.safe_dump(manifest, sort_keys=False, width=100_000) for manifest in manifests
    )


def rbac_objects(
    profile: Profile, *, namespace: str = "kube-system", central_namespace: str = "", group: str = ""
) -> list[JsonObject]:
    """Return the roles of a profile and their bindings to ``group``, which is ``ko-tui:<profile>`` by default.

    All profiles but ``operator`` also get the ValidatingAdmissionPolicy on ``pods/exec`` (Kubernetes 1.30 or later).
    It applies in every namespace, so also in a ``central_namespace``, where ovn-central has its own Role.
    """
    group = group or f"ko-tui:{profile}"
    plurals = [kind.resource.plural for kind in KINDS.values() if kind.resource.group == "kubeovn.io"]
    patterns = read_only_patterns()
    if profile == "probe":
        patterns.insert(0, script_pattern(probe.PROGRAM, tables.PROBE))
    if profile in ("capture", "probe"):
        patterns = [script_pattern(capture.PROGRAM, tables.CAPTURE), *patterns, capture_pattern()]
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
            is_known=" || ".join(map(_cel_test, patterns)),
        )
    )
    if central_namespace not in ("", namespace):
        roles += [central_role, central_binding]
    for_proxy = [] if _PROXY_NAMESPACE in (namespace, central_namespace) else _proxy_objects(profile, group)
    if profile != "operator":
        return [*roles, policy, policy_binding, *for_proxy]
    namespaced_role = next(role for role in roles if role["kind"] == "Role")
    namespaced_role["rules"] += operator_rules
    central_role["rules"] += central_operator_rules
    return roles  # the policy for kube-proxy would also limit what operators may do by other roles


def _proxy_objects(profile: Profile, group: str) -> list[JsonObject]:
    """Return a Role for exec in the namespace of kube-proxy, after a policy that limits it to listing nftables."""
    return fill_manifests(
        Path(__file__).with_name("rbac_proxy.yaml"),
        name=f"ko-tui-{profile}-nft",
        namespace=_PROXY_NAMESPACE,
        group=group,
        is_member=f"{cel_string(group)} in request.userInfo.groups",
        is_in_namespace=f"request.namespace == {cel_string(_PROXY_NAMESPACE)}",
        is_listing=rf"object.command.join('\x1f').matches({cel_string(nft_listing_expression())})",
    )


def _cel_test(pattern: ArgvPattern) -> str:
    """Return the CEL test for a pattern. Testing for the program first avoids the cost of the long expressions."""
    match = f"variables.line.matches({cel_string(pattern.expression)})"
    programs = ", ".join(map(cel_string, pattern.programs))
    return f"(variables.words.exists(w, w in [{programs}]) && {match})" if programs else match


def cel_string(text: str) -> str:
    """Return a CEL string literal, a raw one if possible."""
    if "'" not in text and "\n" not in text:
        return f"r'{text}'" if "\\" in text else f"'{text}'"
    escaped = text.replace("\\", "\\\\").replace("'", "\\'").replace("\n", "\\n")
    return f"'{escaped}'"
