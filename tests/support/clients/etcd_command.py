"""Witan under the name etcd, and the steps of a move between etcd and Witan."""

import json
import pathlib

import harness
from clients.commands import witan


def witan_as_etcd():
    return str(pathlib.Path(harness.require_witan()).with_name("etcd"))


class WitanAsEtcd(harness.EtcdServer):
    """Gets exactly the flags of Debian's etcd."""

    kind = "witan as etcd"
    ready_line = harness.WitanServer.ready_line

    def argv(self):
        return [witan_as_etcd(), *super().argv()[1:]]


def import_into(server, snapshot, *flags):
    """Imports as for a planned move, and returns the report."""
    return json.loads(witan("import", "etcd", snapshot, "--json", "--data-dir", server.data_dir, "--name", server.name,
                            "--initial-cluster", server.initial_cluster, "--end-sessions=false", *flags))


def restore_into_etcd(server, snapshot):
    done = harness.etcdctl(server.endpoint, "snapshot", "restore", str(snapshot), "--data-dir", str(server.data_dir),
                           "--name", server.name, "--initial-cluster", server.initial_cluster,
                           "--initial-advertise-peer-urls", server.initial_cluster.split("=")[1])
    assert done.code == 0, done.err
