"""The findings of a crawl, one line for each defect."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from tests.integration.screens.crawler.view import Finding

RULES = ("cut", "counts", "filter", "keys", "menus", "twice", "words")


@dataclass
class Defect:
    """The example with the shortest route, and all texts and terminals in which the defect was seen."""

    text: str
    terminal: str
    route: Sequence[str]
    texts: set[str] = field(default_factory=set)
    terminals: set[str] = field(default_factory=set)


class Report:
    """Groups findings. ``states`` has the distinct screens that were checked, by their number of keys from a start."""

    def __init__(self) -> None:
        self.defects: dict[tuple[str, str, str], Defect] = {}
        self.states: Counter[int] = Counter()

    def add(self, findings: Iterable[Finding], terminal: str, route: Sequence[str]) -> None:
        """Note findings that ``route`` leads to. ``terminal`` names the cluster and the size."""
        for rule, problem, where, found in findings:
            text = " ".join(found.split())
            defect = self.defects.setdefault((rule, problem, where), Defect(text, terminal, route))
            if len(route) < len(defect.route):
                defect.text, defect.terminal, defect.route = text, terminal, route
            defect.texts.add(text)
            defect.terminals.add(terminal.split()[-1])

    def lines(self) -> list[str]:
        """Return a line for each defect."""
        return [
            f"{rule}: {problem} | {where} | {defect.terminal}: {', '.join(defect.route)} | {defect.text}"
            f" | {len(defect.texts)} of this kind at {' and '.join(sorted(defect.terminals, key=len))}"
            for (rule, problem, where), defect in sorted(self.defects.items())
        ]

    def summary(self) -> str:
        """Return the numbers of states and defects."""
        counts = Counter(rule for rule, _, _ in self.defects)
        depths = ", ".join(f"{count} at depth {depth}" for depth, count in sorted(self.states.items()))
        rules = ", ".join(f"{rule} {counts[rule]}" for rule in RULES)
        return f"{self.states.total()} states ({depths}); {len(self.defects)} defects: {rules}"
