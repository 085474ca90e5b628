"""Parse the events of ``kubectl describe``, ``get events`` and ``events``."""

from msgspec import Struct

from ko_tui.util.regex import regex

AGE = r"(?:\d+[smhdy]\w*|<\w+>)(?: \(x\d+ over [^()\n]+\))?"
_EVENT = regex(
    rf"[ `]*(?:(?:(?P<namespace>\S+) +)?{AGE} +)?(?P<type>Normal|Warning) +(?P<reason>[A-Z]\w+) +"
    rf"(?:{AGE} +\S+(?:(?<=,) \S+)?|(?P<object>[\w.]+/\S+))? *(?P<message>.*)"
)
_REPEATED = regex(r"\(x(\d{1,9}) over ")
_NO_MESSAGE = regex(r" *(?:$|Events:|Type +Reason|----|```|\.\.\.|(?:NAMESPACE +)?LAST SEEN)")


class PrintedEvent(Struct):
    """An event. ``object`` is "" in the output of ``describe``. ``count`` is how often it occurred."""

    is_warning: bool
    reason: str
    object: str
    message: str
    count: int = 1


def parse_events(text: str) -> list[PrintedEvent]:
    """Return the events of a text. A message can have several lines."""
    events: list[PrintedEvent] = []
    for line in text.splitlines():
        if row := _EVENT.match(line):
            name = " ".join(filter(None, row.group("namespace", "object")))
            repeated = _REPEATED.search(line[: row.start("message")])
            count = int(repeated[1]) if repeated else 1
            events.append(
                PrintedEvent(row["type"] == "Warning", row["reason"], name, row["message"].strip("`"), count)
            )
        elif events and not _NO_MESSAGE.match(line):
            events[-1].message += f" {line.strip()}"
    return events
