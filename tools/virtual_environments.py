"""The tools of ./dev that come from PyPI or conda-forge, because Debian 12 lacks them."""

import shutil
import sys
from pathlib import Path

from project import ROOT, Failed, output_of, passes, say


def with_packages(folder: Path, requirements: Path, python: str | Path = sys.executable) -> Path:
    """Installs the requirements at the first use and after a change of them or of Python.

    Returns the folder of the programs.
    """
    installed, wanted = folder / requirements.name, f"# Python {sys.version}\n{requirements.read_text()}"
    if not installed.exists() or installed.read_text() != wanted:
        say(f"installing {requirements.name} in {folder}")
        created = passes([python, "-m", "venv", "--clear", folder])
        if not created or not passes([folder / "bin" / "pip", "install", "-r", requirements]):
            raise Failed(f"{requirements.name} could not be installed from PyPI; the reason is above")
        installed.write_text(wanted)
    return folder / "bin"


def python_of_tests() -> Path:
    """The Python that has the clients and libraries of the tests and the benchmarks."""
    return with_packages(ROOT / "build" / "venv", ROOT / "tests" / "requirements.txt") / "python"


def from_conda_forge(prefix: Path, program: str, version: str) -> Path:
    """Installs the package of that name at the first use. Returns the path of the program."""
    if not (prefix / "bin" / program).exists():
        if not shutil.which("micromamba"):
            raise Failed(f"{program} {version} comes from conda-forge, and micromamba is not in PATH; install it")
        say(f"installing {program} {version} in {prefix}")
        places = ["--root-prefix", str(ROOT / "build" / "micromamba"), "--prefix", str(prefix)]
        package = ["--override-channels", "--channel", "conda-forge", f"{program}={version}"]
        output_of("micromamba", "create", "--yes", *places, *package)
    return prefix / "bin" / program
