"""What OVN accepts ko-tui accepts, and what OVN refuses ko-tui refuses: asked of the real OVN, from fixed seeds."""

import re

import pytest

from ko_tui.ovn.language import action_parser, match_parser
from ko_tui.ovn.language.arguments import ActionError
from tests.lab.differential.language import oracle
from tests.lab.differential.language.generate import Generator

COUNT = 6000
TABLE = 5


# Not in the table of actions: how arguments depend on each other, what a string holds, where a comma must be.
NOT_TOLD = re.compile(
    r"invalid parameter|invalid protocol family|prefix option needs|Invalid value for|must be shorter than"
    r"|at `[$0-9]\S*' expecting field name|expecting `[,;]'|at `[a-z_]+' expecting IP address|malformed sample"
    r"|is not a UUID"
)
# What OVN takes though it means nothing: a number or a mask that it cuts off, any sign at the end of ct_lb's options.
TAKEN = re.compile(r"a number from|true or false|expected an IPv4 address.*, found \S*/\d+")
CLOSED = re.compile(r"ct_lb\w*\([^)]*(?:hash_fields|_snat)")


# What patch releases brought: OVN 24.03.9 and 25.03.3 have them, 24.03.0 and 25.03.0 do not.
LATER = re.compile("Syntax error at `(?:flags.network_id|ct_state_save)'")


def _intended(kind: str, text: str, complaint: str, said: str) -> bool:
    """Whether a disagreement is meant: OVN's ``complaint``, or what is ``said`` here."""
    if LATER.match(complaint):
        return True
    if kind == "match":
        return (
            bool(complaint) and re.search(r"[$@]\w", text) is not None
        )  # which sets exist is not asked here
    if complaint:
        return NOT_TOLD.search(complaint) is not None
    return TAKEN.search(said) is not None or CLOSED.search(text) is not None


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("kind", ["match", "actions"])
@pytest.mark.parametrize("seed", [1, 2])
def test_same_verdict(kind: str, seed: int) -> None:
    version = oracle.version()
    generator = Generator(seed, version)
    made = (generator.match() if kind == "match" else generator.actions() for _ in range(COUNT))
    texts = sorted(
        {text for text in made if "^" not in text}
    )  # ovn-trace 23.03 fills in templates with their own name
    accepted, complaints = oracle.judge(texts, kind, table=TABLE)
    disagreements = []
    for text, theirs, complaint in zip(texts, accepted, complaints, strict=True):
        try:
            if kind == "match":
                match_parser.parse(text, version=version)
            else:
                action_parser.parse(text, version=version, table=TABLE)
            ours, said = True, ""
        except (match_parser.ExpressionError, ActionError) as error:
            ours, said = False, str(error)
        if ours is not theirs and not _intended(kind, text, complaint, said):
            disagreements.append((text, f"OVN: {complaint or 'accepted'}", f"here: {said or 'accepted'}"))
    assert not disagreements, disagreements[:10]
    # The generators must ask both questions: neither side may be rare.
    assert sum(accepted) > len(texts) / 5
    assert len(texts) - sum(accepted) > len(texts) / 5


@pytest.mark.parametrize("table", [27, 28])
def test_last_table(table: int) -> None:
    version = oracle.version()
    texts = ["next;", "next(0);", "next(28);", "next(29);", "ct_next;", "ct_lb;", "next(pipeline=egress);"]
    for pipeline in ("ingress", "egress"):
        accepted, _ = oracle.judge(texts, "actions", pipeline=pipeline, table=table)
        for text, theirs in zip(texts, accepted, strict=True):
            try:
                action_parser.parse(text, version=version, pipeline=pipeline, table=table)  # type: ignore[arg-type]
                ours = True
            except ActionError:
                ours = False
            assert ours is theirs, (pipeline, table, text)
