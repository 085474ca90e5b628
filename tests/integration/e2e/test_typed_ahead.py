"""Whole journeys typed in one piece into a real terminal."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.integration.e2e.typed_ahead import misled

pytestmark = pytest.mark.e2e


def test_journeys_typed_in_one_piece_end_at_the_same_place(tmp_path: Path) -> None:
    assert not misled(tmp_path)
