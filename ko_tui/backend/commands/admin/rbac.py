"""``ko-tui rbac``: the permissions that ko-tui needs, as YAML to apply."""

from collections.abc import Iterator
from textwrap import TextWrapper
from typing import Annotated, ClassVar

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.pods import DEFAULT_NAMESPACE
from ko_tui.backend.access.guard.check import read_only_commands
from ko_tui.backend.access.guard.rbac import Profile, grant_command, rbac_objects, rbac_yaml
from ko_tui.backend.access.guard.tables import FIXED, PINGER
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Query, TextResult, option
from ko_tui.texts.i18n import for_shell, tr

_INDENT = "    "


class Rbac(Query[TextResult], frozen=True):
    """Print the RBAC that ko-tui needs, and an admission policy that limits its users to read-only commands."""

    read_only: Annotated[bool, option("read-only access (the default)", exclusive=True)] = False
    capture: Annotated[bool, option("read-only access, and packet captures", exclusive=True)] = False
    probe: Annotated[bool, option("also captures, trace --probe and diagnose IPPorts", exclusive=True)] = (
        False
    )
    operator: Annotated[
        bool, option("also restart, kick, restore, and diagnose with probes", exclusive=True)
    ] = False
    explain: Annotated[bool, option("list the commands that may run read-only")] = False
    group: Annotated[str, option("the group to bind (default: ko-tui:PROFILE)")] = ""

    output_formats: ClassVar = ()
    conflicts: ClassVar = {"--explain": ("--capture", "--probe", "--operator", "--group")}

    @property
    def profile(self) -> Profile:
        if self.operator:
            return "operator"
        if self.probe:
            return "probe"
        return "capture" if self.capture else "read-only"

    def uses_cluster(self, options: SessionOptions) -> bool:
        return False

    def execute_offline(self, options: SessionOptions, cancel: Cancel, frontend: Frontend) -> TextResult:
        if self.explain:
            return TextResult("".join(f"{line}\n" for line in _allow_list()), ok=True)
        namespace = options.kube_ovn_namespace or DEFAULT_NAMESPACE
        if not options.kube_ovn_namespace:
            frontend.note(
                tr(
                    "These roles are for Kube-OVN in {namespace}. For another namespace, add --kube-ovn-namespace.",
                    namespace=namespace,
                )
            )
        objects = rbac_objects(
            self.profile, namespace=namespace, central_namespace=options.central_namespace, group=self.group
        )
        if command := grant_command(objects):
            frontend.note(tr("Step 1: apply this output. Step 2: if that succeeds, grant exec to the group:"))
            for line in command.splitlines():
                frontend.detail(f"  {for_shell(line)}")
        return TextResult(rbac_yaml(objects), ok=True)


def _allow_list() -> Iterator[str]:
    """Yield the commands that may run read-only: those of each tool, then the fixed ones."""
    for tool, commands in read_only_commands().items():
        wrapper = TextWrapper(100, f"{tool}: ", _INDENT, break_on_hyphens=False)
        yield wrapper.fill(" ".join(commands))
    yield "Other commands, with a regular expression for each word:"
    for entry in (*FIXED, PINGER):
        yield _INDENT + " ".join(entry.words)
