"""Check that only ``access/`` and ``model/`` use the cache or state an age: ``python -m lint.one_cache``."""

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from lint import PACKAGE

OWNERS = ("backend/access/", "backend/model/")
_FORBIDDEN = re.compile(r"TtlCache|THIS_QUESTION|\w*max_age\w*|\w*cache_key")


def _forbidden_name(node: ast.AST) -> str:
    match node:
        case ast.Attribute(value=ast.Name(id="functools")):
            return ""
        case (
            ast.Attribute(attr="cache")
            | ast.Call(func=ast.Name(id="getattr"), args=[_, ast.Constant("cache"), *_])
        ):
            return "cache"
        case ast.alias(name=name) | ast.Attribute(attr=name) if name.endswith("_AGE"):
            return name
        case ast.alias(name=name) | ast.Attribute(attr=name) | ast.arg(arg=name) | ast.keyword(arg=str(name)):
            return name if _FORBIDDEN.fullmatch(name) else ""
    return ""


def violations(package: Path) -> Iterator[str]:
    """Yield a message for each name of the cache or of an age in a module outside of OWNERS."""
    for path in sorted(package.rglob("*.py")):
        module = path.relative_to(package).as_posix()
        if module.startswith(OWNERS):
            continue
        names = set(map(_forbidden_name, ast.walk(ast.parse(path.read_bytes()))))
        for name in sorted(names - {""}):
            yield f"{module} uses {name}. Read a fact instead: see One cache in docs/architecture.md."


if __name__ == "__main__":
    sys.exit("\n".join(violations(PACKAGE)) or 0)
