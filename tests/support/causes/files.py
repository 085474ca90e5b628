"""The files that ``python -m tests.support.causes.record`` writes."""

from tests.support.recordings import FOLDER

SNAPSHOT = FOLDER / "causes.kosnap"
RECORD = FOLDER / "causes.jsonl.xz"
