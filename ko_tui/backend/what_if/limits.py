"""What the API server and kube-ovn-controller refuse: an object that they refuse changes no connection.

``limits.toml`` has the limits by kind and release.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.cluster.manifests import manifest_of
from ko_tui.backend.source import NAMESPACES, ApiUnavailableError, NotFoundError, NotInSnapshotError
from ko_tui.backend.what_if.manifests import ObjectManifest, UnsupportedChangeError
from ko_tui.catalog import text_for
from ko_tui.errors import ClusterError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.util.data_files import load_toml
from ko_tui.util.regex import regex

Item = Mapping[str, Any]
Known = Callable[[str], Mapping[str, Item] | None]
PORT_NAME = regex(r"(?=.{1,15}$)(?=.*[a-z])[a-z0-9]+(-[a-z0-9]+)*")  # RFC 6335
LAST_PORT = 65535
LISTS = {"addresses": "address", "cidrs": "cidr"}


class ObjectRefusedError(UsageError):
    """An object that would not take effect."""

    title = N_("No connection changes")

    manifest: ObjectManifest


def _refused(by: str, manifest: ObjectManifest, problem: str) -> ObjectRefusedError:
    thing = f"{manifest.kind} {manifest.key}"
    error = ObjectRefusedError(
        tr("{by} refuses {thing}: {problem}.", by=text_for(f"what_if.by.{by}"), thing=thing, problem=problem),
        tr("Correct the file. What was applied before stays in effect."),
    )
    error.manifest = manifest
    return error


def check_limits(cluster: Cluster, manifests: Sequence[ObjectManifest], release: tuple[int, int]) -> None:
    """Raise Refused when the API server or this release of Kube-OVN would refuse one of the objects of a file."""

    def known(kind: str) -> Mapping[str, Item] | None:
        """Return the objects of a kind, with those of the file; None when that is unknown."""
        resource = NAMESPACES if kind == "Namespace" else KINDS[kind]
        try:
            present = {each.name: each.spec for each in cluster.source.list(resource).items}
        except (NotFoundError, NotInSnapshotError):
            return None
        return present | {each.name: each.spec for each in manifests if each.kind == kind}

    for manifest in reversed(manifests):  # of two that exclude each other, the first is created
        served = f"{KINDS[manifest.kind].group}/{KINDS[manifest.kind].version}".lstrip("/")
        if manifest.api_version not in ("", served):
            raise _refused("api", manifest, _say("values", "apiVersion", manifest.api_version, [served]))
        metadata = {"name": manifest.name, "namespace": manifest.namespace, "labels": manifest.labels}
        tree = {"metadata": metadata, "spec": manifest.spec}
        for limit in _rows("limits.toml", manifest.kind):
            applies = limit.get("since", [0]) <= [*release] < limit.get("before", [99])
            places = limit["at"] if applies else ()
            for path, item in (found for place in places for found in _places(tree, place, "")):
                if problem := _problem(known, manifest, limit, path, item):
                    raise _refused(limit.get("by", "kube_ovn"), manifest, problem)


def check_fields(manifest: ObjectManifest) -> None:
    """Raise Unsupported for a field whose effect is not known: ``fields.toml`` has the others."""
    for known in _rows("fields.toml", manifest.kind):
        tree = {"spec": manifest.spec}
        for path, item in (found for place in known["at"] for found in _places(tree, place, "")):
            if unknown := sorted(item.keys() - known["fields"]):
                thing = f"{manifest.kind} {manifest.key}"
                fields = ", ".join(known["fields"])
                raise UnsupportedChangeError(
                    tr("Unknown field in {thing}: {path}.", thing=thing, path=f"{path}.{unknown[0]}"),
                    tr("Check its spelling. what-if can apply these fields there: {fields}.", fields=fields),
                )


def check_by_server(cluster: Cluster, manifests: Sequence[ObjectManifest]) -> list[str]:
    """Let the API server check the objects that the user may write, without saving them; return a note on the others.

    Raises Refused.
    """
    notes: list[str] = []
    for manifest in manifests:
        resource = KINDS[manifest.kind]
        thing = f"{manifest.kind} {manifest.key}"
        place = manifest.namespace
        body = manifest_of(manifest.kind, manifest.as_object(), to_apply=True)
        try:
            may = cluster.options.mode != "strict" and cluster.source.may("patch", resource, namespace=place)
            if may:
                cluster.source.check(resource, place, manifest.name, body)
        except ApiUnavailableError:
            may = False
        except ClusterError as error:
            raise _refused("api", manifest, error.what) from None
        notes += [] if may else [tr("{thing} was not checked by the API server.", thing=thing)]
    return notes


@cache
def _rows(name: str, kind: str) -> list[Item]:
    tables = load_toml(Path(__file__).with_name(name))
    return [row for kinds, rows in tables.items() if kind in kinds.split() for row in rows]


def _places(tree: Item, path: str, where: str) -> Iterator[tuple[str, Item]]:
    """Yield each part of an object that ``spec.ingress[].ports[]`` names, with its own path."""
    first, _, rest = path.partition(".")
    name = first.removesuffix("[]")
    place = f"{where}.{name}".lstrip(".")
    value = tree.get(name)
    parts = [(place, value)]
    if name != first:
        parts = [(f"{place}[{number}]", each) for number, each in enumerate(value or [])]
    for own, part in parts:
        if part is not None:
            yield from _places(part, rest, own) if rest else ((own, part),)


def _problem(known: Known, manifest: ObjectManifest, limit: Item, path: str, item: Item) -> str:
    """Return how a part of an object breaks a limit, "" when it does not."""
    conditions = (
        {**manifest.spec, **item}.get(name, "") in one for name, one in limit.get("when", {}).items()
    )
    if not all(conditions) or item.get(limit.get("with", ""), "" if "with" in limit else True) in ("", 0):
        return ""
    if names := limit.get("one_of"):
        return (
            "" if any(item.get(name) not in (None, []) for name in names) else _say("one_of", path, "", names)
        )
    field = limit["field"].removesuffix("[]")
    path = f"{path}.{field}"
    value = item.get(field)
    if value in (None, "", [], {}):
        return _say("needed", path, value, "") if limit.get("needed") else ""
    each = [(path, value)]
    if field != limit["field"]:
        numbered = value.items() if isinstance(value, dict) else enumerate(value)
        each = [(f"{path}[{number}]", one) for number, one in numbered]
    for name, test in _TESTS.items():
        for own, one in each if name in limit else ():
            if name == "pattern" and not isinstance(one, str):
                return _say("text", own, one, "")
            if not test(one, limit[name], item):
                wanted = item.get(limit[name]) if name in ("within", "not_below") else limit[name]
                return _say(name, own, one, wanted)
    if (kind := limit.get("exists")) and (others := known(kind)) is not None and value not in others:
        return _say("exists", path, value, kind)
    for name, spec in ((known(manifest.kind) if limit.get("unique") else None) or {}).items():
        if name != manifest.name and all(spec.get(each) == item.get(each) for each in limit["unique"]):
            return _say("unique", path, value, f"{manifest.kind} {name}")
    return ""


def _say(name: str, path: str, value: object, wanted: Any) -> str:
    if name == "form":
        wanted = text_for(f"what_if.form.{wanted}")
    elif isinstance(wanted, list):
        wanted = ("-" if name == "range" else ", ").join(
            str(one).lower() if isinstance(one, bool) else str(one) for one in wanted
        )
    if isinstance(value, str) and (value.isdecimal() or value in ("true", "false")):
        value = f'"{value}"'  # its quotes may be the mistake
    return text_for(f"what_if.limit.{name}", path=path, value=value, wanted=wanted)


def _is_form(value: object, form: str) -> bool:
    """Return whether a text is an address, a CIDR, one of both, or several with commas between."""
    text = str(value)
    try:
        if form in LISTS:
            return all(_is_form(part, LISTS[form]) for part in text.split(","))
        if form == "cidr" or "/" in text:
            masked = form != "address" and text.rpartition("/")[2].isdecimal()
            return masked and bool(ipaddress.ip_network(text, strict=False))
        return bool(ipaddress.ip_address(text))
    except ValueError:
        return False


def _is_within(value: str, name: str, item: Item) -> bool:
    part, whole = (ipaddress.ip_network(text, strict=False) for text in (value, item[name]))
    return part.version == whole.version and part != whole and part.subnet_of(whole)  # type: ignore[arg-type]


def _is_port(value: object, *_: object) -> bool:
    return 1 <= value <= LAST_PORT if isinstance(value, int) else bool(PORT_NAME.fullmatch(str(value)))


_TESTS: dict[str, Callable[[Any, Any, Item], bool]] = {
    "values": lambda value, wanted, _: value in wanted,
    "range": lambda value, wanted, _: type(value) is int and wanted[0] <= value <= wanted[1],
    "pattern": lambda value, wanted, _: bool(regex(wanted).fullmatch(value)),
    "absent": lambda *_: False,
    "named": lambda value, *_: len(value) == 1 or all(each.get("name") for each in value),
    "distinct": lambda value, names, _: len({str([*map(one.get, names)]) for one in value}) == len(value),
    "most": lambda value, wanted, _: len(value) <= wanted,
    "form": lambda value, wanted, _: _is_form(value, wanted),
    "lower_case": lambda value, *_: value == value.lower(),
    "port": _is_port,
    "within": _is_within,
    "not_below": lambda value, name, item: isinstance(item.get(name), int) and value >= item[name],
    "without": lambda _, names, item: not any(name in item for name in names),
}
"""Name of a limit -> whether a value keeps it; also given what the limit says, and the fields beside."""
