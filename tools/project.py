"""Shared functions of the ./dev commands: paths of the project, configuring and building a preset."""

import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import progress

ROOT = Path(__file__).resolve().parent.parent
JOBS = str(os.cpu_count() or 2)


class Failed(Exception):
    """A ./dev command failed. The text gives the reason and is printed for the user."""


def say(text):
    print(f"dev: {text}", flush=True)


def passes(command: Sequence[str | Path], folder: Path = ROOT) -> bool:
    """Runs a command, and prints its output if the command fails."""
    done = subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(done.stdout + done.stderr, flush=True)
    return done.returncode == 0


def output_of(*command: str | Path, folder: Path = ROOT) -> str:
    """Runs a command that must succeed, and returns its standard output."""
    done = subprocess.run(command, cwd=folder, env=os.environ | {"LC_ALL": "C.UTF-8"}, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failed(f"{Path(command[0]).name} failed:\n{done.stdout[-2000:]}{done.stderr[-4000:]}")
    return done.stdout


def build_dir(preset):
    return ROOT / "build" / preset


def witan():
    """Path of the release binary."""
    return build_dir("release") / "witan"


def configure(preset, tests=True):
    """Configures `preset` if it is not configured yet. Ninja itself detects changes of CMakeLists.txt files.

    Without `tests`, only the packages for the programs must be installed. Adding tests later rebuilds only node.
    """
    cache = build_dir(preset) / "CMakeCache.txt"
    if (build_dir(preset) / "build.ninja").exists() and cache.exists():
        if not tests or "WITAN_TESTS:BOOL=ON" in cache.read_text():
            return
    say(f"configuring {preset}")
    # A folder keeps its compiler, because CMake would forget all other settings at a change.
    is_new = not (build_dir(preset) / "build.ninja").exists() or not cache.exists()
    command = ["cmake", "--fresh", "--preset", preset] if is_new else ["cmake", str(build_dir(preset))]
    if is_new and preset == "release" and os.environ.get("CXX"):
        command.append(f"-DCMAKE_CXX_COMPILER={os.environ['CXX']}")
    command.append(f"-DWITAN_TESTS={'ON' if tests else 'OFF'}")
    done = subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode != 0:
        raise Failed(f"cmake --preset {preset} failed:\n{done.stdout}{done.stderr}")
    for line in done.stderr.splitlines():
        print(line, file=sys.stderr)


def build(preset, *targets, tests=True, shares_output=False):
    """Builds `targets` of `preset` (default: all targets) and shows the progress. With `tests`, warnings fail.

    With `shares_output`, the progress comes in whole lines also on a terminal, because other work prints meanwhile.
    """
    configure(preset, tests)
    say(f"building {preset}" + (f": {' '.join(targets)}" if targets else ""))
    command = ["env", f"WITAN_WERROR={'1' if tests else ''}", "ninja", "-C", str(build_dir(preset)), "-j", JOBS,
               *targets]
    run = progress.on_terminal if sys.stdout.isatty() and not shares_output else progress.in_log
    if run(command, ROOT) != 0:
        raise Failed(f"building {preset} failed")


def sources(*suffixes):
    """Paths of the files with one of `suffixes`, relative to the root. Ignored files are left out."""
    listed = subprocess.run(
        ["git", "-c", "safe.directory=*", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        cwd=ROOT, capture_output=True, text=True, check=True,
    )
    names = sorted(set(filter(None, listed.stdout.split("\0"))))
    return [name for name in names if name.endswith(suffixes) and (ROOT / name).is_file()]
