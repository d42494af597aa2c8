"""A throwaway copy of this machine for tests of packages, with its own files, processes and network. Needs root."""

import contextlib
import subprocess

import pytest

from library_package import run

UNSHARE = ["unshare", "--mount", "--propagation=private", "--net", "--pid", "--fork", "--kill-child"]
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}

# All changes go to memory. The process prints its outer id after it has changed its root, and ends with its input.
BOOT = """
read -r pid _ < /proc/self/stat
mount -t tmpfs tmpfs "$1"
cd "$1"
mkdir -m 755 upper work root
mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root
for folder in dev run tmp; do mount -t tmpfs tmpfs root/$folder; done
for device in null urandom; do touch root/dev/$device; mount --bind /dev/$device root/dev/$device; done
mount -t proc proc root/proc
mount --bind -o ro "$2" root/mnt
ip link set lo up
exec chroot root bash -c "echo $pid; read"
"""


@contextlib.contextmanager
def running(directory, shared):
    """Yields a function that runs a shell script on the copy. `directory` is empty; `shared` appears as /mnt."""
    if subprocess.run([*UNSHARE, "true"], check=False).returncode != 0:
        pytest.skip("needs root, with the permission to create namespaces")
    command = [*UNSHARE, "bash", "-ec", BOOT, "-", directory, shared]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=ENVIRONMENT) as first:
        pid = first.stdout.readline()
        assert pid, "the copy of the machine could not be mounted"
        enter = ["nsenter", f"--target={int(pid)}", "--mount", "--net", "--pid", "--root", "--wd"]
        yield lambda script, stdin="": run(*enter, "bash", "-ec", script, input=stdin, env=ENVIRONMENT).strip()
