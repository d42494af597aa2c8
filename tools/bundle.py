"""Copies the program with all its libraries except glibc, so that it runs from any folder on glibc 2.34 or later."""

import os
import re
import shutil
from pathlib import Path

import components
import portable_build
import python_package
from project import Failed, output_of, say
from wheel_licenses import CONSOLE_LIBRARIES

OLDEST_GLIBC = (2, 34)
CONDA_PACKAGES = ("libstdcxx=16.2", "libgcc=16.2", "libxcrypt=4.4")  # Debian's builds of these need a later glibc
OPENSSL = "openssl=3.5"  # has long-term support, and is faster than Debian's 3.0 (docs/reference/performance.md)
LATER_OPENSSL = "openssl>=3.6,<4"  # Debian's libcurl needs version 3
# OpenSSL reads its settings and trusted authorities from PREFIX/ssl, and conda writes that path into the library.
# With this prefix it is Debian's /usr/lib/ssl. The real prefix may be a folder of any user on the next machine.
PREFIX_AT_RUN_TIME = "/usr/lib"
# The program loads this when it needs it, so no file names it as a dependency.
LOADED_LATER = "libcurl.so.4"
HEADER_LIBRARIES = ("libboost1.81-dev", "libcli11-dev", "libspdlog-dev", "libutfcpp-dev")


def patchelf(*words: str | Path) -> str:
    return output_of(python_package.tools() / "patchelf", *words)


def openssl_for(architecture: str) -> str:
    """A partial mirror of conda-forge may have only the latest series for an architecture."""
    if portable_build.conda_has(architecture, OPENSSL):
        return OPENSSL
    say(f"warning: conda-forge has no {OPENSSL} for {architecture}, so the archive gets a later series, whose support "
        "may have ended; its SBOM has the version")
    return LATER_OPENSSL


def conda_runtime(architecture: str) -> Path:
    """Installs the packages afresh, so that each archive has OpenSSL's latest corrections."""
    prefix = portable_build.folder_of(architecture, "runtime")
    say(f"installing the C++ runtime and OpenSSL for {architecture} in {prefix}")
    shutil.rmtree(prefix, ignore_errors=True)
    portable_build.install_from_conda(architecture, prefix, "--relocate-prefix", PREFIX_AT_RUN_TIME, *CONDA_PACKAGES,
                                      openssl_for(architecture))
    return prefix


def require_old_glibc(file: Path) -> None:
    """Versions without a number, such as GLIBC_ABI_DT_RELR, are all later than the oldest glibc."""
    needs = output_of("readelf", "--version-info", file).partition("Version needs")[2]
    for version in re.findall(r"Name: GLIBC_(\S+)", needs):
        if not version[0].isdigit() or tuple(map(int, version.split("."))) > OLDEST_GLIBC:
            raise Failed(f"{file.name} needs GLIBC_{version}, so the archive would not run on glibc 2.34; "
                         "take that library from conda-forge (tools/bundle.py)")


class Bundle:
    """After copy(), `used` has the packages whose code was copied, and `glibc` the needed files of the system."""

    def __init__(self, architecture: str) -> None:
        self.architecture = architecture
        self.system = portable_build.folder_of(architecture, "system").resolve()
        runtime, triplet = conda_runtime(architecture).resolve(), f"{portable_build.MACHINES[architecture]}-linux-gnu"
        self.search_path = (runtime / "lib", self.system / "usr/lib" / triplet, self.system / "lib" / triplet)
        self.from_conda = components.of_conda_prefix(runtime)
        self.packages = {one.name: one for one in components.of_debian_root(self.system)}  # Debian's, by name
        self.used = {self.packages[name] for name in HEADER_LIBRARIES}
        self.used.update(map(components.of_this_machine, CONSOLE_LIBRARIES))
        self.glibc: set[Path] = set()

    def copy(self, built: Path, program: Path, libraries: Path) -> None:
        """Copies the program `built` to `program`, and its libraries into the folder `libraries`."""
        shutil.copy(built, program)  # with the names of its functions, for profiles and crashes
        # conda-forge's libcrypt.so.2 is the same library without its obsolete functions, which Witan does not call.
        patchelf("--replace-needed", "libcrypt.so.1", "libcrypt.so.2", program)
        libraries.mkdir(parents=True, exist_ok=True)
        wanted = [*self._make_portable(program, libraries), LOADED_LATER]
        while wanted:
            name = wanted.pop()
            source, owner = self._find(name)
            if owner.name == "libc6":
                self.glibc.add(source)
            elif not (libraries / name).exists():
                self.used.add(owner)
                output_of("llvm-strip-22", "--strip-unneeded", source, "-o", libraries / name)
                wanted += self._make_portable(libraries / name, libraries)

    def _find(self, name: str) -> tuple[Path, components.Component]:
        for file in (folder / name for folder in self.search_path):
            target = file.resolve()
            if owner := next((one for one in (*self.from_conda, *self.packages.values()) if target in one.files), None):
                return file, owner
        raise Failed(f"no package in {self.system} has {name}; add its package to cmake/packages.txt")

    @staticmethod
    def _make_portable(file: Path, libraries: Path) -> list[str]:
        """Returns the libraries that the file needs. Unlike a RUNPATH, its RPATH precedes LD_LIBRARY_PATH."""
        require_old_glibc(file)
        patchelf("--force-rpath", "--set-rpath", f"$ORIGIN/{os.path.relpath(libraries, file.parent)}", file)
        return patchelf("--print-needed", file).split()
