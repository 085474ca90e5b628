"""Check that no code which judges a cluster drops the error of a read: ``python -m lint.missed_reads``.

An UnreadError may be caught freely: the model notes it when it is raised.
"""

import ast
import sys
from collections.abc import Iterator
from pathlib import Path

from lint import PACKAGE

JUDGES = (
    "model/doubts.py",
    "model/enforcement.py",
    "model/facts/",
    "network/",
    "paths/",
    "commands/follow/",
    "commands/ko/diagnose/",
    "commands/ko/env_check.py",
    "commands/ko/node_checks.py",
    "commands/pod_states/",
    "commands/pods/",
    "commands/status/",
    "commands/trace/",
    "commands/why/",
)
_READ_ERRORS = frozenset(
    {"KoError", "ClusterError", "ApiUnavailableError", "ExecError", "ExecTimeoutError", "ForbiddenError",
     "NotInProfileError", "NotInSnapshotError", "PodUnreachableError", "PolicyRefusal"}
)  # fmt: skip


def _names_read_error(node: ast.AST) -> bool:
    return any(isinstance(part, ast.Name) and part.id in _READ_ERRORS for part in ast.walk(node))


def _dropping_lines(tree: ast.AST) -> Iterator[int]:
    for node in ast.walk(tree):
        match node:
            case ast.Call(func=ast.Name(id="suppress")) if _names_read_error(node):
                yield node.lineno
            case ast.ExceptHandler(type=ast.expr() as types, name=None) if _names_read_error(types):
                if not any(isinstance(part, ast.Raise) for part in ast.walk(node)):
                    yield node.lineno


def violations(package: Path) -> Iterator[str]:
    """Yield a message for each ``suppress`` or ``except`` in JUDGES that ignores such an error."""
    backend = package / "backend"
    for path in sorted(backend.rglob("*.py")):
        module = path.relative_to(backend).as_posix()
        for line in _dropping_lines(ast.parse(path.read_bytes())) if module.startswith(JUDGES) else ():
            yield f"backend/{module}:{line} ignores a failed read. See access/cluster/missed_reads.py."


if __name__ == "__main__":
    sys.exit("\n".join(violations(PACKAGE)) or 0)
