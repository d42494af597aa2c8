"""The real Consul, for comparisons. Debian has none, so the first use installs conda-forge's build into build/consul.

WITAN_REAL_CONSUL is the path of a program that is used instead.
"""

import fcntl
import os
import pathlib
import shutil
import subprocess

import harness

VERSION = "1.7.3"
BUILD = harness.REPOSITORY / "build"


class Missing(Exception):
    """This machine has no real Consul, and no tool that installs it. The text says what to do."""


def program(build=BUILD):
    """Returns the path of the program. Raises Missing, or RuntimeError if the variable or the installation is bad."""
    if named := os.environ.get("WITAN_REAL_CONSUL"):
        if not (os.path.isfile(named) and os.access(named, os.X_OK)):
            raise RuntimeError(f"WITAN_REAL_CONSUL is {named}, which is no program; correct or unset the variable")
        return pathlib.Path(named).absolute()
    prefix = build / "consul"
    complete = prefix / f"installed-{VERSION}"
    build.mkdir(exist_ok=True)
    with open(build / "consul.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several test files run at a time
        if not complete.exists():
            install(prefix)
            complete.touch()
    return prefix / "bin" / "consul"


def install(prefix):
    if not shutil.which("micromamba"):
        raise Missing(f"the real Consul {VERSION} comes from conda-forge, and micromamba is not in PATH; install"
                      " micromamba, or set WITAN_REAL_CONSUL to the path of that release of Consul")
    shutil.rmtree(prefix, ignore_errors=True)
    command = ["micromamba", "create", "--yes", "--quiet", "--root-prefix", prefix.with_name("micromamba"),
               "--prefix", prefix, "--override-channels", "--channel", "conda-forge", f"consul={VERSION}"]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=900, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"micromamba could not install Consul {VERSION}; try again, or set WITAN_REAL_CONSUL to the"
                           f" path of that release:\n{done.stdout}{done.stderr}")
