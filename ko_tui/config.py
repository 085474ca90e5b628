"""The configuration file: TOML in the XDG configuration directory. Each setting is annotated with its help."""

import os
from collections.abc import Callable, Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Annotated, Any, get_args, get_type_hints
lazy import tomllib

from ko_tui.errors import UsageError, reason_of
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import check_nesting_depth
from ko_tui.util.files import xdg_path
from ko_tui.util.input_limits import InputError
from ko_tui.util.input_text import read_settings

ANSI = "ansi-dark"
THEME_ALIASES = {"light": "ko-day", "day": "ko-day", "dark": "ko-night", "night": "ko-night"}
FEW_COLOURS = frozenset(
    {"linux", "vt100", "vt102", "vt220", "ansi", "dumb", "xterm", "screen", "rxvt", "cygwin"}
)
_TYPE_NAMES = {bool: "true or false", int: "a number", str: "a quoted string", dict: "a table"}

Warn = Callable[[str], None]
"""Gets a sentence about settings that are ignored."""


class ConfigError(UsageError):
    """The configuration file is missing, unreadable or invalid."""

    title = N_("Invalid configuration file")


class Settings(SimpleNamespace):
    """All settings with their defaults, documentation and possible values (any when there are none)."""

    theme: Annotated[
        str, "Colour theme: auto, ko-night, ko-day, ansi (the terminal's 16 colours), or any Textual theme."
    ] = "auto"
    glyphs: Annotated[
        str, "Characters for symbols and borders. auto uses TERM and the locale.", "auto unicode ascii"
    ] = "auto"
    lang: Annotated[str, "Display language (--lang). auto uses the locale.", "auto en zh"] = "auto"
    mouse: Annotated[
        bool, "Enable mouse support. Set to false to select text with the terminal (:mouse)."
    ] = True
    start: Annotated[
        str,
        "The screen that opens at startup.",
        "status pods trace flows drops openflow console tcpdump",
    ] = "status"
    clipboard: Annotated[
        str,
        "Where y copies to, besides a file. auto: tmux, or else the terminal. osc52: the terminal.",
        "auto osc52 file",
    ] = "auto"
    pod_columns: Annotated[
        str,
        'Columns of the pod list: pod_columns = "KIND,NAME,IP,NODE". Empty: as many as fit.',
    ] = ""
    history_lines: Annotated[int, "Number of traces and commands to keep in the history. 0 disables it."] = (
        500
    )
    demo_hints: Annotated[bool, "In the demo, hint at the next fault to find."] = True
    central_contexts: Annotated[
        Mapping[str, str],
        'Contexts whose ovn-central runs in another cluster: tenant = "management" (--central-context).',
    ] = {}
    aliases: Annotated[
        Mapping[str, str],
        'Command aliases: dns = "trace default/client svc/kube-system/kube-dns" defines :dns.',
    ] = {}
    keys: Annotated[
        Mapping[str, str],
        'Key bindings, by the names of ko-tui config --keys: probe = "v". Separate several keys with commas.',
    ] = {}

    @property
    def column_titles(self) -> list[str]:
        """The titles in ``pod_columns``."""
        return self.pod_columns.upper().replace(",", " ").split()


def config_path() -> Path:
    """Return the path of the file: KO_TUI_CONFIG, else in the XDG configuration directory."""
    configured = os.environ.get("KO_TUI_CONFIG")
    return Path(configured) if configured else xdg_path("XDG_CONFIG_HOME", ".config") / "config.toml"


def load(path: Path | None = None, warn: Warn = lambda _text: None) -> Settings:
    """Return the settings in a file, or the defaults if there is no default file. Raises ConfigError."""
    chosen = path or config_path()
    try:
        text = read_settings(chosen)
    except FileNotFoundError:
        if path is not None:
            raise ConfigError(
                tr("{path} does not exist.", path=path),
                tr("To generate a template, run ko-tui config --defaults."),
            ) from None
        return Settings()
    except InputError as error:
        raise ConfigError(error.what, error.next_step) from None
    except (OSError, UnicodeError) as error:
        raise ConfigError(
            tr("{chosen} cannot be read: {error}.", chosen=chosen, error=reason_of(error))
        ) from error
    try:
        values = check_nesting_depth(tomllib.loads(text))
    except (tomllib.TOMLDecodeError, RecursionError) as error:
        raise ConfigError(
            tr("{chosen}: {error}.", chosen=chosen, error=reason_of(error)),
            tr("It must be TOML; ko-tui config --defaults shows the format."),
        ) from error
    return parse_settings(values, str(chosen), warn)


def setting_docs() -> dict[str, tuple[str, list[str]]]:
    """Return the description and the possible values of each setting."""
    hints = get_type_hints(Settings, include_extras=True)
    metadata = {name: get_args(hint)[1:] for name, hint in hints.items()}
    return {name: (text, " ".join(choices).split()) for name, (text, *choices) in metadata.items()}


def parse_settings(values: Mapping[str, Any], origin: str, warn: Warn) -> Settings:
    """Return settings from plain values. Raises ConfigError, which names ``origin``, for a value of the wrong type.

    An unknown setting or choice is ignored, since an older or newer version may have it.
    """
    docs = setting_docs()
    if unknown := ", ".join(name for name in values if name not in docs):
        warn(tr("{origin}: unknown settings are ignored: {names}.", origin=origin, names=unknown))
    settings = Settings()
    for name in filter(docs.__contains__, values):
        value = values[name]
        _check_value(name, value, origin)
        _, choices = docs[name]
        if choices and value not in choices:
            warn(
                tr(
                    "{origin}: {name} = {value!r} is ignored. Choose from {choices}.",
                    origin=origin,
                    name=name,
                    value=value,
                    choices=", ".join(choices),
                )
            )
        else:
            setattr(settings, name, value)
    return settings


def _check_value(name: str, value: Any, origin: str) -> None:
    """Raise ConfigError if a value is not valid for a setting."""
    kind = type(getattr(Settings, name))
    if type(value) is not kind:
        raise ConfigError(
            tr(
                "{origin}: {name} must be {kind_words}, not {value!r}.",
                origin=origin,
                name=name,
                kind_words=_TYPE_NAMES[kind],
                value=value,
            )
        )
    if kind is int and value < 0:
        raise ConfigError(tr("{origin}: {name} must not be negative.", origin=origin, name=name))
    if kind is dict and not all(isinstance(item, str) for item in value.values()):
        raise ConfigError(
            tr("{origin}: every value in [{name}] must be a quoted string.", origin=origin, name=name)
        )


def format_settings(settings: Settings, path: Path) -> str:
    """Return the configuration file for these settings, each with its documentation."""
    lines = [f"# Configuration of ko-tui: {path}", ""]
    for name, (description, choices) in setting_docs().items():
        value = getattr(settings, name)
        lines.append(f"# {description}")
        if choices:
            lines.append(f"# One of: {', '.join(choices)}")
        if isinstance(value, dict):
            lines.append(f"[{name}]")
            lines += [f"{_toml_string(key)} = {_toml_string(text)}" for key, text in value.items()]
        elif isinstance(value, str):
            lines.append(f"{name} = {_toml_string(value)}")
        else:
            lines.append(f"{name} = {str(value).lower()}")
        lines.append("")
    return "\n".join(lines)


def _toml_string(value: str) -> str:
    escaped = value.replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'


def resolve_theme(setting: str, environment: Mapping[str, str] | None = None) -> str:
    """Return the name of the theme: ``auto`` is ansi where colours are few or NO_COLOR is set, else ko-night."""
    env = os.environ if environment is None else environment
    setting = THEME_ALIASES.get(setting, setting)
    if setting in ("ansi", "ansi-dark"):
        return ANSI
    if env.get("NO_COLOR"):
        return "ansi-light" if setting in ("ko-day", "ansi-light") else ANSI
    if setting != "auto":
        return setting
    if env.get("TERM", "") in FEW_COLOURS and not env.get("COLORTERM"):
        return ANSI
    return "ko-night"
