"""Find the modules that a statement loads."""

import subprocess
import sys


def loaded_by(statement: str) -> set[str]:
    """The names of all modules loaded after ``statement`` in a fresh interpreter."""
    code = f"import sys\n{statement}\nprint(' '.join(sys.modules))"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    return set(done.stdout.split())
