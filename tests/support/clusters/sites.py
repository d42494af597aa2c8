"""One network namespace. machines.py joins several of them. Needs root."""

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

    def __init__(self):
        self._outer = [_own_namespace()]
        if LIBC.unshare(CLONE_NEWNET) != 0:
            os.close(self._outer.pop())
            pytest.skip("needs root, with the permission to create namespaces")
        self.namespace = _own_namespace()
        self.__exit__()
        self.run("ip link set lo up")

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

    def close(self):
        os.close(self.namespace)


@contextlib.contextmanager
def alone():
    """Gives the sockets and the processes that this thread creates a loopback of their own."""
    with contextlib.closing(Site()) as site, site:
        yield
