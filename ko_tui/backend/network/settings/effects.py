"""Give each field of an object its effect. The functions raise only when cancelled."""

from collections.abc import Mapping
from functools import partial

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.base import NatRuleObject, TypedObject
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.links import broken_link
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.settings.conditions import why_no_effect
from ko_tui.backend.network.settings.fields import (
    FieldEffect,
    Found,
    Reader,
    SetField,
    Setting,
    set_fields,
    words_of,
)
from ko_tui.backend.network.settings.kernel_readers import KERNEL_READERS, mtu_in_pod
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.network.settings.readers import READERS
lazy from ko_tui.backend.network.settings.rows import effect_in_rows

_UNKNOWN = Found(FieldEffect.NOT_CHECKED, "")


def object_settings(model: Model, item: TypedObject) -> list[Setting]:
    """Return all that is set in an object."""
    # These load all writers, which a trace does without.
    fields = list(set_fields(model, item))
    readers: list[Reader] = [_unmet_condition, _missing_target, _other_status, partial(_look_up, READERS)]
    if not (
        isinstance(item, NatRuleObject) and any(map(_other_status, fields))
    ):  # its one row has the old value
        readers.append(effect_in_rows)
    return [_setting(field, *readers) for field in fields]


def unmet_settings(model: Model, item: TypedObject) -> list[Setting]:
    """Return what differs or has no effect, as far as the objects and the kernels show it."""
    settings = (
        _setting(field, _unmet_condition, partial(_look_up, KERNEL_READERS))
        for field in set_fields(model, item)
    )
    return [setting for setting in settings if setting.is_unmet]


def inherited_settings(model: Model, nic: Endpoint) -> list[Setting]:
    """Return the MTU that a NIC gets from its Subnet, and the :func:`unmet_settings` of that."""
    subnet = read_or(None, model.object, Subnet, nic.switch)
    if subnet is None:
        return []
    mtu = (
        _setting(field, partial(mtu_in_pod, nic=nic))
        for field in set_fields(model, subnet)
        if field.key == "mtu"
    )
    return [*mtu, *unmet_settings(model, subnet)]


def _setting(field: SetField, *readers: Reader) -> Setting:
    try:
        found = next(filter(None, (read(field) for read in readers)), _UNKNOWN)
    except KoError as error:
        unread = UnreadError.of(error, field.key)
        effect = FieldEffect.READ_FAILED if unread.withholds_verdict else FieldEffect.NOT_CHECKED
        found = Found(effect, tr("not in the snapshot") if unread.is_not_saved else unread.what)
    except AttributeError, KeyError, TypeError, ValueError:  # no schema checks an annotation
        found = _UNKNOWN._replace(text=tr("the value has an unexpected form"))
    return field.with_effect(found)


def _look_up(readers: Mapping[tuple[str, str], Reader], field: SetField) -> Found | None:
    reader = readers.get((field.item.kind, field.name))
    return reader(field) if reader else None


def _unmet_condition(field: SetField) -> Found | None:
    reason = why_no_effect(field)
    return Found(FieldEffect.NONE, reason) if reason else None


def _missing_target(field: SetField) -> Found | None:
    link = read_or(None, broken_link, field.model, field.item)
    if (
        link
        and field.key in (link.field, link.field.partition(".")[0])
        and link.name.rpartition("/")[2] in field.text
    ):
        return Found(FieldEffect.NONE, tr("{kind} {name} does not exist", kind=link.kind, name=link.name))
    return None


def _other_status(field: SetField) -> Found | None:
    """The status repeats some fields once they are applied. An ignored edit leaves the old value."""
    applied = field.item.raw.status.get(field.key)
    if (
        applied
        and isinstance(applied, str)
        and isinstance(field.value, str)
        and not words_of(field.text) <= words_of(applied)
    ):
        return Found(FieldEffect.DIFFERS, tr("{name} has {value}", name=f"status.{field.key}", value=applied))
    return None
