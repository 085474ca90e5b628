"""The check that keeps the cache in the two lowest layers."""

from pathlib import Path

import pytest

from lint.one_cache import violations


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    "code",
    [
        "cluster.cache.peek('inventory')",
        "values = self.session.cache",
        "getattr(past, 'cache')",
        "cluster.rows('nb', 'ACL', max_age=0)",
        "def read(max_age): ...",
        "model.node_max_age(node, 1)",
        "from connection import ROWS_AGE as SECONDS",
        "from cache import TtlCache",
    ],
)
def test_only_access_and_model_may_use_the_cache(tmp_path: Path, code: str) -> None:
    for layer in ("access", "model", "network"):
        folder = tmp_path / "backend" / layer
        folder.mkdir(parents=True)
        (folder / "reader.py").write_text(code)
        (folder / "pure.py").write_text("from functools import cache\nparse = functools.cache(int)")
    assert [message.split()[0] for message in violations(tmp_path)] == ["backend/network/reader.py"]
