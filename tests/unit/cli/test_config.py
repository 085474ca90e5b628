"""The configuration file: its template, and settings of other versions."""

import re
from pathlib import Path

import pytest

from ko_tui.cli.entry import main
from ko_tui.config import ConfigError, Settings, format_settings, load, parse_settings, setting_docs
from ko_tui.screens.frame.app.setting_problems import setting_problems
from tests.support.folders import ROOT


def loaded(text: str, folder: Path) -> Settings:
    """Return the settings of a text, none of which may be ignored."""
    (folder / "config.toml").write_text(text)
    settings = load(folder / "config.toml", pytest.fail)
    assert [*setting_problems(settings)] == []
    return settings


def test_the_template_has_the_defaults(tmp_path: Path) -> None:
    settings = loaded(format_settings(Settings(), Path("config.toml")), tmp_path)
    assert vars(settings) == {name: getattr(Settings, name) for name in setting_docs()}


def test_each_example_in_the_template_works(tmp_path: Path) -> None:
    text = ""
    for name, (description, _) in setting_docs().items():
        for example in re.findall(r'\w+ = "[^"]*"', description):
            text += f"{example}\n" if example.startswith(name) else f"[{name}]\n{example}\n"
    settings = loaded(text, tmp_path)
    assert vars(settings).keys() == {"pod_columns", "central_contexts", "aliases", "keys"}
    assert main(["--demo", *settings.aliases["dns"].split()]) == 0


def test_each_theme_in_the_template_exists() -> None:
    names = re.findall(r"auto|ko-\w+|ansi", setting_docs()["theme"][0])
    assert len(names) == 4 and not [text for name in names for text in setting_problems(Settings(theme=name))]


def test_the_example_in_the_manual_works(tmp_path: Path) -> None:
    (example,) = re.findall(r"```toml\n(.*?)```", (ROOT / "docs/install.md").read_text(), re.DOTALL)
    assert loaded(example, tmp_path).keys == {"probe": "v"}


@pytest.mark.parametrize("options", [[], ["--keys"]], ids=["settings", "keys"])
@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("status_seconds = 10", "status_seconds"),
        ("[of_a_later_version]\na = 1", "of_a_later_version"),
        ('start = "capture"', "capture"),
        ('theme = "ko-dusk"', "ko-dusk"),
        ('pod_columns = "NAME,NETWORK"', "NETWORK"),
        ('[keys]\nreply = "v"', "reply"),
    ],
)
def test_what_is_unknown_is_named_once_and_the_rest_applies(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], text: str, name: str, options: list[str]
) -> None:
    file = tmp_path / "config.toml"
    file.write_text(f"history_lines = 7\n{text}\n")
    assert main(["--config", str(file), "config", *options]) == 0
    assert capsys.readouterr().err.count(name) == 1
    assert (load(file).history_lines, load(file).start) == (7, "status")


def test_a_value_of_the_wrong_type_is_refused() -> None:
    with pytest.raises(ConfigError, match=r"here\.toml: mouse must be true or false"):
        parse_settings({"mouse": "yes"}, "here.toml", pytest.fail)
