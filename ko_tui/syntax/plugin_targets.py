"""The words of ko-tui for the commands of ``kubectl ko`` that take a TARGET: trace, capture and network inspect.

Source: kube-ovn 1.17.6, pkg/ko/network.go and source_ref.go. Words that are not the plugin's are left to the parser.
"""

from collections.abc import Sequence

from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr

_KINDS = {
    **dict.fromkeys(("svc", "service", "services"), "svc-pod"),
    **dict.fromkeys(("rc", "replicationcontroller", "replicationcontrollers"), "replicationcontroller"),
    **dict.fromkeys(("lsp", "logicalswitchport", "logicalswitchports"), "lsp"),
    **dict.fromkeys(("lrp", "logicalrouterport", "logicalrouterports"), "lrp"),
    "localnet": "localnet",
}
_PORT_KINDS = ("lsp/", "lrp/", "localnet/")
_TRACE_FLAGS = (
    "--target",
    "--protocol",
    "--dst-port",
    "--arp-op",
    "--dst-mac",
    "--source-ip",
    "--source-mac",
)
_ENGINES = {"": [], "all": [], "ovn": ["--ovn-only"]}


def trace_words(words: Sequence[str], rest: Sequence[str]) -> list[str]:
    """Return the command for ``trace TARGET --target IP ...``. Raises UsageError."""
    target, flags, others = _split(words, (*_TRACE_FLAGS, "--engine", "--node"))
    protocol = flags["--protocol"] or "icmp"
    _require("--arp-op", flags, is_met=protocol == "arp", need="--protocol arp")
    _require("--dst-port", flags, is_met=protocol in ("tcp", "udp", "sctp"), need="--protocol tcp|udp")
    _require("--node", flags, is_met=flags["--engine"] != "ovn", need="--engine all")
    if flags["--engine"] == "all" and target.startswith("lrp/"):
        raise UsageError(tr("A router port is on no node."), tr("Use --engine ovn."))
    settings = {
        "dst-mac": flags["--dst-mac"],
        "src-ip": flags["--source-ip"],
        "src-mac": flags["--source-mac"],
    }
    packet = [flags["--target"].removeprefix("addr/"), protocol, flags["--dst-port"], flags["--arp-op"]]
    return [
        "trace",
        _on_node(target, flags),
        *filter(None, packet),
        *(f"{name}={value}" for name, value in settings.items() if value),
        *_ENGINES.get(flags["--engine"], ["--engine", flags["--engine"]]),
        *(["--ovs"] if flags["--node"] else []),
        *others,
        *rest,
    ]


def capture_words(words: Sequence[str], rest: Sequence[str]) -> list[str]:
    """Return the command for ``capture TARGET ... -- ARGS``. Raises UsageError."""
    target, flags, others = _split(words, ("--node", "--observe-at"))
    _require("--observe-at", flags, is_met=target.startswith("lrp/"), need="lrp/NAME")
    if observed := flags["--observe-at"]:
        target += "@" + _target(observed).removeprefix("lsp/")
    target = _on_node(target, flags)
    if "-D" in rest:
        return [
            "whois",
            target,
            "--interfaces",
            *others,
            *(word for word in rest if word not in ("-D", "-n", "-nn")),
        ]
    return ["tcpdump", target, *others, *rest]


def inspect_words(words: Sequence[str], rest: Sequence[str]) -> list[str]:
    """Return the command for ``network inspect TARGET``. Raises UsageError."""
    target, flags, others = _split(words, ("-o", "--output"))
    output = flags["--output"] or flags["-o"]
    return [
        "whois",
        target,
        "--interfaces",
        *([] if output in ("", "table") else ["-o", output]),
        *others,
        *rest,
    ]


def _split(words: Sequence[str], names: Sequence[str]) -> tuple[str, dict[str, str], list[str]]:
    """Return the target, the last value of each flag in ``names`` or "", and the other words."""
    flags = dict.fromkeys(names, "")
    target = ""
    others: list[str] = []
    remaining = iter(words)
    for word in remaining:
        name, sign, value = word.partition("=")
        if name in flags:
            flags[name] = value if sign else next(remaining, "")
            if flags[name][:1] in ("", "-"):
                raise UsageError(tr("Specify {option} with a value.", option=name))
        elif target or others or word.startswith("-"):  # after another option, it may be the value of that
            others.append(word)
        else:
            target = word
    if not target:
        raise UsageError(
            tr("Missing target."), tr("Put it after the command, such as pod/web or node/worker.")
        )
    return _target(target), flags, others


def _target(text: str) -> str:
    """Return the name of ko-tui for a TARGET. A bare name is a pod, and a Service stands for one of its pods."""
    kind, slash, name = text.partition("/")
    if not slash:
        return f"pod/{text}"
    return f"{_KINDS.get(kind.lower(), kind)}/{name}"


def _on_node(target: str, flags: dict[str, str]) -> str:
    _require("--node", flags, is_met=target.startswith(_PORT_KINDS), need="localnet/SUBNET, lsp/NAME")
    return f"{target}@{flags['--node']}" if flags["--node"] else target


def _require(option: str, flags: dict[str, str], *, is_met: bool, need: str) -> None:
    if flags[option] and not is_met:
        raise UsageError(tr("{option} works only with: {need}", option=option, need=need))
