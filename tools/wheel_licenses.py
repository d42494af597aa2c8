"""Adds the licences of the foreign code in a wheel, as Debian's packages state them."""

import re
import subprocess
import zipfile
from collections.abc import Iterable
from pathlib import Path

COMMON_LICENSES = Path("/usr/share/common-licenses")  # the texts to which the packages refer
CONSOLE_LIBRARIES = ("node-chart.js", "node-diff", "node-react", "node-react-dom", "node-scheduler")
# Their code is part of the program or the module, so ldd does not list them.
COMPILED_IN = ("libcli11-dev", *CONSOLE_LIBRARIES)


def linked_packages(program: Path) -> set[str]:
    listing = subprocess.check_output(["ldd", program], text=True)
    patterns = [f"*/{name}" for name in re.findall(r"(\S+) => /", listing)]
    owners = subprocess.check_output(["dpkg-query", "--search", *patterns], text=True)
    return set(re.findall(r"^([\w.+-]+):", owners, re.MULTILINE))


def add(wheel: Path, programs: Iterable[Path], others: dict[str, Path]) -> None:
    """`others` are further licences by name. The wheel's RECORD is outdated until auditwheel writes it again."""
    packages = set(COMPILED_IN).union(*map(linked_packages, programs))
    files = {package: Path("/usr/share/doc") / package / "copyright" for package in packages}
    files |= {f"common-licenses/{file.name}": file for file in COMMON_LICENSES.iterdir()}
    with zipfile.ZipFile(wheel, "a") as archive:
        metadata = next(name for name in archive.namelist() if name.endswith(".dist-info/METADATA"))
        for name, file in sorted((files | others).items()):
            archive.write(file, Path(metadata).parent / "licenses" / name)
