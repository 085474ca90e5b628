"""The fields of the trace form as a whole: what they hold, their defaults, and the request that they describe."""

from collections.abc import Container, Mapping

from textual.containers import Grid

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.names.lookup import AllowedPorts, first_port
from ko_tui.backend.model.names.syntax import is_indirect_name, namespace_of, split_destination
from ko_tui.backend.paths.trace.default_port import shown_transport
from ko_tui.ovn.addresses import canonical_text
from ko_tui.ovn.packet import is_address
from ko_tui.screens.frame.form import FormScreen
from ko_tui.screens.trace.fields import (
    ENDPOINT_FIELDS,
    FIELDS,
    TRANSPORT_FIELDS,
    field_problem,
    has_port,
    request_of,
    transport_of,
    values_in_destination,
    values_of,
)
from ko_tui.widgets.form import Field, FieldInput
lazy from ko_tui.backend.paths.trace.request import TraceRequest

_NOT_GIVEN = dict.fromkeys(TRANSPORT_FIELDS, "")


class PacketForm:
    """Reads and writes the fields of a screen.

    Protocol and Port show what was given for them, or else the defaults of the destination. Only :meth:`request`
    writes those, so no default takes effect before it is in its field.
    """

    def __init__(self, screen: FormScreen) -> None:
        self._screen = screen
        self.fields = {
            spec.name: Field(spec.name, spec.label, hint=spec.hint, choices=spec.choices) for spec in FIELDS
        }
        self.main = Grid(*(self.fields[spec.name] for spec in FIELDS if spec.main), id="main-fields")
        self.more = Grid(*(self.fields[spec.name] for spec in FIELDS if not spec.main), id="more-fields")
        self.more.display = False
        self.allowed_ports: AllowedPorts = {}
        self.resolved: dict[tuple[str, str], Endpoint] = {}  # by a preview; the keys are a field and its text
        self._given = dict(_NOT_GIVEN)
        self._given_for = ""  # if set, another destination that has a known port overrides what is given
        self._shown = dict(_NOT_GIVEN)  # a field that holds another text has been edited
        self._filled: dict[str, str] = {}  # the ends of the request that was filled in

    @property
    def namespace(self) -> str:
        """The namespace of a name that is typed without one."""
        session = self._screen.session
        return session.default_namespace if session is not None else "default"

    def values(self) -> dict[str, str]:
        """Return the text of each field, by name."""
        return {name: field.value for name, field in self.fields.items()}

    def request(self, selected: Mapping[str, str]) -> TraceRequest:
        """Show the defaults, and return the request in the fields. Raises UsageError.

        ``selected`` has the values of the selected choice, which replace those of its fields.
        """
        self._take_edits()
        values = self.values() | dict(selected)
        values |= self._show_transport(values, selected)
        if problem := field_problem(self._screen.focused_field, values):  # that one comes first
            raise problem
        return request_of(values, namespace=self.namespace)

    def _take_edits(self) -> None:
        """Keep what was typed into Protocol and Port. A port ends a protocol without ports."""
        for name in TRANSPORT_FIELDS:
            text = self.fields[name].value
            if text != self._shown[name]:
                self._given = self._given_to(self.values()) | {name: text}
                self._given_for = ""
                self._shown[name] = text
                if name == "port" and text and not has_port(self._given["protocol"]):
                    self._given["protocol"] = ""

    def _given_to(self, values: Mapping[str, str]) -> dict[str, str]:
        if self._given_for in ("", values["destination"]):
            return self._given
        endpoint = self.find(values["destination"]) or self.resolved.get(
            ("destination", values["destination"])
        )
        return dict(_NOT_GIVEN) if endpoint and first_port(endpoint, self.allowed_ports) else self._given

    def _show_transport(self, values: Mapping[str, str], selected: Mapping[str, str]) -> dict[str, str]:
        """Show and return the protocol and the port. Those of a choice, or in the text of To, come first."""
        given = _transport_in(selected) or transport_of(values["destination"]) or self._given_to(values)
        protocol = given["protocol"]
        port = given["port"] if has_port(protocol) else ""
        if has_port(protocol) and (endpoint := self._destination(values)):
            protocol, port = shown_transport(endpoint, self.allowed_ports, protocol, port)
        transport = {"protocol": protocol, "port": port}
        for name, text in transport.items():
            self.fields[name].propose(text)
            self._shown[name] = self.fields[name].value
        return transport

    def _destination(self, values: Mapping[str, str]) -> Endpoint | None:
        """Return the endpoint in To; None until it is known."""
        matcher = self._screen.matcher
        name, _ = split_destination(values["destination"], namespace_of(values["source"]))
        if matcher.endpoints and is_address(name):
            return matcher.owner(canonical_text(name), self.find(values["source"])) or Endpoint(
                "address", name
            )
        return self.find(name) or self.resolved.get(("destination", name))

    def fill(self, request: TraceRequest, *, has_default_port: bool = False) -> None:
        """Put a request into the fields, and show the hidden ones if it sets any of them.

        With ``has_default_port``, another destination replaces its protocol and port.
        """
        values = values_of(request)
        self._filled = {name: values[name] for name in ENDPOINT_FIELDS}
        self._put(values)
        if has_default_port:
            self._given_for = values["destination"]
        if any(values[spec.name] for spec in FIELDS if not spec.main):
            self.more.display = True

    def _put(self, values: Mapping[str, str]) -> None:
        self._take_edits()
        for name, text in values.items():
            self.fields[name].put(text)
        if transport := _transport_in(values):
            self._given = transport
            self._given_for = ""
            self._shown = {name: self.fields[name].value for name in TRANSPORT_FIELDS}

    def fill_endpoint(self, name: str, values: Mapping[str, str]) -> None:
        """Begin a new packet with ``values`` for From or To. The other end stays, unless it is the same."""
        self._reset(keep=(*ENDPOINT_FIELDS, "engine", *(TRANSPORT_FIELDS if name == "source" else ())))
        other = "destination" if name == "source" else "source"
        if self.find(self.fields[other].value) is self.find(values[name]) is not None:
            self.fields[other].put("")
        self.choose(values)
        self._given_for = self.fields["destination"].value
        self.focus(self.empty_endpoint() or ("port" if "port" in values else other))

    def choose(self, values: Mapping[str, str]) -> None:
        """Put the values of a choice into their fields. Its protocol and port are meant for its destination."""
        self._put(values)
        if "protocol" in values:
            self._given_for = self.fields["destination"].value

    def split_destination(self) -> None:
        """Take the port out of a text such as ``NAME:PORT`` in To, so that Port can be edited."""
        self._put(values_in_destination(self.fields["destination"].value))

    def focus(self, name: str) -> None:
        """Start editing a field. New text replaces its value."""
        for field in self.fields[name].query(FieldInput):
            field.focus().select_all()

    def empty_endpoint(self) -> str:
        """Return the name of the first of From and To that is empty, or ""."""
        return next((name for name in ENDPOINT_FIELDS if not self.fields[name].value), "")

    def find(self, text: str) -> Endpoint | None:
        """Return the endpoint that has exactly this name."""
        return self._screen.matcher.find(text, self.namespace)

    def is_partial(self, name: str) -> bool:
        """Return whether a field is From or To, and holds a text that may be a part of a name."""
        text = self.fields[name].value if name in ENDPOINT_FIELDS else ""
        if text in ("", self._filled.get(name)) or "->" in text or self.find(text):
            return False
        if name == "destination" and is_address(text):
            return False
        matches = self._screen.matcher.matching(text, sources=name == "source")
        return bool(matches) or not is_indirect_name(text)

    def action_more(self) -> None:
        self.more.display = not self.more.display
        self.focus("family" if self.more.display else "source")

    def action_fields(self) -> None:
        self.focus(self.empty_endpoint() or "source")

    def action_swap(self) -> None:
        self.split_destination()
        values = self.values()
        self._put({name: values[name] for name in TRANSPORT_FIELDS})
        self.fields["source"].value = values["destination"]
        self.fields["destination"].value = values["source"]

    def _reset(self, keep: Container[str] = ()) -> None:
        self._put({name: "" for name in self.fields if name not in keep})

    def action_clear(self) -> None:
        self._reset()
        self.action_fields()
        self._screen.update_form()


def _transport_in(values: Mapping[str, str]) -> dict[str, str]:
    """Return the protocol and the port if ``values`` sets one of them, else an empty dict."""
    has_any = any(name in values for name in TRANSPORT_FIELDS)
    return {name: values.get(name, "") for name in TRANSPORT_FIELDS} if has_any else {}
