"""Which releases of the original servers are installed. Debian 13 has newer ones than Debian 12."""

import functools
import subprocess

import pytest

import zookeeper_server


@functools.cache
def has_etcd_34():
    return "etcd Version: 3.4." in subprocess.check_output(["etcd", "--version"], text=True)


@functools.cache
def has_zookeeper_38():
    return any(zookeeper_server.JAR.parent.glob("zookeeper-3.8.*.jar"))


def require_etcd_34():
    if not has_etcd_34():
        pytest.skip("the comparison knows the differences of etcd 3.4 only")


def require_zookeeper_38():
    if not has_zookeeper_38():
        pytest.skip("the comparison knows the differences of ZooKeeper 3.8 only")
