"""The wheel for glibc 2.34. It uses the stable ABI, so it also serves later Pythons.

auditwheel adds the libraries of the Python module, under names that cannot collide with those of other modules. It does
not know the libraries that the program loads later, so the program gets the same files as in the archive.
"""

import contextlib
import tempfile
from collections.abc import Iterator
from pathlib import Path

import components
import python_package
from bundle import Bundle
from project import output_of

PROGRAM = "witan_command/witan"


@contextlib.contextmanager
def edited(wheel: Path) -> Iterator[Path]:
    """Yields the files of the wheel, and then packs them again."""
    tool = python_package.tools() / "wheel"
    with tempfile.TemporaryDirectory() as staging:
        output_of(tool, "unpack", "--dest", staging, wheel)
        (files,) = Path(staging).iterdir()
        yield files
        wheel.unlink()
        output_of(tool, "pack", "--dest-dir", wheel.parent, files)


def write(bundle: Bundle, built: Path, version: str, folder: Path) -> None:
    plain = python_package.plain_wheel(built)
    with edited(plain) as files:
        (files / PROGRAM).unlink()
    with edited(python_package.with_libraries(plain, built, folder, "--plat=manylinux_2_34_x86_64")) as files:
        bundle.copy(built / "witan", files / PROGRAM, files / "witan_command/lib")
        components.describe(files / "witan_command", version, bundle.used)
