"""./dev accept debian13: builds and runs Witan in a minimal Debian 13, which stays in build/debian13."""

import os
import subprocess
import sys

import project
from project import ROOT, Failed
from suites import Tally

SYSTEM = ROOT / "build" / "debian13"
# Debian 13's GCC, CMake and Python are too old. These cannot be moved, so they have the same path in both systems.
TOOLCHAIN = ROOT / "build" / "toolchain"
# The mounts and the processes end with the namespaces.
ENTER = """
mount --bind "$1" "$1"
mount -t proc proc "$1/proc"
for folder in dev sys; do mount --rbind /$folder "$1/$folder"; done
mount --bind --mkdir "$3" "$1$3"
cp /etc/hosts /etc/resolv.conf "$1/etc/"
cd "$1"
pivot_root . mnt
exec /usr/bin/env -i -C /witan PATH="$3/bin:/usr/sbin:/usr/bin" HOME=/root LANG=C.UTF-8 \\
  PIP_NO_INDEX=1 PIP_FIND_LINKS="$3/wheels" bash -ec "umount -l /mnt; $2"
"""
# The server has a network of its own, because it takes the default ports. The packages of `./dev run` are
# installed first, because that needs the machine's network.
SERVE = """
tools/packages.sh run
apt-get install -qq --no-install-recommends curl etcd-client iproute2
unshare --net bash -ec '
  ip link set lo up
  ./dev run &
  until curl -sf 127.0.0.1:2379/health; do kill -0 $!; sleep 1; done
  test -z "$(ldd build/release/witan | grep toolchain)"
  build/release/witan put /greeting hello
  test "$(etcdctl get /greeting --print-value-only)" = hello
  curl -sf 127.0.0.1:2379/ui/main.js > /dev/null
  kill $! && wait $!'
"""
TEST = """
apt-get install -qq --no-install-recommends openjdk-25-jdk-headless
git init -q
./dev test
"""
CHECKS = {"run": SERVE, "test": TEST, "gcc": "git init -q; ./dev build gcc"}


def prepare_system() -> None:
    """Installs the system at the first use, and copies the files of this checkout into it."""
    installed = SYSTEM / "witan"
    if not installed.exists():
        subprocess.run(["debootstrap", "--variant=minbase", "--include=git", "trixie", SYSTEM], check=True)
        installed.mkdir()
    subprocess.run(["rm", "-rf", *(path for path in installed.iterdir() if path.name != "build")], check=True)
    subprocess.run(["cp", "--archive", "--parents", *project.sources(""), installed], cwd=ROOT, check=True)


def prepare_toolchain() -> None:
    """This machine also fetches the Python packages, because the new system lacks its settings for PyPI."""
    if not (TOOLCHAIN / "bin/g++").exists():
        project.output_of(ROOT / "tools/toolchain.sh", TOOLCHAIN)
    project.output_of(sys.executable, "-m", "pip", "wheel", "--wheel-dir", TOOLCHAIN / "wheels", "--requirement",
                      ROOT / "tests/requirements.txt")


def run(name: str | None, tally: Tally) -> None:
    if os.geteuid() != 0:
        raise Failed("debootstrap needs root; run sudo ./dev accept debian13")
    try:
        prepare_system()
    except subprocess.CalledProcessError as error:
        raise Failed(f"Debian 13 was not installed; delete {SYSTEM} and try again") from error
    prepare_toolchain()
    unshare = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "bash", "-ec", ENTER, "-", str(SYSTEM)]
    for check, script in CHECKS.items():
        if name in (None, check):
            # `exit` keeps the shell as the first process, which reaps orphans.
            done = subprocess.run([*unshare, script + "\nexit", TOOLCHAIN], stdin=subprocess.DEVNULL, check=False)
            tally.add(f"Debian 13: {check}", done.returncode == 0)
