"""The options that are not fields of a query: those of every command, of the terminal UI, and of some commands."""

from collections.abc import Iterable, Iterator, Sequence
from types import SimpleNamespace
from typing import Any, NamedTuple

from ko_tui.texts.i18n import LANGUAGES, N_, tr
lazy from ko_tui.util.arguments import GroupedParser


class GlobalOption(NamedTuple):
    """An option; without ``metavar`` and ``choices`` it is a flag. ``group`` is its heading in the help."""

    flag: str
    help: str
    metavar: str = ""
    group: str = ""
    short: str = ""
    choices: tuple[str, ...] = ()
    repeated: bool = False
    default: str | None = ""
    attribute: str = ""

    @property
    def flags(self) -> tuple[str, ...]:
        return (self.short, self.flag) if self.short else (self.flag,)

    @property
    def takes_value(self) -> bool:
        return bool(self.metavar or self.choices)

    @property
    def is_for_live(self) -> bool:
        """Whether it only selects a live cluster, or changes how that is read."""
        return self.group in (_REQUESTS, _OVERRIDES) or self.flag in (
            "--context",
            "--kubeconfig",
            "--central-context",
        )

    @property
    def dest(self) -> str:
        """The name of its value among the parsed options."""
        return self.attribute or self.flag.removeprefix("--").replace("-", "_")

    def settings(self) -> dict[str, Any]:
        """Return the keyword arguments for argparse's ``add_argument``, without the help."""
        if not self.takes_value:
            return {"dest": self.dest, "action": "store_true", "default": False}
        settings = {"dest": self.dest, "metavar": self.metavar or None, "choices": self.choices or None}
        return settings | (
            {"action": "append", "default": []} if self.repeated else {"default": self.default}
        )


_REQUESTS = N_("requests")
_OVERRIDES = N_("in place of the kubeconfig, as in kubectl")
_INSTALLATION = N_("installation")
_HISTORY = N_("history")
_DISPLAY = N_("display")
_WRITE = N_("write access")

NAMESPACE_OPTIONS = (
    GlobalOption(
        "--namespace",
        N_("namespace to use for names that do not include one"),
        "NAMESPACE",
        short="-n",
    ),
    GlobalOption("--all-namespaces", N_("list all namespaces, which is the default without -n"), short="-A"),
)
COMMON_OPTIONS = (
    GlobalOption("--context", N_("kubeconfig context to use"), "CONTEXT"),
    GlobalOption("--kubeconfig", N_("path to the kubeconfig file"), "FILE"),
    *NAMESPACE_OPTIONS,
    GlobalOption(
        "--snapshot",
        N_("read a snapshot, a database file (repeat for both), or their folder"),
        "FILE",
        repeated=True,
    ),
    GlobalOption("--demo", N_("read the built-in demo snapshot")),
    GlobalOption(
        "--allow-write",
        N_("allow commands that change the cluster; each needs confirmation"),
        group=_WRITE,
    ),
    GlobalOption(
        "--read-only-strict", N_("block active probes and all but a short list of commands"), group=_WRITE
    ),
    GlobalOption("--yes", N_("confirm a change to this target without a prompt"), "TARGET", _WRITE),
    GlobalOption("--as", N_("user to impersonate"), "USER", _REQUESTS, attribute="as_user"),
    GlobalOption(
        "--as-group", N_("group to impersonate; may be repeated"), "GROUP", _REQUESTS, repeated=True
    ),
    GlobalOption("--as-uid", N_("UID to impersonate"), "UID", _REQUESTS),
    GlobalOption(
        "--as-user-extra",
        N_("extra field to impersonate; may be repeated"),
        "KEY=VALUE",
        _REQUESTS,
        repeated=True,
    ),
    GlobalOption(
        "--request-timeout",
        N_("time limit for a request (default: 60s) and a read in a pod (8s)"),
        "TIME",
        _REQUESTS,
    ),
    GlobalOption(
        "--discovery-timeout",
        N_("time to wait for a database leader or a node's OVS pod (default: 0)"),
        "TIME",
        _REQUESTS,
    ),
    GlobalOption("--timeout", N_("time limit for a whole command (default: none)"), "TIME"),
    GlobalOption(
        "--kuberc",
        N_("file with kubectl's policy for credential plugins (default: KUBERC)"),
        "FILE",
        _REQUESTS,
    ),
    GlobalOption("--cache-dir", N_("directory of the disk cache"), "DIR", _REQUESTS),
    GlobalOption("--no-cache", N_("do not read or write the disk cache of OVN's databases"), group=_REQUESTS),
    GlobalOption("--cluster", N_("kubeconfig cluster to use"), "CLUSTER", _OVERRIDES),
    GlobalOption("--user", N_("kubeconfig user to use"), "USER", _OVERRIDES),
    GlobalOption("--server", N_("address of the API server"), "URL", _OVERRIDES, short="-s"),
    GlobalOption("--tls-server-name", N_("name to verify in the server's certificate"), "NAME", _OVERRIDES),
    GlobalOption("--certificate-authority", N_("CA certificates for the API server"), "FILE", _OVERRIDES),
    GlobalOption(
        "--insecure-skip-tls-verify", N_("do not verify the server's certificate"), group=_OVERRIDES
    ),
    GlobalOption("--proxy-url", N_("proxy for the API server"), "URL", _OVERRIDES),
    GlobalOption("--disable-compression", N_("request uncompressed responses"), group=_OVERRIDES),
    GlobalOption("--client-certificate", N_("client certificate for TLS"), "FILE", _OVERRIDES),
    GlobalOption("--client-key", N_("key of the client certificate"), "FILE", _OVERRIDES),
    GlobalOption("--token", N_("bearer token for the API server"), "TOKEN", _OVERRIDES),
    GlobalOption(
        "--kube-ovn-namespace",
        N_("namespace of Kube-OVN (default: KUBE_OVN_NS, else detected)"),
        "NAMESPACE",
        _INSTALLATION,
        default=None,
    ),
    GlobalOption(
        "--central-context",
        N_("kubeconfig context where ovn-central runs, if in another cluster"),
        "CONTEXT",
        _INSTALLATION,
    ),
    GlobalOption(
        "--central-namespace",
        N_("namespace of ovn-central, if it has its own (default: detected)"),
        "NAMESPACE",
        _INSTALLATION,
    ),
    GlobalOption(
        "--history",
        N_("an earlier snapshot, for a longer history; may be repeated"),
        "FILE",
        _HISTORY,
        repeated=True,
    ),
    GlobalOption(
        "--lang", N_("language of the output (default: from the locale)"), group=_DISPLAY, choices=LANGUAGES
    ),
    GlobalOption("--config", N_("configuration file"), "FILE", _DISPLAY),
)
"""Every command takes these, before or after its name."""

LARGE = GlobalOption(
    "--large", N_("read a database log of more than 100 MB without confirmation"), group=_HISTORY
)

SCREEN_OPTIONS = (
    *COMMON_OPTIONS,
    GlobalOption(
        "--command", N_("open the UI with this command, such as 'why prod/api'"), "COMMAND", _DISPLAY
    ),
    GlobalOption("--dashboard", N_("show only Status, for a wall display"), group=_DISPLAY),
    GlobalOption(
        "--theme", N_("theme name; ansi uses the colours of the terminal"), "THEME", _DISPLAY, default=None
    ),
)

_VALUE_FLAGS = frozenset(flag for option in SCREEN_OPTIONS if option.takes_value for flag in option.flags) | {
    "-o",
    "--output",
    "-l",
    "--selector",
    "--field-selector",
    "--sort-by",
}

_SWITCHES = [
    option.flag for option in COMMON_OPTIONS if option.group == _OVERRIDES and not option.takes_value
]


def optional_options(flags: Sequence[str]) -> list[GlobalOption]:
    """Return the options that a query names in its ``cluster_options``."""
    return [LARGE] if LARGE.flag in flags else []


def default_args() -> SimpleNamespace:
    """Return what the parser of the terminal UI makes of no arguments."""
    settings = (option.settings() for option in SCREEN_OPTIONS)
    return SimpleNamespace(**{setting["dest"]: setting["default"] for setting in settings})


def find_command(args: Sequence[str]) -> int | None:
    """Return the index of the first word that is neither an option nor the value of one."""
    is_value = False
    for index, arg in enumerate(args):
        if not is_value and not arg.startswith("-"):
            return index
        is_value = not is_value and arg in _VALUE_FLAGS
    return None


def peek_option(args: Sequence[str], flag: str) -> str:
    """Return the value of an option before the arguments are parsed; "" if it is not given."""
    for index, arg in enumerate(args):
        if arg.partition("=")[0] == flag:
            return arg.partition("=")[2] or "".join(args[index + 1 : index + 2])
    return ""


def in_long_form(args: Sequence[str]) -> list[str]:
    """Return a command line with kubectl's other spellings of its global options replaced.

    These are ``--FLAG=true`` and ``--FLAG=false``, and ``-s`` before the command, which may have a ``-s`` of its own.
    """
    position = find_command(args)
    words = []
    for index, arg in enumerate(args):
        flag, _, value = arg.partition("=")
        if flag in _SWITCHES and value in ("true", "false") and "--" not in args[:index]:
            words += [flag] if value == "true" else []
        else:
            words.append(f"--server{arg[2:]}" if flag == "-s" and index < (position or 0) else arg)
    return words


def select_options(args: Sequence[str], options: Sequence[GlobalOption]) -> list[str]:
    """Return the arguments that are among ``options``, with their values."""
    return [arg for arg, is_among in _marked(args, options) if is_among]


def without_options(args: Sequence[str], options: Sequence[GlobalOption]) -> list[str]:
    """Return the arguments that :func:`select_options` leaves out."""
    return [arg for arg, is_among in _marked(args, options) if not is_among]


def _marked(args: Sequence[str], options: Sequence[GlobalOption]) -> Iterator[tuple[str, bool]]:
    takes_value = {flag: option.takes_value for option in options for flag in option.flags}
    is_value = False
    for arg in args:
        yield arg, is_value or arg.partition("=")[0] in takes_value
        is_value = not is_value and takes_value.get(arg, False)


def add_global_options(parser: GroupedParser, options: Iterable[GlobalOption]) -> None:
    """Add options to a parser, each under its heading. A command keeps its own flags, such as ``tcpdump -A``."""
    for option in options:
        flags = [flag for flag in option.flags if flag not in parser.flags]
        parser.group(option.group).add_argument(*flags, help=str(tr(option.help)), **option.settings())
