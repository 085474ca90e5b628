"""Run ``what-if`` on the saved model cluster."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.cli.entry import main
from tests.support.saved import ON_MODEL, open_model


@pytest.fixture(scope="module")
def model() -> Iterator[Cluster]:
    found = open_model()
    yield found
    found.close()


UPPER_CASE = "{ipVersion: ipv4, protocol: TCP, priority: 2, remoteType: address, remoteAddress: 1.1.1.1, policy: allow}"
GROUP = f"{{kind: SecurityGroup, metadata: {{name: unused}}, spec: {{ingressRules: [{UPPER_CASE}]}}}}"


def told_of(text: str, tmp_path: Path, capsys: pytest.CaptureFixture[str], *words: str) -> tuple[int, str]:
    (tmp_path / "change.yaml").write_text(text)
    status = main([ON_MODEL, "what-if", str(tmp_path / "change.yaml"), *words])
    return status, "".join(capsys.readouterr())
