"""The check that keeps the numbers of registers and tables in the data."""

from pathlib import Path

import pytest

from lint.architecture import fixed_numbers


@pytest.mark.parametrize(
    ("code", "count"),
    [
        ('is_drop = "reg8[17] = 1;" in actions', 1),
        ('pattern = rf"(?:xx)?reg0 = {address}"', 1),
        ('load = "load:0x1->OXM_OF_PKT_REG4[49]"', 1),
        ('jump = "next(pipeline=egress,table=6);"', 1),
        ("is_acl = stage.table == 9", 1),
        ("is_first = stage.table == 0", 0),
        ('pattern = r"x*reg[0-9]|reg14|reg1[45]"', 0),
        ('"""As in reg0[2]."""; hint = tr("Specify a term such as reg0[2].")', 0),
    ],
)
def test_lint_finds_numbers_in_code(tmp_path: Path, code: str, count: int) -> None:
    (tmp_path / "module.py").write_text(code)
    assert len(list(fixed_numbers(tmp_path))) == count
