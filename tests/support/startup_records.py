"""What the real programs printed when they were started wrongly, by name (tests/fixtures/startup/README.md)."""

import json
import lzma

from tests.support.folders import FIXTURES

FOLDER = FIXTURES / "startup"
RECORDS: dict[str, str] = json.loads(lzma.decompress((FOLDER / "records.json.xz").read_bytes()))
