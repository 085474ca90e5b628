"""The options of a session. This module imports little, so that a refused command ends quickly."""

import os
import re
import shlex
from collections.abc import Iterable
lazy import argparse

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.guard.modes import Mode
from ko_tui.backend.access.kube.overrides import Overrides
from ko_tui.command_list import QUERIES
from ko_tui.errors import ConflictingOptionsError, UsageError
from ko_tui.texts.i18n import tr
from ko_tui.util.durations import parse_duration
from ko_tui.util.regex import regex

# Matches after "kubectl" if ovn-central is named before the next kubectl command. Such a command needs the context
# of --central-context, because ovn-central then runs in another cluster.
_TARGETS_OVN_CENTRAL = regex(r"(?:(?!kubectl ).)*?\bovn-central\b")
_TOOL = regex(r"(?: --allow-write)? \w+ctl ")
_KUBECTL_VERBS = (
    "annotate|apply|auth|cp|create|delete|describe|edit|exec|get|label|logs|patch|rollout|scale|set"
)
# The start of a command without a cluster, or with only a context. "kubectl ko" and "ko-tui" alone are only names.
_PROGRAM = regex(
    rf"(?<![\w/-])(?:kubectl(?= (?:{_KUBECTL_VERBS}) )"
    rf"|ko-tui(?: --context (?P<context>[\w@%+=:,./-]+|'[^']+'))?(?= (?:--allow-write|{'|'.join(QUERIES)})(?![\w-])))"
)
# Matches after "ko-tui" if a snapshot cannot answer the command. It has the rows of both databases, but of the tools
# on nodes only the output that ko-tui itself has read.
_NEEDS_LIVE_CLUSTER = regex(
    r" (?:--allow-write|follow|tcpdump|log|reload|cleanup|env-check|tuning|preflight|snapshot save"
    r"|diagnose node|[ns]b (?:backup|kick|restore)|(?:vs|of|dp|app|ic[ns]b)ctl"
    r"|[ns]bctl (?!(?:list|find|get|show|(?:l[srb]|l[sr]p|acl|qos|lflow)(?:-\w+)?-list)\b)[a-z]+"
    r"|\w+(?: [^\s。]*[^\s.,;。])* --(?:probe|for))\b"
)
_ANY_LIVE_CONTEXT = (
    "LIVE_CLUSTER"  # a placeholder: the current context may be another cluster than the saved one
)


def _default_log_seconds() -> int:
    text = os.environ.get("KO_TUI_LOG_SECONDS", "")
    return int(text) if text.isdecimal() and len(text) < 9 else 3600


class SessionTiming(Struct, frozen=True):
    """The seconds for which a session waits: for one database server before it queries others, and for changes."""

    head_start: float = 1.0  # only the labelled leader is queried
    opening: float = 1.5  # a single object is requested only then, if the list of its kind is on its way
    probe: float = 2.0  # how much longer than the leader a follower may take to respond
    slow: float = 2.0  # after a read from a database server that takes this long, automatic refreshes pause
    settle: float = 3.0  # before a new fault is read again, since the controller may just be writing


class SessionOptions(Struct, frozen=True):
    """The cluster, the user and the mode of a session. Empty means "as kubectl would"."""

    kubeconfig: str = ""
    context: str = ""
    central_context: str = ""  # where ovn-central runs, if in another cluster
    central_namespace: str = ""  # of ovn-central; found when empty
    namespace: str = ""  # of the pods and Services that are named without one
    kube_ovn_namespace: str = ""  # found by labels when empty
    snapshot: str = ""  # a file or folder: a saved cluster instead of a live one
    more_files: tuple[str, ...] = ()  # of a repeated --snapshot: the other database
    history: tuple[str, ...] = ()  # earlier snapshots of the cluster
    demo: bool = False
    mode: Mode = "read-only"
    as_user: str = ""
    as_groups: tuple[str, ...] = ()
    as_uid: str = ""
    as_user_extra: tuple[str, ...] = ()  # KEY=VALUE
    overrides: Overrides = field(default_factory=Overrides)  # of ``context`` only
    kuberc: str = ""
    cache_dir: str = ""
    discovery_timeout: float = 0.0  # seconds to wait for a leader or a pod that is missing
    request_timeout: float = 0.0  # seconds; with 0, each request and command has its own limit
    config: str = ""  # the configuration file, if not the default one
    no_cache: bool = False  # keep no copy of the databases on disk
    is_long_lived: bool = False  # true in the terminal UI
    log_seconds: int = field(default_factory=_default_log_seconds)  # for which a logged message counts
    timing: SessionTiming = field(default_factory=SessionTiming)

    @property
    def invocation(self) -> str:
        """``ko-tui`` with the options that select this session's cluster and user."""
        return self._with_flags("ko-tui", "")

    def add_cluster_flags(self, text: str) -> str:
        """Return a text with the options that select this cluster and user in each command that has none.

        If this is a snapshot, a command that cannot run on it gets ``--context LIVE_CLUSTER`` instead. A command that
        names only a context keeps it. Front ends pass this to ``i18n.set_cluster_flags``.
        """
        return _PROGRAM.sub(self._aim, text)

    def _aim(self, match: re.Match[str]) -> str:
        program = match[0].partition(" ")[0]
        rest = match.string[match.end() :]
        context = shlex.split(match["context"])[0] if match["context"] else ""
        is_saved = self.snapshot or self.demo
        if is_saved and not context and (program == "kubectl" or _NEEDS_LIVE_CLUSTER.match(rest)):
            context = _ANY_LIVE_CONTEXT
        is_other = context and (is_saved or context != self.context)
        return (self._for_context(context) if is_other else self)._with_flags(program, rest)

    def _for_context(self, context: str) -> SessionOptions:
        """Return the options for another live cluster of the same kubeconfig."""
        live = replace(self, snapshot="", more_files=(), history=(), demo=False)
        return replace(live, context=context, central_context="", overrides=Overrides())

    def _with_flags(self, program: str, rest: str) -> str:
        """Return a program with this session's options. ``rest`` is the text that follows it."""
        if self.central_context and program == "kubectl" and _TARGETS_OVN_CENTRAL.match(rest):
            return self._for_context(self.central_context)._with_flags(program, rest)
        values = {
            "--kubeconfig": self.kubeconfig,
            "--context": self.context,
            "--as": self.as_user,
            "--as-uid": self.as_uid,
            "--kuberc": self.kuberc,
        }
        words = _as_words([*values.items(), *(("--as-group", group) for group in self.as_groups)])
        words += (
            _as_words(("--as-user-extra", extra) for extra in self.as_user_extra) + self.overrides.words()
        )
        if program == "ko-tui":
            words += self._ko_tui_options(is_tool=bool(_TOOL.match(rest)))
        return shlex.join([program, *words])

    def _ko_tui_options(self, *, is_tool: bool) -> list[str]:
        """Return the options that select this session's cluster and that kubectl does not get."""
        values = {
            "--central-context": self.central_context,
            "--central-namespace": self.central_namespace,
            "--kube-ovn-namespace": self.kube_ovn_namespace,
            "--namespace": "" if is_tool else self.namespace,  # it has no effect on a tool
            "--snapshot": self.snapshot,
        }
        words = _as_words([*values.items(), *(("--snapshot", file) for file in self.more_files)])
        if self.demo and not self.snapshot:
            words.append("--demo")
        if self.no_cache:
            words.append("--no-cache")
        return words + _as_words(("--history", file) for file in self.history)


def _as_words(options: Iterable[tuple[str, str]]) -> list[str]:
    """Return the name and the value of each option that has a value."""
    return [word for name, value in options if value for word in (name, value)]


def kube_ovn_namespace(args: argparse.Namespace) -> str:
    """Return Kube-OVN's namespace as the option or else KUBE_OVN_NS gives it; "" when neither does."""
    given: str | None = args.kube_ovn_namespace
    return os.environ.get("KUBE_OVN_NS", "") if given is None else given


def optional_seconds(text: str, option: str) -> float:
    """Return a duration in seconds; 0 for "" and for zero. Raises UsageError."""
    return 0.0 if text in ("", "0", "0s", "0m", "0h") else parse_duration(text, option)


def session_options(args: argparse.Namespace) -> SessionOptions:
    """Return the options of a session from those of the command line. Raises UsageError."""
    if args.demo and args.snapshot:
        raise ConflictingOptionsError("--demo", "--snapshot")
    if args.certificate_authority and args.insecure_skip_tls_verify:
        raise ConflictingOptionsError("--certificate-authority", "--insecure-skip-tls-verify")
    if not all(extra.find("=") > 0 for extra in args.as_user_extra):
        raise UsageError(tr("--as-user-extra needs KEY=VALUE."))
    mode: Mode = "allow-write" if args.allow_write else "read-only"
    if args.read_only_strict:
        mode = "strict"
    return SessionOptions(
        kubeconfig=args.kubeconfig,
        context=args.context,
        central_context=args.central_context,
        central_namespace=args.central_namespace,
        namespace="" if args.all_namespaces else args.namespace,
        kube_ovn_namespace=kube_ovn_namespace(args),
        snapshot=next(iter(args.snapshot), ""),
        more_files=tuple(args.snapshot[1:]),
        history=tuple(args.history),
        demo=args.demo,
        mode=mode,
        as_user=args.as_user,
        as_groups=tuple(args.as_group),
        as_uid=args.as_uid,
        as_user_extra=tuple(args.as_user_extra),
        overrides=Overrides(*(getattr(args, name) for name in Overrides.__struct_fields__)),
        kuberc=args.kuberc,
        cache_dir=args.cache_dir,
        discovery_timeout=optional_seconds(args.discovery_timeout, "--discovery-timeout"),
        request_timeout=optional_seconds(args.request_timeout, "--request-timeout"),
        config=args.config,
        no_cache=args.no_cache,
    )
