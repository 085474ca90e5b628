"""Install conda-forge's Python into a folder: ``python download_python.py VERSION FOLDER``.

This file runs on the machine's own Python, which may be as old as 3.10.
"""

import asyncio
import os
import sys
from pathlib import Path

import rattler


async def install(version: str, folder: str) -> None:
    """Install the newest patch release of a version, in the build with the GIL."""
    spec = f"python {version}.* *_cp{version.replace('.', '')}"
    packages = await rattler.solve(["conda-forge"], [spec], virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(packages, Path(folder).absolute(), show_progress=False)


if __name__ == "__main__":
    try:
        asyncio.run(install(*sys.argv[1:]))
    except Exception as error:  # rattler's errors have no common base class
        sys.exit(f"The download failed: {error}")
    os._exit(0)  # rattler 0.30 sometimes aborts while Python shuts down
