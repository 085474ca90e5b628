"""The bundled cluster with other objects and rows, and the flows that a real ovn-northd writes for them."""

import contextlib
import shlex
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

import msgspec
import yaml

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import Resource
from ko_tui.backend.model.unread import read_or
from tests.support.copied_source import ChangedObjects, CopiedSource
from tests.support.ovn_copy import OvnCopy
from tests.support.saved import open_model


class Fault(NamedTuple):
    """Changed ``objects`` in YAML, and the ``commands`` of ovn-nbctl that change the rows.

    Of the objects, each is merged into the one that exists; one with ``deleted`` is deleted.
    """

    objects: str = ""
    commands: str = ""


def overlaid(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    """Return a mapping with the values of another, at any depth."""
    deep = {key: overlaid(old[key], new[key]) for key in new if isinstance(old.get(key), dict) and new[key]}
    return {**old, **new, **deep}


def _changed(model: Cluster, text: str) -> ChangedObjects:
    found: dict[tuple[Resource, str], KubeObject | None] = {}
    for item in yaml.safe_load(text) or ():
        new, kind = msgspec.convert(item, KubeObject), KINDS[item["kind"]].resource
        old = next((each for each in read_or((), model.objects, kind) if each.key == new.key), new)
        whole = msgspec.convert(overlaid(msgspec.to_builtins(old), item), KubeObject)
        found[kind, new.key] = None if item.get("deleted") else whole
    return found


@contextlib.contextmanager
def model_with(fault: Fault) -> Iterator[Cluster]:
    """Open the bundled cluster with a fault."""
    with contextlib.closing(open_model()) as model:
        with OvnCopy(model) as copy:
            copy.nbctl(shlex.split(fault.commands))
            source: Any = CopiedSource(model.source, copy.databases(), _changed(model, fault.objects))
        with contextlib.closing(Cluster(source, model.options)) as session:
            yield session
