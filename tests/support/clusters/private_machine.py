"""A throwaway copy of this machine for tests of packages, with its own files, processes and network. Needs root."""

import contextlib
import subprocess

import pytest

from clusters import sites
from library_package import run

UNSHARE = ["unshare", "--mount", "--propagation=private", "--pid", "--fork", "--kill-child"]
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
UNIT = "/usr/lib/systemd/system/witan.service"

# Replaces systemd on the copy: runs the unit's command as the unit's user, and waits for READY=1 as Type=notify does.
SYSTEMCTL = f"""#!/bin/bash
value() {{ sed -n "s/^$1=//p" {UNIT}; }}
daemon() {{ start-stop-daemon --pidfile /run/witan.pid "$@"; }}
case " $* " in
  *" try-restart witan-archive.service "*) ;;
  *restart*) "$0" stop && "$0" start ;;
  *" start "*)
    read -r program arguments <<< "$(value ExecStart)"
    daemon --start --background --make-pidfile --notify-await --output /run/witan.log --chuid "$(value User)" \\
      --chdir "$(value WorkingDirectory)" --startas "$program" -- $arguments || ! cat /run/witan.log ;;
  *" stop "*) daemon --stop --oknodo --retry TERM/60 --remove-pidfile ;;
  *" is-active "*) daemon --status ;;
esac
"""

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
exec chroot root bash -c "echo $pid; read"
"""


@contextlib.contextmanager
def running(directory, shared):
    """Yields a function that runs a shell script on the copy, which has no Witan installed.

    `directory` is empty; `shared` appears as /mnt.
    """
    if subprocess.run([*UNSHARE, "true"], check=False).returncode != 0:
        pytest.skip("needs root, with the permission to create namespaces")
    command = [*UNSHARE, "bash", "-ec", BOOT, "-", directory, shared]
    with sites.alone():
        first = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=ENVIRONMENT)
    with first:
        pid = first.stdout.readline()
        assert pid, "the copy of the machine could not be mounted"
        enter = ["nsenter", f"--target={int(pid)}", "--mount", "--net", "--pid", "--root", "--wd"]

        def shell(script, stdin=""):
            return run(*enter, "bash", "-ec", script, input=stdin, env=ENVIRONMENT).strip()

        shell("dpkg --purge --force-depends witan libwitan-dev libwitan0.7; rm -rf /var/lib/witan /etc/witan")
        shell("rm -f /usr/sbin/policy-rc.d /usr/bin/systemctl; mkdir -p /run/systemd/system")
        shell("cat > /usr/bin/systemctl; chmod +x /usr/bin/systemctl", SYSTEMCTL)
        yield shell
