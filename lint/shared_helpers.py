"""Check that no module imports a test module: ``python -m lint.shared_helpers``."""

from __future__ import annotations

import sys
from collections.abc import Iterator

import grimp


def imported_tests(graph: grimp.ImportGraph) -> Iterator[str]:
    """Yield a message for each import of a module named ``test_*``."""
    for module in sorted(graph.modules):
        if module.rpartition(".")[2].startswith("test_"):
            for importer in sorted(graph.find_modules_that_directly_import(module)):
                yield f"{importer} imports {module}. Move what they share to tests/support/."


if __name__ == "__main__":
    sys.exit("\n".join(imported_tests(grimp.build_graph("tests", "bench", cache_dir=None))) or 0)
