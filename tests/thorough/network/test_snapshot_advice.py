"""On a snapshot, each advised command either runs there, or says that it is for the live cluster."""

import re
import shlex
from collections.abc import Iterable, Iterator
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.model.names.lookup import NotTraceableError
from ko_tui.command_list import QUERIES
from ko_tui.errors import KoError
from ko_tui.render.blocks import block_lines
from ko_tui.render.lines import plain
from ko_tui.render.page import Page
from ko_tui.syntax.query_loader import load_renderer
from ko_tui.texts.i18n import set_cluster_flags
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import ROOT
from tests.support.problem_examples import Example, all_examples
from tests.support.suggested_commands import PLACEHOLDER, commands_in, parse

_LIVE = "--context LIVE_CLUSTER"
_SAVED = re.compile(r"ko-tui --snapshot \S+")


def printed(cluster: Cluster, line: str) -> list[str]:
    """Return the lines and notes that a command prints, or its error."""
    name, _, query = parse(["ko-tui", *shlex.split(line)])
    notes: list[str] = []
    set_cluster_flags(cluster.options.add_cluster_flags)
    try:
        blocks = load_renderer(QUERIES[name])(query.run(cluster), query, Page(options=cluster.options))
        return [*map(plain, block_lines(blocks, notes.append)), *notes]
    except KoError as error:
        return [error.next_step]


def mistakes(cluster: Cluster, lines: Iterable[str]) -> Iterator[str]:
    """Yield the advice of some commands that cannot be followed on a snapshot."""
    for text in {text.strip() for line in lines for text in printed(cluster, line)}:
        if "--probe" in text and _LIVE not in text and "Show them" not in text:  # recorded packets
            yield f"needs a live cluster: {text}"
        # Without their options, the commands for the live cluster are not found.
        saved = _SAVED.sub("ko-tui", re.sub(r"ko-tui (?!--snapshot )", "program ", text))
        yield from (f"{error}: {text}" for words in commands_in(saved) if (error := _error(cluster, words)))
        for words in commands_in(text):
            if words[0] == "ko-tui" and words[1:] not in (["why"], ["explain"]):  # names of commands
                yield f"names no cluster: {text}"


def _error(cluster: Cluster, words: list[str]) -> str:
    if words[0] == "kubectl":
        return ""
    if "--allow-write" in words:
        return "writes"
    if len(words) > 2 and not PLACEHOLDER.search(" ".join(words)):
        try:
            parse(words)[2].run(cluster)
        except NotTraceableError:  # that is the answer for a connection that has no path
            return ""
        except KoError as error:
            return str(error)
    return ""


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("example", all_examples(), ids=str)
def test_an_example(cluster: ChangedCluster, example: Example) -> None:
    example.change(cluster)
    lines = ["status -o wide"]
    lines += [f"why {example.pod}", f"pods ~^{example.pod}$"] if example.pod else []
    lines += [f"trace {example.connection}"] if example.connection else []
    assert not sorted(mistakes(cluster.session, lines))


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "path", [Path(demo_path()), *sorted(ROOT.glob("tests/fixtures/**/*.kosnap"))], ids=lambda path: path.stem
)
def test_a_saved_cluster(path: Path) -> None:
    cluster = open_session(SessionOptions(snapshot=str(path)))
    ends = [end for end in cluster.inventory().endpoints if end.kind == "pod" and end.lsp]
    pods = [end.key for end in ends[:: len(ends) // 2 + 1]]
    lines = ["status -o wide", "pods", "drops", *(f"why {pod}" for pod in pods)]
    lines += [f"trace {pod} {target}" for pod in pods for target in (f"{pods[0]} tcp 80", "8.8.8.8")]
    assert not sorted(mistakes(cluster, lines))


def test_an_endpoint_slice_leads_to_its_service() -> None:
    cluster = open_session(SessionOptions(demo=True))
    assert printed(cluster, "why EndpointSlice/default/empty-7nwtf") == [
        "Did you mean ko-tui --demo why svc/default/empty?"
    ]
