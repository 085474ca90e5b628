"""Commands read and write the encoding of the locale, although Python 3.15 defaults to UTF-8."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.folders import ROOT

pytestmark = pytest.mark.skipif(
    not Path("/usr/share/i18n/locales/zh_CN").exists(), reason="needs the package locales"
)


def run(language: str, encoding: str, folder: Path, *words: str) -> str:
    """Return what a command prints on the demo, in a locale that is compiled into a folder."""
    name = f"{language}.{encoding}"
    subprocess.run(["localedef", "-i", language, "-f", encoding, folder / name], check=True)
    done = subprocess.run(
        [sys.executable, "-m", "ko_tui", "--demo", *(word.encode(encoding) for word in words)],
        env={"LOCPATH": str(folder), "LC_ALL": name, "HOME": str(folder)},
        cwd=ROOT,
        capture_output=True,
        check=False,
    )
    return (done.stdout + done.stderr).decode(encoding)


@pytest.mark.parametrize(
    ("language", "encoding", "start"),
    [("zh_CN", "GB18030", "> 允许"), ("en_US", "ISO-8859-1", "> Allowed"), ("en_US", "UTF-8", "▷ Allowed")],
)
def test_the_output_is_readable_in_the_locale(
    language: str, encoding: str, start: str, tmp_path: Path
) -> None:
    assert run(language, encoding, tmp_path, "trace", "client", "server:8080", "--ovn-only").startswith(start)


def test_an_argument_is_decoded_as_the_locale_says(tmp_path: Path) -> None:
    assert "'数据库'" in run("zh_CN", "GB18030", tmp_path, "whois", "数据库")


def test_a_character_that_the_locale_lacks_is_escaped(tmp_path: Path) -> None:
    settings = tmp_path / "config.toml"
    settings.write_text('[aliases]\n"库" = "status"\n', encoding="utf-8")
    assert "\\u5e93" in run("en_US", "ISO-8859-1", tmp_path, "--config", str(settings), "config")
