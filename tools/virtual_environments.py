"""The tools of ./dev that come from PyPI, because Debian 12 lacks them."""

import sys
from pathlib import Path

from project import Failed, passes, say


def with_packages(folder: Path, requirements: Path) -> Path:
    """Installs the requirements at the first use and after their change. Returns the folder of the programs."""
    installed = folder / requirements.name
    if not installed.exists() or installed.read_text() != requirements.read_text():
        say(f"installing {requirements.name} in {folder}")
        created = passes([sys.executable, "-m", "venv", "--clear", folder])
        if not created or not passes([folder / "bin" / "pip", "install", "--no-compile", "-r", requirements]):
            raise Failed(f"{requirements.name} could not be installed from PyPI; the reason is above")
        installed.write_text(requirements.read_text())
    return folder / "bin"
