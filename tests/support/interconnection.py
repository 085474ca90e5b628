"""Saved databases of two interconnected clusters."""

from __future__ import annotations

import tarfile
from pathlib import Path

import pytest

from tests.support.folders import FIXTURES

FOLDER = FIXTURES / "southbound"
CONFIG = {
    "apiVersion": "v1",
    "kind": "Config",
    "clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:1"}}],
    "users": [{"name": "u", "user": {"token": "t"}}],
    "contexts": [{"name": "az2", "context": {"cluster": "c", "user": "u"}}],
}


def unpacked(folder: Path) -> Path:
    """Unpack the southbound databases of both zones."""
    with tarfile.open(FOLDER / "interconnection.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # since Python 3.11.4
        archive.extractall(folder)
    return folder


@pytest.fixture(scope="module")
def zones(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return unpacked(tmp_path_factory.mktemp("zones"))
