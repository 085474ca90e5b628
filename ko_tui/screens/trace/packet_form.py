"""The fields of the trace form as a whole: filling them in, completing names, and suggesting a port."""

from __future__ import annotations

from collections.abc import Container
from typing import TYPE_CHECKING

from textual.containers import Grid

from ko_tui.backend.model.names.lookup import AllowedPorts, first_port
from ko_tui.backend.model.names.syntax import is_indirect_name
from ko_tui.ovn.packet import is_address
from ko_tui.screens.frame.form import FormScreen
from ko_tui.screens.trace.fields import (
    BY_NAME,
    ENDPOINT_FIELDS,
    FIELDS,
    FieldError,
    values_in_destination,
    values_of,
)
from ko_tui.texts.i18n import tr
from ko_tui.widgets.form import Field, FieldInput

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.endpoints import Endpoint
    from ko_tui.backend.paths.trace.request import TraceRequest


class PacketForm:
    """Reads and writes the fields of a screen. ``edited`` is the request that the form was opened to edit."""

    def __init__(self, screen: FormScreen, edited: TraceRequest | None) -> None:
        self._screen = screen
        self.fields = {
            spec.name: Field(spec.name, spec.label, value=spec.default, hint=spec.hint, choices=spec.choices)
            for spec in FIELDS
        }
        self.main = Grid(*(self.fields[spec.name] for spec in FIELDS if spec.main), id="main-fields")
        self.more = Grid(*(self.fields[spec.name] for spec in FIELDS if not spec.main), id="more-fields")
        self.more.display = False
        self._edited = edited
        self._port_is_for = ""  # the destination for which protocol and port were filled in
        self._suggested_port = ""  # the port of another destination may replace it
        self._allowed_ports: AllowedPorts = {}

    @property
    def namespace(self) -> str:
        """The namespace of a name that is typed without one."""
        session = self._screen.session
        return session.default_namespace if session is not None else "default"

    def values(self) -> dict[str, str]:
        """Return the text of each field, by name."""
        return {spec.name: self.fields[spec.name].value for spec in FIELDS}

    def fill(self, request: TraceRequest) -> None:
        """Put a request into the fields, and show the hidden ones if it sets any of them."""
        values = values_of(request)
        for spec in FIELDS:
            self.fields[spec.name].value = values[spec.name]
        self.keep_port()
        if any(values[spec.name] not in ("", spec.default) for spec in FIELDS if not spec.main):
            self.more.display = True

    def fill_endpoint(self, name: str, args: str) -> None:
        """Put ``KEY [PROTOCOL PORT]`` into From or To, and focus the field that is to be filled next."""
        key, *service = args.split()
        # The other fields were for the last packet.
        self.reset(keep=(*ENDPOINT_FIELDS, "engine", *(("protocol", "port") if name == "source" else ())))
        self._suggested_port = self.fields["port"].value
        self._port_is_for = self.fields["destination"].value if name == "source" else ""
        self.fields[name].value = key
        self.suggest_port(name)
        for field, value in zip(("protocol", "port"), service, strict=False):
            self.fields[field].value = value
        other = "destination" if name == "source" else "source"
        if self.find(self.fields[other].value) is self.find(key) is not None:
            self.fields[other].value = ""
        self.focus(self.empty_endpoint() or ("port" if service else other))

    def choose(self, name: str, key: str) -> None:
        """Put a chosen endpoint into From or To, and focus the field that is to be filled next."""
        self.fields[name].value = key
        self.suggest_port(name)
        self.focus(self.empty_endpoint() or ("destination" if name == "source" else "port"))

    def focus(self, name: str) -> None:
        """Start editing a field. New text replaces its value."""
        for field in self.fields[name].query(FieldInput):
            field.focus().select_all()

    def empty_endpoint(self) -> str:
        """Return the name of the first of From and To that is empty, or ""."""
        return next((name for name in ENDPOINT_FIELDS if not self.fields[name].value), "")

    def field_to_edit(self) -> str:
        """Return the name of the field that is most likely to be changed in a complete request."""
        return "port" if self.fields["port"].value else "destination"

    def find(self, text: str) -> Endpoint | None:
        """Return the endpoint that has exactly this name."""
        return self._screen.matcher.find(text, self.namespace)

    def is_known(self, name: str) -> bool:
        """Return whether From or To holds a name that needs no completion, or its value in the edited trace."""
        text = self.fields[name].value
        if self._edited is not None and text == getattr(self._edited, name):
            return True
        if (name == "destination" and is_address(text)) or self.find(text) is not None:
            return True
        return is_indirect_name(text) and not self.matches(name)

    def matches(self, name: str) -> list[Endpoint]:
        """Return the endpoints that match the text of From or To."""
        return self._screen.matcher.matching(self.fields[name].value, sources=name == "source")

    def unknown_endpoint(self) -> FieldError | None:
        """Return an error for the first of From and To that is filled in but not known."""
        if not self._screen.matcher.endpoints:
            return None
        for name in ENDPOINT_FIELDS:
            text = self.fields[name].value
            if text and not self.is_known(name):
                return _unknown_endpoint_error(name, text, self.matches(name))
        return None

    def complete_name(self, name: str) -> None:
        """Replace a partial name in From or To by the full name, if a Service has it or only one endpoint matches."""
        field = self.fields[name]
        if name == "destination" and (values := values_in_destination(field.value)):
            for each, value in values.items():
                self.fields[each].value = value
            self.keep_port()
        if name not in ENDPOINT_FIELDS or not field.value or self.is_known(name):
            return
        service = self.find(f"svc/{field.value}") if name == "destination" else None
        matches = [service] if service else self.matches(name)
        if len(matches) == 1:
            field.value = matches[0].key
            self.suggest_port(name)

    def suggest_port(self, changed_field: str) -> None:
        """If To names a new destination with a known port, fill that in. A typed port or protocol stays."""
        destination = self.fields["destination"].value
        if changed_field != "destination" or destination == self._port_is_for:
            return
        endpoint = self.find(destination)
        port = first_port(endpoint, self._allowed_ports) if endpoint is not None else None
        values = self.values()
        is_suggested = values["port"] == self._suggested_port != ""
        if port and (is_suggested or (not values["port"] and values["protocol"] in ("", "auto", port[0]))):
            self._port_is_for = destination
            self.fields["protocol"].value = str(port[0])
            self.fields["port"].value = self._suggested_port = str(port[1])

    def keep_port(self) -> None:
        """Record that the port was typed for the current destination, so that no suggestion replaces it."""
        self._port_is_for = self.fields["destination"].value
        self._suggested_port = ""

    def set_allowed_ports(self, allowed: AllowedPorts) -> None:
        """Use the ports that policies allow for suggestions."""
        self._allowed_ports = allowed
        self.suggest_missing_port()

    def suggest_missing_port(self) -> None:
        """Suggest a port for a destination that was entered before its ports were known."""
        values = self.values()
        if self._screen.focused_field == "source" and values["protocol"] == "auto" and not values["port"]:
            self._port_is_for = ""
            self.suggest_port("destination")

    def action_more(self) -> None:
        self.more.display = not self.more.display
        self.focus("family" if self.more.display else "source")

    def action_fields(self) -> None:
        self.focus(self.empty_endpoint() or "source")

    def action_swap(self) -> None:
        source = self.fields["source"]
        destination = self.fields["destination"]
        source.value, destination.value = destination.value, source.value
        self.keep_port()

    def reset(self, keep: Container[str] = ()) -> None:
        """Give the fields their defaults, except those named in ``keep``."""
        for spec in FIELDS:
            if spec.name not in keep:
                self.fields[spec.name].value = spec.default

    def action_clear(self) -> None:
        self.reset()
        self.action_fields()


def _unknown_endpoint_error(name: str, text: str, matches: list[Endpoint]) -> FieldError:
    label = tr(BY_NAME[name].label)
    if not matches:
        problem = tr("{label}: {text} not found.", label=label, text=text)
        return FieldError(name, problem, tr("Enter runs it anyway."))
    if len(matches) == 1:
        hint = tr("1 match: {key} (Enter or Tab: accept)", key=matches[0].display_key)
    else:
        hint = tr("{count:,} matches: ↑/↓ select, Enter accept", count=len(matches))
    return FieldError(name, tr("{label}: {text} is not a complete name.", label=label, text=text), hint)
