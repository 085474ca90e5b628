"""The script that runs several small reads with one exec, and its arguments."""

import re
from collections.abc import Iterable, Sequence
from functools import lru_cache
from urllib.parse import quote_plus

from ko_tui.backend.access.guard.tables import NETNS_OPTION, SMALL_READS

MAX_COMMANDS = 32
_MAX_QUERY_BYTES = 7500  # keeps the URL below the 8 kB that proxies commonly accept
# The length of the joined words. The admission policy refuses a batch that would cost more to match.
_MAX_CHARACTERS = 4650
NEXT = ";"  # the argument before each command; no word of a small read matches it

# All commands start at once, from "$@", so the shell never parses an argument. Each line of output is printed as
# "NUMBER STREAM :TEXT". A long one is first cut into "NUMBER STREAM +TEXT", since only writes of up to PIPE_BUF bytes
# are not interleaved (pipe(7)). Both streams get a last line "exit STATUS", and then "NUMBER end :" follows.
# An empty stderr needs no awk: starting that costs as much as most reads.
SCRIPT = (
    "sh",
    "-c",
    'tag() { export LC_ALL=C; exec awk -v tag="$n $1" \'{ size = length($0); '
    "for (at = 1; at + 2000 <= size; at += 2000) "
    '{ print tag " +" substr($0, at, 2000); fflush() } print tag " :" substr($0, at); fflush() }\' >&3; }; '
    f'run() {{ own=1; for word; do shift; [ "$word" != "{NEXT}" ] || own=; '
    '[ -z "$own" ] || set -- "$@" "$word"; done; '
    'err=$({ { (exec "$@" 2>&4 3>&- 4>&-); code=$?; printf "\\nexit $code\\n"; printf "\\nexit $code\\n" >&4; } '
    '| tag out; } 4>&1); case $err in ?"exit 0") printf "$n err :\\n$n err :exit 0\\n";; '
    '*) printf "%s\\n" "$err" | tag err;; esac; echo "$n end :"; }; '
    f'{{ n=0; for word; do shift; [ "$word" != "{NEXT}" ] || {{ run "$@" & n=$((n + 1)); }}; done; wait; }} '
    "3>&1 | cat",
    "batch",
)


def is_small_read(argv: Sequence[str]) -> bool:
    """Return whether a command may be part of a batch."""
    if len(argv) > 2 and argv[0] == "nsenter" and re.fullmatch(NETNS_OPTION, argv[1]):
        return any(command.in_pods and command.matches(argv[2:]) for command in SMALL_READS)
    return any(command.matches(argv) for command in SMALL_READS)


def batch_argv(commands: Iterable[Sequence[str]]) -> tuple[str, ...]:
    """Return the command that runs all ``commands``."""
    return (*SCRIPT, *(word for argv in commands for word in (NEXT, *argv)))


def fits_in_url(commands: Iterable[Sequence[str]]) -> bool:
    """Return whether the request for a batch is short enough, for proxies and for the admission policy."""
    argv = batch_argv(commands)
    return (
        sum(map(_query_bytes, argv)) <= _MAX_QUERY_BYTES
        and len(argv) + sum(map(len, argv)) <= _MAX_CHARACTERS
    )


@lru_cache(maxsize=256)  # a batch is measured again for each command that is added, and its scripts are long
def _query_bytes(word: str) -> int:
    return len(f"&command={quote_plus(word)}")


def split_batch(argv: Sequence[str]) -> list[list[str]]:
    """Return the commands of a batch; none if ``argv`` is not one."""
    if tuple(argv[: len(SCRIPT) + 1]) != (*SCRIPT, NEXT):
        return []
    commands: list[list[str]] = []
    for word in argv[len(SCRIPT) :]:
        if word == NEXT:
            commands.append([])
        else:
            commands[-1].append(word)
    return commands
