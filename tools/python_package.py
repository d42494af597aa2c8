"""Builds the package of python/ against the release build: for its tests, and as a wheel with all libraries."""

import os
import platform
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import project
import virtual_environments
import wheel_licenses
from project import ROOT, Failed, passes, say

PYTHON = f"python{sys.version_info.major}.{sys.version_info.minor}"
BUILD = ROOT / "build" / "python"
SITE = BUILD / "site"  # the installed package, for PYTHONPATH


def tools() -> Path:
    return virtual_environments.with_packages(BUILD / "tools", ROOT / "tools" / "wheel_requirements.txt")


def site_of_tools() -> Path:
    return tools().parent / "lib" / PYTHON / "site-packages"


def compile_command(source: Path) -> dict[str, str]:
    """An entry of compile_commands.json, for clang-tidy."""
    nanobind = site_of_tools() / "nanobind/include"
    python = sysconfig.get_path("include")
    command = f"clang++-22 -std=c++23 -I{ROOT} -isystem {python} -isystem {nanobind} -xc++ -c {source}"
    return {"directory": str(ROOT), "file": str(source), "command": command}


def release_build() -> Path:
    project.build("release", "witan", "witan_shared", tests=False)
    return Path(project.build_dir("release"))


def plain_wheel(built: Path, *, sanitizer: str = "") -> Path:
    """Returns a wheel with the programs of the folder `built`, which needs the libraries of this system."""
    say("building the Python package")
    build = BUILD / sanitizer
    folder, pip = build / "plain", tools() / "pip"
    shutil.rmtree(folder, ignore_errors=True)
    defined = {"WITAN_BUILT": built, "CMAKE_CXX_COMPILER": os.environ.get("CXX", "clang++-22"),
               "CMAKE_CXX_COMPILER_LAUNCHER": ROOT / "cmake" / "compile.sh"}
    if sanitizer:
        defined |= {"CMAKE_CXX_FLAGS": f"-fsanitize={sanitizer}", "CMAKE_CXX_FLAGS_RELEASE": "-O0 -gline-tables-only"}
    settings = [f"build-dir={build / 'cmake'}", *(f"cmake.define.{name}={value}" for name, value in defined.items())]
    flags = [f"--config-settings={setting}" for setting in settings]
    if not passes([pip, "wheel", "--no-build-isolation", "--no-deps", "--wheel-dir", folder, *flags, ROOT]):
        raise Failed("the Python package was not built; the reason is above")
    return next(folder.glob("*.whl"))


def install() -> dict[str, str]:
    """Returns the variables with which Python finds the package."""
    return install_wheel(plain_wheel(release_build()), SITE)


def install_sanitized(preset: str) -> dict[str, str]:
    """As install(), with a module and a library of the preset asan or tsan. The server is that of the release build."""
    sanitizer = {"asan": "address", "tsan": "thread"}[preset]
    project.build(preset, "witan_shared")
    built = BUILD / sanitizer / "built"
    shutil.rmtree(built, ignore_errors=True)
    built.mkdir(parents=True)
    shutil.copy(release_build() / "witan", built)
    (built / "src").symlink_to(project.build_dir(preset) / "src")
    variables = install_wheel(plain_wheel(built, sanitizer=sanitizer), BUILD / sanitizer / "site")
    # Python itself has no sanitizer, so the runtime must be loaded first. Python also keeps memory at its exit.
    asked = ["clang++-22", f"-print-file-name=libclang_rt.{preset}-{platform.machine()}.so"]
    runtime = subprocess.check_output(asked, text=True).strip()
    return variables | {"LD_PRELOAD": runtime, "PYTHONMALLOC": "malloc", "LSAN_OPTIONS": "detect_leaks=0"}


def install_wheel(wheel: Path, site: Path) -> dict[str, str]:
    shutil.rmtree(site, ignore_errors=True)
    if not passes([tools() / "pip", "install", "--no-index", "--target", site, wheel]):
        raise Failed("the Python package was not installed; the reason is above")
    return {"PYTHONPATH": str(site)}


def with_libraries(wheel: Path, built: Path, folder: Path, *flags: str) -> Path:
    """Writes a copy of a plain wheel that needs only the C and C++ runtime. `flags` are for auditwheel."""
    programs = (built / "witan", built / "src/client/library/libwitan.so")
    wheel_licenses.add(wheel, programs, {"nanobind": next(site_of_tools().glob("nanobind-*/licenses/LICENSE"))})
    path = f"PATH={tools()}:{os.environ['PATH']}"  # for patchelf
    if not passes(["env", path, "auditwheel", "repair", *flags, "--wheel-dir", folder, wheel]):
        raise Failed("the libraries were not added to the wheel; the reason is above")
    return next(folder.glob(wheel.name.rpartition("-")[0] + "-*.whl"))  # only the platform has changed


def portable_wheel(folder: Path) -> Path:
    """Writes a wheel for systems that are at least as new as this one."""
    built = release_build()
    return with_libraries(plain_wheel(built), built, folder)
