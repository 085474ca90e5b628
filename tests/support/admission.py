"""Admission policies, with commands that they allow and refuse."""

import shlex
from collections.abc import Sequence

import pytest
import yaml

from ko_tui.backend.access.guard.rbac import rbac_objects, rbac_yaml
from ko_tui.backend.access.kube.exec import with_time_limit
from ko_tui.backend.access.kube.exec_stream import ExecRequest
from ko_tui.backend.access.source import PodRef
from tests.support.folders import FIXTURES
from tests.support.lab.api.admission import Admission

CORPUS = FIXTURES / "policy"
LIMIT = ("timeout", "-k", "2", "8")


def as_sent(argv: Sequence[str]) -> list[str]:
    """Return a command with the time limit that ko-tui adds to it."""
    return with_time_limit(ExecRequest(PodRef("kube-system", "pod"), argv))


def corpus(name: str) -> list[tuple[str, ...]]:
    lines = (CORPUS / name).read_text().splitlines()
    return [tuple(shlex.split(line)) for line in lines if line.strip() and not line.startswith("#")]


ALLOWED, REFUSED = corpus("allowed.txt"), corpus("refused.txt")
# The policy admits only the transactions that ko-tui itself sends.
QUERY = [words for words in ALLOWED if "query" in words]


@pytest.fixture(scope="module")
def policies() -> dict[str, Admission]:
    found = {}
    for profile in ("read-only", "capture", "probe"):
        loaded = yaml.safe_load_all(rbac_yaml(rbac_objects(profile)))
        found[profile] = Admission(next(o for o in loaded if o["kind"] == "ValidatingAdmissionPolicy"))
    return found


READER, CAPTURER, OTHER = ["ko-tui:read-only"], ["ko-tui:capture"], ["system:authenticated"]
