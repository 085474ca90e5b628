"""Read the log lines of Go programs that have no complete klog prefix: those of log, logrus, zap and Multus."""

from typing import NamedTuple

from ko_tui.util.regex import any_of, regex

_PREFIX = regex(
    any_of(
        r"(?:(?P<letter>[IWEF])\d{4} )?[\d:. ]*+(?P<file>[\w-]+\.go:\d+)\] ",
        r"\d{4}[-/]\d\d[-/]\d\d[T ][\d:.,]++(?:Z|[+-][\d:]+)? +"
        r"(?:\[?(?P<level>(?i:debug|verbose|info|warning|warn|error|fatal))(?:\]:?|(?<=[A-Z])) +)?",
    )
)
_FIELD = regex(r'\b(level|msg|err|error|reason|stderr)(?:=|": ?)(?:"((?>(?:[^"\\]|\\.)*))"|(\w+))')


class PrefixedLine(NamedTuple):
    """The message of a line. ``level`` and ``file`` are "" if the line lacks them."""

    text: str
    level: str = ""
    file: str = ""

    @property
    def is_problem(self) -> bool:
        """Whether the level is warning, error, fatal or panic."""
        return self.level.upper().startswith(("W", "E", "F", "P"))


def split_prefix(line: str) -> PrefixedLine:
    """Return a line without its prefix. The fields of a structured line are joined like a wrapped error."""
    fields = {name: quoted or word for name, quoted, word in _FIELD.findall(line)} if "msg" in line else {}
    if "level" in fields and "msg" in fields:
        level = fields.pop("level")
        parts = (fields.pop("msg"), *fields.values())
        return PrefixedLine(": ".join(parts).replace('\\"', '"'), level)
    if prefix := _PREFIX.match(line):
        return PrefixedLine(
            line[prefix.end() :], prefix["letter"] or prefix["level"] or "", prefix["file"] or ""
        )
    return PrefixedLine(line)
