"""./dev lint: the format check, clang-tidy, ruff, mypy, gofmt and go vet, and for web/ Biome and TypeScript.

The format check covers all C++ files. The other checks leave out the files of lint_exempt.txt, and mypy leaves out
tests.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import lint_cache
import project
import python_package
import virtual_environments
from project import ROOT, Failed, say

EXEMPT = "tools/lint_exempt.txt"
REQUIREMENTS = ROOT / "tools" / "lint_requirements.txt"
VENV = ROOT / "build" / "lint"
BIOME_VERSION = "2.4.10"
# Earlier versions also match every declaration of the system headers, which more than doubles the time.
CLANG_TIDY = "clang-tidy-22"
UNITS = "build/lint-units"
NATIVE_MODULE = "python/native/"  # has a build of its own
# The arguments for the path-sensitive analyser. Even the shallow mode takes longer than all other checks together. The
# deep mode takes half a minute for a source and minutes for a test.
NO_ANALYSIS = ["--checks=-clang-analyzer-*"]
SHALLOW_ANALYSIS = [f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "mode=shallow")]
DEEP_ANALYSIS: list[str] = []
# Copies from a release, which must never change.
FROZEN = ("tests/released/",)


def sources(*suffixes: str, under: Sequence[str] = ()) -> list[str]:
    """The files with one of `suffixes` in the files or folders `under` (default: everywhere), without frozen files."""
    places = [(ROOT / path).resolve() for path in under] or [ROOT]
    for place in places:
        if not place.exists() or not place.is_relative_to(ROOT):
            raise Failed(f"{place} is no file or folder of the project; give a path from the project's root")
    names = [name for name in project.sources(*suffixes) if not name.startswith(FROZEN)]
    return [name for name in names if any((ROOT / name).is_relative_to(place) for place in places)]


def passes(command: Sequence[str | Path]) -> bool:
    return project.passes(command, ROOT)


def python_tool(name: str) -> Path:
    """The path of ruff or mypy."""
    return virtual_environments.with_packages(VENV, REQUIREMENTS) / name


def biome() -> Path:
    """The path of Biome, which formats and lints web/. Installs it from conda-forge, because Debian 12 lacks it."""
    return virtual_environments.from_conda_forge(ROOT / "build" / f"biome-{BIOME_VERSION}", "biome", BIOME_VERSION)


def check_web(*options: str) -> bool:
    """Runs Biome's checks of format, imports and code. With "--write", it corrects what it can."""
    return passes([biome(), "check", "--error-on-warnings", *options, "web"])


def check_go(files: list[str]) -> bool:
    """Checks the format of `files`, and vets those of their folders that are modules."""
    unformatted = subprocess.run(["gofmt", "-l", *files], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    for name in unformatted.stdout.split():
        print(f"{name}: not formatted; run gofmt -w {name}")
    modules = sorted({(ROOT / name).parent for name in files if (ROOT / name).with_name("go.mod").exists()})
    vetted = [project.passes(["go", "vet"], module) for module in modules]
    return unformatted.returncode == 0 and not unformatted.stdout and all(vetted)


def compile_commands() -> Path:
    """Generates the compile commands for clang-tidy and the generated headers. Returns the folder of the commands."""
    folder: Path = project.build_dir("tidy")
    project.build("tidy", "build.ninja")
    listed = subprocess.check_output(["ninja", "-C", folder, "-t", "targets", "all"], text=True)
    targets = [line.split(":")[0] for line in listed.splitlines()]
    headers = [name for name in targets if name.endswith(".h") and not os.path.isabs(name)]
    if not passes(["ninja", "-C", folder, *headers]):
        raise Failed("the generated headers could not be built; the reason is above")
    return folder


def included_by(files: list[str]) -> set[str]:
    """The headers of the project that `files` include, also through other headers."""
    found: set[str] = set()
    unread = list(files)
    while unread:
        included = re.findall(r'^#include "(.+)"', (ROOT / unread.pop()).read_text(), re.MULTILINE)
        names = {f"{folder}/{name}" for name in included for folder in ("src", "include")} | set(included)
        unread += (new := [name for name in names - found if (ROOT / name).exists()])
        found.update(new)
    return found


def targets_of_sources(built: Path) -> dict[str, str]:
    """Maps the absolute path of each compiled source to its target of CMake."""
    entries = json.loads((built / "compile_commands.json").read_text())
    found = {entry["file"]: re.search(r"CMakeFiles/([\w-]+)\.dir/", entry["command"]) for entry in entries}
    return {path: match[1] for path, match in found.items() if match}


def group_of(target: str) -> str:
    """`core` for witan_core_raft and for core_raft_test."""
    return target.removeprefix("witan_").partition("_")[0]


def units_of(files: list[str], targets: dict[str, str]) -> list[list[str]]:
    """Divides `files` into the units that clang-tidy parses. The standard headers cost more than most sources, so the
    sources of a module are one unit, and its tests are another. A header is a unit if no source includes it."""
    included = included_by([name for name in files if name.endswith(".cc")])
    units: dict[tuple[str, bool], list[str]] = {}
    for name in files:
        if name.startswith(("src/", NATIVE_MODULE)) and name.endswith(".cc"):
            target = targets.get(str(ROOT / name), os.path.dirname(name))
            units.setdefault((target, name.endswith("_test.cc")), []).append(name)
        elif name not in included:
            units[name, False] = [name]
    return sorted(units.values(), key=len, reverse=True)


def write_units(units: list[list[str]], built: Path, folder: Path) -> list[Path]:
    """Returns the file to parse for each unit. Writes the combined sources and all compile commands to `folder`."""
    commands = {entry["file"]: entry for entry in json.loads((built / "compile_commands.json").read_text())}
    folder.mkdir(parents=True, exist_ok=True)
    paths = [ROOT / unit[0] for unit in units]
    for index, unit in enumerate(units):
        if unit[0].startswith(NATIVE_MODULE):
            commands[str(paths[index])] = python_package.compile_command(paths[index])
        if len(unit) == 1:
            continue
        # The analyser follows the functions of an included source only below a file whose name begins like this.
        first, path = str(paths[index]), folder / f"UnifiedSource{index}.cc"
        path.write_text("".join(f'#include "{ROOT / name}"\n' for name in unit))
        commands[str(path)] = {key: value.replace(first, str(path)) for key, value in commands[first].items()}
        own_commands = " ".join(commands.get(str(ROOT / name), commands[first])["command"] for name in unit)
        commands[str(path)]["command"] += "".join(sorted(set(re.findall(r" -D\S+", own_commands))))
        paths[index] = path
    (folder / "compile_commands.json").write_text(json.dumps(list(commands.values())))
    return paths


def clang_tidy(files: list[str], analysis: Sequence[str]) -> bool:
    """Reports findings in `files` only."""
    built = compile_commands()
    targets = targets_of_sources(built)
    if analysis == NO_ANALYSIS:  # parsing then takes most of the time, so the modules of a group share it
        targets = {path: group_of(target) for path, target in targets.items()}
    units = units_of(files, targets)
    paths = write_units(units, built, ROOT / UNITS)
    command = ["env", "GLIBC_TUNABLES=glibc.malloc.hugetlb=1", CLANG_TIDY, f"-p={ROOT / UNITS}", "--quiet"]
    command += ["--header-filter=.*"]
    # clang-tidy guesses the flags of a file that the build does not compile. The builds check the warnings.
    generated = ROOT / "build/tidy/generated"
    folders = (ROOT / "src", ROOT / "include", generated, generated / "foundation/proto/etcd")
    command += ["--extra-arg=-Wno-error", *(f"--extra-arg=-I{folder}" for folder in folders)]
    # Without this, clang-tidy takes the standard library of the system's own GCC.
    gcc = Path(project.output_of("g++", "-print-libgcc-file-name").strip()).parent
    command += [f"--extra-arg=--gcc-install-dir={gcc}", *analysis]
    cache = lint_cache.LintCache(lint_cache.default_folder(), ROOT, files)
    program = Path(shutil.which(CLANG_TIDY) or "").stat()
    settings = [command, program.st_size, program.st_mtime, (ROOT / ".clang-tidy").read_text()]
    entries = json.loads((ROOT / UNITS / "compile_commands.json").read_text())
    flags = {entry["file"]: entry["command"] for entry in entries}
    only_files = "--line-filter=" + json.dumps([{"name": name} for name in files])

    def check(unit: list[str], path: Path) -> bool:
        # A file that the build does not compile gets the flags of another, so the first command stands for them.
        key = json.dumps([settings, unit, [flags.get(str(ROOT / name), entries[0]["command"]) for name in unit]])
        if cache.has_passed(key):
            return True
        with tempfile.TemporaryDirectory() as scratch:
            rule = Path(scratch) / "rule"
            passed = passes([*command, only_files, f"--extra-arg=-Wp,-MD,{rule}", path])
            if passed and rule.exists():
                cache.add(key, rule.read_text(), path if len(unit) > 1 else None)
        return passed

    failed = 0
    with ThreadPoolExecutor(int(project.JOBS)) as pool:
        for unit, passed in zip(units, pool.map(check, units, paths), strict=True):
            others = f" and {len(unit) - 1} more" if len(unit) > 1 else ""
            say(f"clang-tidy {unit[0]}{others}: {'passed' if passed else 'FAILED'}")
            failed += not passed
    return not failed


def is_test(name: str) -> bool:
    return name.startswith(("tests/", "python/tests/")) or Path(name).name.startswith("test_")


def is_shipped(name: str) -> bool:
    """True for the C++ files of the program, the library and the Python package."""
    is_for_tests = name.endswith("_test.cc") or "/testing/" in name or name.startswith("src/simulation/")
    return name.startswith(("src/", "include/", NATIVE_MODULE)) and not is_for_tests


def run(paths: Sequence[str] = (), analysis: Sequence[str] = SHALLOW_ANALYSIS, *,
        only_shipped: bool = False) -> dict[str, bool]:
    """Checks the files under `paths`, and prints the findings. Returns for each check whether it passed.

    `only_shipped` limits clang-tidy, and no other check.
    """
    exempt = {line for line in (ROOT / EXEMPT).read_text().splitlines() if line and not line.startswith("#")}
    missing = sorted(name for name in exempt if not (ROOT / name).exists())
    for name in missing:
        print(f"{EXEMPT}: there is no {name}; write the new path if the file has moved, or remove the line")
    results = {"exemptions": not missing}
    if cpp := sources(".cc", ".h", under=paths):
        results["format"] = passes(["clang-format-22", "--dry-run", "--Werror", *cpp])
    if python := [name for name in sources(".py", ".pyi", under=paths) if name not in exempt]:
        results["ruff"] = passes([python_tool("ruff"), "check", *python])
    if typed := [name for name in python if not is_test(name)]:
        results["mypy"] = passes([python_tool("mypy"), *typed])
    if sources(".ts", ".tsx", ".css", under=paths):
        results["biome"] = check_web()
        results["typescript"] = passes(["/usr/bin/tsc", "--project", "web"])
    if go := [name for name in sources(".go", under=paths) if name not in exempt]:
        if shutil.which("gofmt"):
            results["go"] = check_go(go)
        else:
            say("the Go files were left out, because Go is not installed")
    if checked := [name for name in cpp if name not in exempt and (is_shipped(name) or not only_shipped)]:
        results["clang-tidy"] = clang_tidy(checked, analysis)
    return results


def command(options: argparse.Namespace) -> None:
    results = run(options.paths)
    if failed := [check for check, passed in results.items() if not passed]:
        raise Failed(f"lint failed: {', '.join(failed)}" + ("; run ./dev fmt" if "format" in failed else ""))
    say(f"lint passed: {', '.join(results)}")
