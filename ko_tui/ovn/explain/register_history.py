"""What a register holds in other OVN releases, and where a value has moved."""

from collections.abc import Iterator

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.layout.registers import RegisterField, all_fields
from ko_tui.ovn.versions import KNOWN, OvnVersion
from ko_tui.texts.i18n import tr


def register_history(name: str, version: OvnVersion) -> list[str]:
    """Return a line for each value that moved to or from a register, or that only other releases keep in it."""
    return list(dict.fromkeys(_history(name, version)))


def _history(name: str, version: OvnVersion) -> Iterator[str]:
    for field in sorted(all_fields(), key=lambda each: _releases(each)[0]):
        later = _successor(field)
        if later is None:
            if _is_at(name, field) and not field.holds_in(version) and not _has_moved_here(field):
                yield _describe(field)
        elif later.location != field.location and (_is_at(name, field) or _is_at(name, later)):
            yield tr(
                "{value} Since OVN {version} it is in {register}.",
                value=_describe(field),
                version=_releases(later)[0],
                register=later.location,
            )
        elif _is_at(name, field) and not field.holds_in(version):
            yield _describe(field)


def _successor(field: RegisterField) -> RegisterField | None:
    """Return the field that has the same value in later releases, or None."""
    same = (other for other in all_fields() if other.key in (field.key, field.becomes))
    return next((other for other in same if _releases(other)[0] > _releases(field)[-1]), None)


def _has_moved_here(field: RegisterField) -> bool:
    return any(_successor(other) == field for other in all_fields() if other.location != field.location)


def _is_at(name: str, field: RegisterField) -> bool:
    """Return whether a field is at ``name``, or in some bits of the whole register ``name``."""
    return name in (field.location, field.location.partition("[")[0])


def _releases(field: RegisterField) -> list[OvnVersion]:
    return list(filter(field.holds_in, KNOWN))


def _describe(field: RegisterField) -> str:
    releases = _releases(field)
    span = "-".join(dict.fromkeys([releases[0], releases[-1]]))
    meaning = meaning_of("registers", field.key)
    return tr(
        "{register} ({place}): {title}.",
        register=field.location,
        place=f"OVN {span}" if field.scope == "both" else f"{tr(field.scope)}, OVN {span}",
        title=meaning.title if meaning else field.key,
    )
