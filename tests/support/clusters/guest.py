"""A virtual machine under qemu's emulation, for programs that need a kernel of their own. Needs root.

The guest's only link leads to `host`, a machine in a network namespace without a route to anywhere else.
"""

import re
import shlex
import shutil
import socket
import time

import debian_root
import harness
from clusters.machines import Machine
from library_package import run
from waiting import eventually

HOST, ADDRESS, SHELL_PORT = "10.9.0.1", "10.9.0.2", 2222
SYSTEMS = harness.REPOSITORY / "build" / "systems"
# The guest's init must start this command.
SHELL_SERVER = f"/opt/busybox nc -ll -p {SHELL_PORT} -e /opt/busybox sh"
# With icount, the guest's clock follows its instructions. So a busy test machine causes no timeouts in the guest.
PROCESSOR = "-accel tcg,tb-size=1024 -icount shift=1 -smp 1 -cpu qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt,+rdrand"
# Without random addresses, qemu translates the code of a program only once.
KERNEL_FLAGS = "console=ttyS0 quiet panic=1 norandmaps mitigations=off init_on_alloc=0 cryptomgr.notests tsc=reliable"
FIRST_PROGRAM = f"""#!/busybox sh
set -e
/busybox mount -t proc none /proc
mount -t devtmpfs none /dev
for module in /modules/*; do insmod $module; done
ip link set lo up
ip link set eth0 up
ip address add {ADDRESS}/24 dev eth0
mount -t ext4 /dev/vda /disk
mount --move /dev /disk/dev
exec switch_root /disk /sbin/init
"""


def kernel_system():
    """A folder with Debian's kernel, its modules and busybox."""
    root = SYSTEMS / "kernel"
    debian_root.unpack(root, ["linux-image-cloud-amd64", "busybox-static"], "amd64")
    (modules,) = (root / "lib/modules").iterdir()
    if not (modules / "modules.dep").exists():
        run("chroot", root, "/sbin/depmod", modules.name)
    return root, modules


class Guest:
    """Add files to `root`, which begins as a copy of the folder `system`, and then call boot()."""

    def __init__(self, folder, stack, system):
        self.folder, self.stack, self.root, self.process = folder, stack, folder / "root", None
        (folder / "bin").mkdir()
        (folder / "bin/witan").symlink_to(harness.require_witan())
        (folder / "resolv.conf").write_text(f"nameserver {HOST}\nsearch cluster.local\noptions ndots:5\n")
        self.host = Machine(self, "host")
        self.host.site.run("ip tuntap add guest mode tap", f"ip address add {HOST}/24 dev guest",
                           "ip link set guest up")
        self.kernel, modules = kernel_system()
        run("cp", "--archive", system, self.root)
        for name in ("dev", "proc", "sys", "run", "tmp", "opt", "lib/modules"):
            (self.root / name).mkdir(parents=True, exist_ok=True)
        run("cp", "--archive", modules, self.root / "lib/modules")
        shutil.copy(self.kernel / "bin/busybox", self.root / "opt")
        self.write("etc/resolv.conf", f"nameserver {HOST}\n")
        self._write_initramfs(modules.name)

    def _write_initramfs(self, version):
        files = self.folder / "initramfs"
        for name in ("dev", "proc", "disk", "modules"):
            (files / name).mkdir(parents=True)
        needed = run("chroot", self.kernel, "/sbin/modprobe", f"--set-version={version}", "--show-depends", "--all",
                     "virtio_pci", "virtio_blk", "virtio_net", "ext4")
        for number, module in enumerate(dict.fromkeys(re.findall(r"insmod /(\S+)", needed))):
            shutil.copy(self.kernel / module, files / f"modules/{number:02}.ko")
        shutil.copy(self.kernel / "bin/busybox", files)
        (files / "init").write_text(FIRST_PROGRAM)
        (files / "init").chmod(0o755)
        run("sh", "-c", "find . | ./busybox cpio -o -H newc > ../initramfs.cpio", cwd=files)

    def write(self, path, text):
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.unlink(missing_ok=True)  # a link may lead out of the folder
        file.write_text(text)
        file.chmod(0o755 if text.startswith("#!") else 0o644)

    def boot(self):
        """A further call cuts the power, and boots from the same disk."""
        disk, (kernel,) = self.folder / "disk", self.kernel.glob("boot/vmlinuz-*")
        if self.process:
            self.process.kill()
            self.process.wait()
        else:
            run("/sbin/mke2fs", "-q", "-t", "ext4", "-d", self.root, disk, "20G")
            self.stack.callback(disk.unlink)
            shutil.rmtree(self.root)
        self.process = self.host.spawn(
            f"qemu-system-x86_64 {PROCESSOR} -m 6G -nodefaults -display none -serial stdio -no-reboot -kernel {kernel}"
            f" -initrd ../initramfs.cpio -append '{KERNEL_FLAGS}' -drive file={disk},format=raw,if=virtio,cache=unsafe"
            " -netdev tap,id=link,ifname=guest,script=no,downscript=no -device virtio-net-pci,netdev=link,romfile=",
            "console.log")
        eventually(lambda: self.run("echo up"), 300, f"no boot; see {self.host.folder}/console.log", OSError, 1)

    def run(self, script):
        """Returns both outputs of a script that must succeed."""
        with self.host.site, socket.create_connection((ADDRESS, SHELL_PORT), 600) as link:
            link.sendall(f"/bin/sh -ec {shlex.quote(script)} 2>&1 < /dev/null; echo \" $?\"; exit\n".encode())
            output, _, code = link.makefile(errors="replace").read().rpartition(" ")
        assert code == "0\n", f"{script}: {output}"
        return output.strip()

    def set_clock(self):
        """The clock falls behind while the guest is busy."""
        self.run(f"date -s @{int(time.time())}")
