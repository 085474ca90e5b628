"""``ko-tui config``: every setting, explained."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from ko_tui.cli.messages import note
from ko_tui.cli.options import ONE_OF, Options
from ko_tui.config import config_path, format_settings, load
from ko_tui.i18n import tr

SUMMARY = "Show the configuration: every setting with what it does, its value, and the ids of all keys."
OPTIONS: Options = {
    ONE_OF: {
        "print_it --print": "print the configuration as TOML (the default)",
        "--path": "print the path of the configuration file",
        "--defaults": "print the default configuration",
        "--keys": "print every key with its id for [keys]",
    }
}


def run(args: argparse.Namespace) -> int:
    if args.path:
        print(Path(args.config) if args.config else config_path())
    elif args.keys:
        from ko_tui.screens.registry import every_command
        from ko_tui.widgets.keymap import keymap_problems, textual_keymap

        keys = load(Path(args.config) if args.config else None).keys
        changed = textual_keymap(keys)
        for place, command in every_command():
            key = changed.get(command.id, command.key)
            print(f"{command.id:<26} {key:<22} {tr(place)}: {tr(command.summary)}")
        for words in keymap_problems(keys, every_command()):
            note(words)
    else:
        settings = None if args.defaults else load(Path(args.config) if args.config else None)
        sys.stdout.write(format_settings(settings))
    return 0
