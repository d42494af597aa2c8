"""Builds the programs of the release archive, in build/portable/ARCHITECTURE."""

import hashlib
import json
import os
import re
import shutil
import tempfile
from pathlib import Path

import debian_root
import project
from project import ROOT, output_of, say
from virtual_environments import python_of_tests

MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
# Besides the libraries of `./dev run`: the runtime, the libraries of the unit tests, and the data of the image.
FURTHER_PACKAGES = ("libstdc++-12-dev", "libgmock-dev", "libbenchmark-dev", "ca-certificates", "tzdata")
TRAINING = ROOT / "bench" / "_training.py"
DEPLOYED_TRAINING = ROOT / "bench" / "_training_deployed.py"
GCC_VERSION = "16.2"
CONDA_PLATFORMS = {"amd64": "linux-64", "arm64": "linux-aarch64"}
FLAGS = "-fno-plt"  # saves a jump in each call of a library


def folder_of(architecture: str, part: str) -> Path:
    return ROOT / "build" / "portable" / architecture / part


def update_system(architecture: str) -> None:
    """Gets the newest libraries, so that each archive has Debian's latest corrections."""
    group = (ROOT / "cmake/packages.txt").read_text().partition("\n[run]\n")[2].partition("\n\n")[0]
    libraries = re.findall(r"^([\w.+-]+-dev)\b", group, re.MULTILINE)
    if debian_root.unpack(folder_of(architecture, "system"), [*libraries, *FURTHER_PACKAGES], architecture):
        # A new header may be older than the objects, so ninja would not notice it.
        for part in ("training", "final"):
            shutil.rmtree(folder_of(architecture, part), ignore_errors=True)


def micromamba(command: str, architecture: str, *arguments: str | Path) -> str:
    """Without --quiet, which would also hide the reason of a failure."""
    return output_of("micromamba", command, "--root-prefix", ROOT / "build/micromamba", "--platform",
                     CONDA_PLATFORMS[architecture], "--override-channels", "--channel", "conda-forge", *arguments)


def conda_has(architecture: str, package: str) -> bool:
    return bool(json.loads(micromamba("search", architecture, "--json", package))["result"]["pkgs"])


def install_from_conda(architecture: str, prefix: Path, *arguments: str) -> None:
    """`arguments` are packages of conda-forge, and further flags of micromamba."""
    micromamba("create", architecture, "--yes", "--prefix", prefix, *arguments)


def standard_headers(architecture: str) -> str:
    """Returns the flags that select the C++ headers of GCC_VERSION for the architecture.

    The linker still takes Debian 12's runtime, so it refuses code that would need a later one.
    """
    prefix = folder_of(architecture, f"gcc-{GCC_VERSION}")
    if not prefix.exists():
        install_from_conda(architecture, prefix, f"libstdcxx-devel_{CONDA_PLATFORMS[architecture]}={GCC_VERSION}")
    (configuration,) = prefix.glob("lib/gcc/*/*/include/c++/*/bits/c++config.h")
    of_processor = configuration.parents[1]
    return f"-stdlib++-isystem{of_processor.parent} -stdlib++-isystem{of_processor}"


def compile_in(architecture: str, part: str, flags: str, *targets: str) -> Path:
    folder = folder_of(architecture, part)
    output_of("cmake", "-G", "Ninja", "-B", folder, "--toolchain", ROOT / "cmake/portable.cmake",
              f"-DCMAKE_SYSROOT={folder_of(architecture, 'system')}", f"-DWITAN_MACHINE={MACHINES[architecture]}",
              f"-DCMAKE_CXX_FLAGS={FLAGS} {standard_headers(architecture)} {flags}")
    project.build(f"portable/{architecture}/{part}", *targets, tests=False)
    return folder


def possible_trainings() -> list[Path]:
    """The machines of the recommended cluster are network namespaces, so its training needs root."""
    if os.geteuid() == 0 and shutil.which("ip") and shutil.which("dnsmasq"):
        return [TRAINING, DEPLOYED_TRAINING]
    say("the optimiser is trained without TLS and access control, which need root, ip and dnsmasq")
    return [TRAINING]


def digest_of_trained_code(trainings: list[Path]) -> str:
    """Leaves out the tests and the command line, which the training does not run."""
    files = [file for file in sorted((ROOT / "src").rglob("*")) if file.suffix in (".cc", ".h", ".proto")
             and not file.stem.endswith("_test") and not file.is_relative_to(ROOT / "src/program/cli")]
    loads = sorted((ROOT / "bench/deployed").glob("*.go"))
    return hashlib.sha256(b"".join(file.read_bytes() for file in (*trainings, *loads, *files))).hexdigest()[:16]


def trained_profile() -> Path:
    """Counts the branches that a cluster takes under the loads of the trainings."""
    trainings = possible_trainings()
    # The name is part of the compiler's flags. So a new profile rebuilds everything, and an unchanged one nothing.
    profile = folder_of("amd64", "training") / f"{digest_of_trained_code(trainings)}.profdata"
    if profile.exists():
        return profile
    folder = compile_in("amd64", "training", "-fprofile-generate -fprofile-update=atomic", "witan")
    say("training the optimiser with clusters on this machine")
    with tempfile.TemporaryDirectory(dir=folder) as counts:
        variables = (f"WITAN_BIN={folder / 'witan'}", f"LLVM_PROFILE_FILE={counts}/%p.profraw")
        for training in trainings:
            output_of("env", *variables, python_of_tests(), "-B", training)
        # --sparse leaves out the functions that never ran. The compiler would make these small and slow.
        output_of("llvm-profdata-22", "merge", "--sparse", "-o", f"{counts}/all", *Path(counts).glob("*.profraw"))
        for outdated in folder.glob("*.profdata"):
            outdated.unlink()
        return Path(counts, "all").rename(profile)


def build(architecture: str, *targets: str) -> Path:
    """Returns the folder of the build. Only amd64 gets a profile, because the training needs the real processor."""
    update_system(architecture)
    flags = f"-flto=thin -fprofile-use={trained_profile()}" if architecture == "amd64" else ""
    return compile_in(architecture, "final", flags, *targets)
