"""Network namespaces: one alone, or two that are joined by a link that a test can cut. Needs root."""

import contextlib
import ctypes
import os
import socket
import subprocess

import pytest

CLONE_FS, CLONE_NEWNS, CLONE_NEWUTS, CLONE_NEWNET = 0x200, 0x20000, 0x4000000, 0x40000000
MS_BIND, MS_REC, MS_PRIVATE = 0x1000, 0x4000, 0x40000
LIBC = ctypes.CDLL(None, use_errno=True)


def _check(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _own_namespace(kind="net"):
    return os.open(f"/proc/thread-self/ns/{kind}", os.O_RDONLY)


def _enter(namespace):
    _check(LIBC.setns(namespace, 0))


@contextlib.contextmanager
def as_host(site, name, resolv_conf):
    """Gives this thread, and the threads and processes that it creates, a site, a host name and a DNS server."""
    outer, folder = [_own_namespace(kind) for kind in ("net", "uts", "mnt")], os.getcwd()
    try:
        _enter(site.namespace)
        _check(LIBC.unshare(CLONE_NEWNS | CLONE_NEWUTS))
        _check(LIBC.mount(None, b"/", None, ctypes.c_ulong(MS_REC | MS_PRIVATE), None))
        _check(LIBC.mount(bytes(resolv_conf), b"/etc/resolv.conf", None, ctypes.c_ulong(MS_BIND), None))
        socket.sethostname(name)
        yield
    finally:
        _check(LIBC.unshare(CLONE_FS))  # a thread that shares its working folder cannot change its mounts
        for namespace in outer:
            _enter(namespace)
            os.close(namespace)
        os.chdir(folder)


class Site:
    """Within `with site:`, the sockets and the processes that this thread creates belong to the site."""

    def __init__(self, address):
        self.address, self._outer = address, [_own_namespace()]
        if LIBC.unshare(CLONE_NEWNET) != 0:
            os.close(self._outer.pop())
            pytest.skip("needs root, with the permission to create namespaces")
        self.namespace = _own_namespace()
        self.__exit__()

    def __enter__(self):
        self._outer.append(_own_namespace())
        _enter(self.namespace)
        return self

    def __exit__(self, *_):
        _enter(self._outer[-1])
        os.close(self._outer.pop())

    def run(self, *commands):
        with self:
            for command in commands:
                subprocess.run(command.split(), check=True, timeout=30, env={"PATH": "/usr/sbin:/usr/bin"})

    def cut(self):
        """Packets to this site vanish, and no sender gets an error."""
        self.run(f"ip address del {self.address}/24 dev link0")

    def heal(self):
        self.run(f"ip address add {self.address}/24 dev link0")


@contextlib.contextmanager
def alone():
    """Gives the sockets and the processes that this thread creates a loopback of their own."""
    with contextlib.ExitStack() as stack, Site("127.0.0.1") as site:
        stack.callback(os.close, site.namespace)
        site.run("ip link set lo up")
        yield


@contextlib.contextmanager
def linked():
    with contextlib.ExitStack() as stack:
        sites = []
        for address in ("10.9.0.1", "10.9.0.2"):
            sites.append(Site(address))
            stack.callback(os.close, sites[-1].namespace)
        other = f"/proc/{os.getpid()}/fd/{sites[1].namespace}"
        sites[0].run(f"ip link add link0 type veth peer name link0 netns {other}")
        for site in sites:
            site.run("ip link set lo up", "ip link set link0 up")
            site.heal()
        yield sites
