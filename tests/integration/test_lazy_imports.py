"""The program imports its own modules on first use, and leaves other packages as they are."""

import pytest

from tests.support.imports import loaded_by

LAZY = "from ko_tui.util.lazy_imports import import_on_first_use, preload; import_on_first_use()"


def loaded_with(folder, source, statement):
    for name, text in {"user": source, "early": "", "late": ""}.items():
        (folder / f"{name}.py").write_text(text)
    return loaded_by(f"{LAZY}\nsys.path.append({str(folder)!r})\n{statement}") & {"early", "late"}


def test_a_module_of_the_program_loads_only_what_it_uses():
    assert "signal" not in loaded_by(f"{LAZY}\nimport ko_tui.cli.entry")


@pytest.mark.parametrize("before", ["", "import ko_tui.cli.entry"])
def test_a_preloaded_module_loads_what_it_imports_without_lazy(before):
    loaded = loaded_by(f"{LAZY}\n{before}\npreload('ko_tui.cli.entry')")
    assert {"signal", "ko_tui.util.crash_log"} <= loaded
    assert "ko_tui.app" not in loaded


def test_the_imports_of_another_package_stay_as_written(tmp_path):
    assert loaded_with(tmp_path, "import early\nlazy import late\n", "import user") == {"early"}
