"""Tab completes the names of a live cluster in real shells, for ko-tui and for the kubectl plugin."""

import os
import shutil
import sys
from pathlib import Path

import pytest

from ko_tui.cli.builtin_commands import SHELL_SETUP
from tests.integration.e2e.terminal import Terminal
from tests.support.lab.handle import ApiOnlyLab

pytestmark = pytest.mark.e2e

SHELLS = {
    "bash": ("--norc", "source /usr/share/bash-completion/bash_completion"),
    "zsh": ("--no-rcs", "autoload -U compinit; compinit -u -D"),
    "fish": ("--no-config", "set fish_autosuggestion_enabled 0"),
}


@pytest.mark.parametrize("shell", SHELLS)
def test_tab_completes_names(shell: str, api_lab: ApiOnlyLab, tmp_path: Path) -> None:
    if not all(map(shutil.which, (shell, "kubectl", "tmux"))):
        pytest.skip(f"needs {shell}, kubectl and tmux")
    option, preparation = SHELLS[shell]
    setup = SHELL_SETUP[shell]
    path = f"PATH={Path(sys.executable).parent}:{os.environ['PATH']}"
    (tmp_path / ".local/share/fish/generated_completions").mkdir(
        parents=True
    )  # else fish reads all man pages
    environment = {"HOME": str(tmp_path), "KUBECONFIG": str(api_lab.kubeconfig)}
    with Terminal(["env", path, shell, option], tmp_path, width=200, environment=environment) as terminal:
        terminal.type(f"{preparation}; {setup}; {setup.replace('ko-tui', 'kubectl')}; echo set' 'up")
        terminal.keys("Enter")
        terminal.wait("set up")
        for program in ("ko-tui trace", "kubectl ko-tui why"):
            terminal.type(f"{program} pro")
            terminal.keys("Tab")
            terminal.wait(f"{program} prod/")
            terminal.keys("a", "Tab")
            terminal.wait(f"{program} prod/api-6b9f7")
            terminal.keys("C-u")
