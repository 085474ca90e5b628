"""The commands of the ``kubectl ko`` of Kube-OVN 1.17, as aliases. Source: kube-ovn docs/kubectl-ko.md.

An alias only rewrites words, so the parser, the guard and the confirmation of its command apply.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import takewhile
from typing import NamedTuple

from ko_tui.errors import UsageError
from ko_tui.syntax.global_options import COMMON_OPTIONS, in_long_form, select_options, without_options
from ko_tui.syntax.plugin_targets import capture_words, inspect_words, trace_words
from ko_tui.texts.i18n import tr


class Flag(NamedTuple):
    """A flag with a value, which becomes that of ``option``, or else an argument. ``convert`` raises UsageError."""

    option: str = ""
    convert: Callable[[str], str] = str
    default: str = ""
    is_required: bool = False
    is_repeated: bool = False


class Alias(NamedTuple):
    """The words of a ``command``, and the flags that differ from its own. One without a value maps to a word,
    or to "" if the command always does that.
    """

    command: str
    flags: Mapping[str, Flag | str] = {}
    rewrite: Callable[[Sequence[str], Sequence[str]], list[str]] | None = (
        None  # of the words before and after --
    )


def _endpoint(url: str) -> str:
    if parts := re.fullmatch(r"(tcp|udp)://(?:([\d.]+)|\[([\w:.]+)\]):(\d+)", url):
        return "-".join(filter(None, parts.groups()))
    raise UsageError(
        tr("{part!r} is not a valid target.", part=url), tr("Use tcp://IP:PORT or udp://IP:PORT.")
    )


_ON_NODE = {"--node": Flag(is_required=True)}
_READ_ONLY = {"--read-only": "--no-probes"}
ALIASES: Mapping[str, Alias] = {
    **{f"exec {tool}": Alias(tool.replace("-", "")) for tool in ("nbctl", "sbctl", "ic-nbctl", "ic-sbctl")},
    **{f"exec {tool}": Alias(tool, _ON_NODE) for tool in ("vsctl", "ofctl", "dpctl", "appctl")},
    "db health": Alias("nb dbstatus"),
    **{
        f"db {words}": Alias(words)
        for words in ("nb status", "sb status", "nb kick", "sb kick", "nb restore")
    },
    **{f"db {words}": Alias(words, {"--output": Flag()}) for words in ("nb backup", "sb backup")},
    "trace": Alias("trace", rewrite=trace_words),
    "capture": Alias("tcpdump", rewrite=capture_words),
    "network inspect": Alias("whois", rewrite=inspect_words),
    "diagnose cluster": Alias("diagnose all", _READ_ONLY),
    "diagnose node": Alias("diagnose node", _READ_ONLY),
    "diagnose subnet": Alias("diagnose subnet", _READ_ONLY),
    "diagnose connectivity": Alias(
        "diagnose IPPorts", {"--target": Flag(convert=_endpoint, is_required=True, is_repeated=True)}
    ),
    "diagnose environment": Alias("env-check"),
    "logs": Alias("log", {"--component": Flag(default="all"), "--strict": ""}),
    "restart": Alias("reload"),
    "acl decode": Alias("acl-sample decode"),
    "acl listen": Alias("acl-sample listen"),
}
FIRST_WORDS = tuple(name.split()[0] for name in ALIASES)
_GROUPS = ("db", "acl", "exec", "network")  # first words that are not commands themselves
_HELP = {"-h", "--help"}


def expand_alias(args: Sequence[str]) -> list[str]:
    """Return a command line in the words of ko-tui; unchanged if it has no alias. Raises UsageError."""
    given = in_long_form(args)
    args = list(_with_split_flags(given))
    end = args.index("--") if "--" in args else len(args)
    words = _with_tool_first(sorted(without_options(args[:end], COMMON_OPTIONS), key=_HELP.__contains__))
    name = _alias_name(words)
    if not name:
        _refuse_exec_in_pod(words, is_complete=end < len(args))
        return given
    alias = ALIASES[name]
    command = alias.command.split()
    options = select_options(args[:end], COMMON_OPTIONS)
    if _HELP.intersection(words):
        return [*options, "--help", command[0]]
    _refuse_bare_yes(args[:end])
    if alias.rewrite:
        return [*options, *alias.rewrite(words[len(name.split()) :], args[end + 1 :])]
    translated, others = _translate_flags(name, words[len(name.split()) :])
    if name == "logs" and _is_for_pod(others):
        return given
    if words[0] != "exec":
        return [*options, *command, *translated, *others, *args[end:]]
    if others:
        raise UsageError(
            tr("{command} does not take {word}.", command=name, word=others[0].partition("=")[0]),
            tr("Put the arguments of the tool after --."),
        )
    return [*options, *command, *translated, *args[end + 1 :]]


def _with_split_flags(args: Sequence[str]) -> Iterator[str]:
    """Yield the words with ``-nVALUE`` and ``-oVALUE`` as two, up to ``--``. tcpdump has its own ``-nn``."""
    for index, arg in enumerate(args):
        if re.fullmatch(r"-[no][^=].*", arg) and not arg.startswith("-nn") and "--" not in args[:index]:
            yield from (arg[:2], arg[2:])
        else:
            yield arg


def _with_tool_first(words: list[str]) -> list[str]:
    """Return ``exec --node NODE TOOL`` as ``exec TOOL --node NODE``."""
    is_last = words[:1] == ["exec"] and f"exec {words[-1]}" in ALIASES
    return ["exec", words[-1], *words[1:-1]] if is_last else words


def group_help(args: Sequence[str]) -> str:
    """Return the aliases of a group with their commands, for a line such as ``db --help``; otherwise ""."""
    words = [word for word in without_options(args, COMMON_OPTIONS) if word not in _HELP]
    if not (words and words[0] in _GROUPS and _HELP.intersection(args)):
        return ""
    prefix = " ".join(words) + " "
    return "\n".join(
        f"{name:16}ko-tui {alias.command}" for name, alias in ALIASES.items() if name.startswith(prefix)
    )


def _is_for_pod(words: Sequence[str]) -> bool:
    """Return whether the words after ``logs`` are those of ``kubectl logs``."""
    return bool(words) and words[0] != "-o" and not words[0].startswith("--")


def _alias_name(words: list[str]) -> str:
    if words[:1] == ["trace"] and not any(word.partition("=")[0] == "--target" for word in words):
        return ""  # ko-tui's own form
    for name in ALIASES:
        if list(words[: name.count(" ") + 1]) == name.split():
            return name
    if words and words[0] in ("db", "acl", "network"):
        names = ", ".join(name for name in ALIASES if name.startswith(f"{words[0]} "))
        raise UsageError(
            tr("Unknown command: {words}.", words=" ".join(takewhile(str.isalpha, words))),
            tr("Use one of: {names}.", names=names),
        )
    return ""


def _refuse_exec_in_pod(words: Sequence[str], *, is_complete: bool) -> None:
    if is_complete and words[:1] == ["exec"]:
        raise UsageError(
            tr("ko-tui does not run commands in pods."),
            tr("Use kubectl exec. To check a connection: ko-tui trace SOURCE DESTINATION:PORT"),
        )


def _refuse_bare_yes(args: Sequence[str]) -> None:
    for word, following in zip(args, [*args[1:], "-"], strict=True):
        if word == "--yes" and following.startswith("-"):
            raise UsageError(
                tr("--yes needs the name of the target."), tr("Omit it to see the plan and that name.")
            )


def _translate_flags(name: str, words: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the words for the flags with values, and the others, which are left to the parser of the command."""
    flags = ALIASES[name].flags
    values: dict[str, list[str]] = {}
    others = []
    remaining = iter(words)
    for word in remaining:
        key, sign, value = word.partition("=")
        if isinstance(flags.get(key), Flag):
            values.setdefault(key, []).append(value if sign else next(remaining, ""))
        else:
            others.append(str(flags.get(word, word)))
    translated: list[str] = []
    for key, flag in flags.items():
        if isinstance(flag, Flag):
            translated += _flag_words(key, flag, values.get(key, []))
    return translated, list(filter(None, others))


def _flag_words(key: str, flag: Flag, values: Sequence[str]) -> Iterator[str]:
    if any(value[:1] in ("", "-") for value in values) or (flag.is_required and not values):
        raise UsageError(tr("Specify {option} with a value.", option=key))
    if len(values) > 1 and not flag.is_repeated:
        raise UsageError(tr("Specify {option} only once.", option=key))
    if value := ",".join(map(flag.convert, values)) or flag.default:
        yield f"{flag.option}={value}" if flag.option else value
