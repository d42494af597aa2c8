"""Programs that Debian lacks. The first use installs conda-forge's build below build/."""

import fcntl
import shutil
import subprocess

import harness

BUILD = harness.REPOSITORY / "build"


class Missing(Exception):
    """This machine has no tool that installs the program. The text says what to do."""


def installed(package, version, build=BUILD, otherwise=""):
    """Returns the folder of the package. Raises Missing, or RuntimeError; `otherwise` continues the advice of both."""
    prefix = build / package
    complete = prefix / f"installed-{version}"
    build.mkdir(exist_ok=True)
    with open(build / f"{package}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several test files run at a time
        if complete.exists():
            return prefix
        if not shutil.which("micromamba"):
            raise Missing(f"{package} {version} comes from conda-forge, and micromamba is not in PATH; install"
                          f" micromamba{otherwise}")
        shutil.rmtree(prefix, ignore_errors=True)
        command = [
            "micromamba",
            "create",
            "--yes",
            "--root-prefix",
            build / "micromamba",
            "--prefix",
            prefix,
            "--override-channels",
            "--channel",
            "conda-forge",
            f"{package}={version}",
        ]
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=900, check=False
        )
        if done.returncode != 0:
            raise RuntimeError(f"micromamba could not install {package} {version}; try again{otherwise}:\n"
                               f"{done.stdout}{done.stderr}")
        complete.touch()
    return prefix
