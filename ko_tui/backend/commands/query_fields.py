"""The fields of a query as parameters: the one description that parsers, completion and schemas are made from."""

from functools import cache
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

from msgspec import NODEFAULT, Struct, structs


class Parameter(Struct, frozen=True):
    """How a field of a query is written on the command line. Make one with ``argument`` or ``option``."""

    help: str
    is_positional: bool = False
    names: tuple[str, ...] = ()
    metavar: str = ""
    group: str = ""
    exclusive: bool = False
    hidden: bool = False
    usage: str = ""


class QueryField(Struct, frozen=True):
    """A field of a query that can be given on the command line.

    ``value_type`` is ``bool``, ``str``, ``int`` or ``float``; of a ``repeated`` field, the type of one value.
    """

    name: str
    parameter: Parameter
    value_type: type
    choices: tuple[str, ...]
    repeated: bool
    default: Any

    @property
    def required(self) -> bool:
        return self.default is NODEFAULT

    @property
    def label(self) -> str:
        """The name of an argument in the help."""
        return self.parameter.metavar or self.name

    @property
    def flags(self) -> tuple[str, ...]:
        """The names of an option, such as ``("-c", "--count")``; none for an argument."""
        names = self.parameter.names
        if self.parameter.is_positional or any(name.startswith("--") for name in names):
            return names
        return (*names, "--" + self.name.replace("_", "-"))


@cache
def query_fields(query: type[Struct]) -> tuple[QueryField, ...]:
    """Return the fields that are marked with ``argument`` or ``option``, in their order."""
    fields = []
    for field in structs.fields(query):
        if get_origin(field.type) is not Annotated:
            continue
        annotation, parameter = get_args(field.type)
        repeated = get_origin(annotation) is tuple
        value_type, choices = _value_type(get_args(annotation)[0] if repeated else annotation)
        fields.append(QueryField(field.name, parameter, value_type, choices, repeated, field.default))
    return tuple(fields)


def given_fields(query: Struct) -> list[QueryField]:
    """Return the fields of a query that differ from their defaults."""
    return [field for field in query_fields(type(query)) if getattr(query, field.name) != field.default]


def _value_type(annotation: Any) -> tuple[type, tuple[str, ...]]:
    """Return the type of a value, and its choices if it is a Literal."""
    if get_origin(annotation) is Literal:
        return str, tuple(filter(None, get_args(annotation)))
    if get_origin(annotation) in (Union, UnionType):
        members = [_value_type(member) for member in get_args(annotation) if member is not NoneType]
        return members[0][0], tuple(choice for _, choices in members for choice in choices)
    return annotation, ()
