"""No advice names the command that gave it."""

import re
from collections.abc import Iterator, Sequence

import pytest

from ko_tui.backend.commands.query import to_json
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.syntax import kind_of
from ko_tui.errors import KoError
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import ROOT
from tests.support.problem_examples import Example, all_examples
from tests.support.suggested_commands import commands_in, parse
from tests.unit.network.questions import check_its_subject

_FLAGS = re.compile(r" --(demo|lang \w+|json|snapshot \S+)")


def _texts(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for child in value.values() if isinstance(value, dict) else value:
            yield from _texts(child)


def _normal(words: Sequence[str]) -> list[str]:
    """Return a command with one spelling of its object."""
    parts = [part for word in words for part in word.split("/")]
    return [kind_of(part) or part for part in parts if kind_of(part) != "Pod" and part != "default"]


def circular(words: Sequence[str], texts: Iterator[str]) -> set[str]:
    """Return the texts that name a command, or one of its options as if it had not been given."""
    options = [f"with {word}" for word in words if word.startswith("--")]
    return {
        text
        for text in (_FLAGS.sub("", each) for each in texts)
        if _normal(words) in map(_normal, commands_in(text)) or any(option in text for option in options)
    }


def _commands(cluster: ChangedCluster, example: Example) -> Iterator[str]:
    model = Model(cluster.session)
    problems = [
        each for each in check_its_subject(model, example).problems if isinstance(each, example.problem)
    ]
    yield "status"
    yield from (f"diagnose node {node}" for node in problems[0].nodes[:1])
    yield from (f"why {kind}/{key}" for kind, key in problems[0].objects(model) if kind_of(kind) and key)
    if example.pod:
        yield f"why {example.pod}"
    if example.connection:
        yield f"trace {example.connection}"
        yield f"trace {example.connection} --reply"


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("example", all_examples(), ids=str)
def test_commands_on_an_example(cluster: ChangedCluster, example: Example) -> None:
    example.change(cluster)
    found = []
    for line in dict.fromkeys(_commands(cluster, example)):
        words = ["ko-tui", *line.split()]
        try:
            shown = to_json(parse(words)[2].run(cluster.session))
        except KoError as error:
            shown = error.next_step
        found += ((line, text) for text in circular(words, _texts(shown)))
    assert not found


def test_recorded_commands() -> None:
    found = []
    for path in (ROOT / "tests/unit/outputs/__snapshots__").rglob("*-en-*.txt"):
        line, *output = path.read_text().splitlines()
        words = _FLAGS.sub("", line).split()[1:]
        if "--help" not in words and "help" not in words:
            found += ((path.name, text) for text in circular(words, iter(output)) if '"command":' not in text)
    assert not found
