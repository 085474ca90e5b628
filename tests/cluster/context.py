"""Run kubectl and ko-tui on a named kubeconfig context."""

import json
import subprocess
import sys
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class Context:
    """A context, and the namespace for names that include none."""

    name: str
    namespace: str

    def kubectl(self, *words: str, stdin: str = "") -> str:
        """Return the output of kubectl, which must succeed."""
        argv = ["kubectl", f"--context={self.name}", f"--namespace={self.namespace}", *words]
        result = subprocess.run(argv, input=stdin, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def get(self, *words: str) -> dict[str, Any]:
        """Return the objects that ``kubectl get`` lists, by name."""
        items = json.loads(self.kubectl("get", *words, "-o", "json"))["items"]
        return {item["metadata"]["name"]: item for item in items}

    def create(self, *manifests: object) -> None:
        """Create objects, which must not exist yet."""
        self.kubectl("create", "-f", "-", stdin="\n".join(map(json.dumps, manifests)))

    def ko_tui(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run a command of ko-tui."""
        argv = [sys.executable, "-m", "ko_tui", "--context", self.name, *words]
        return subprocess.run(argv, capture_output=True, text=True, check=False)
