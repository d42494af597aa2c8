"""`witan status` warns before the disk of a member is full."""

import harness
from clients.commands import witan
from waiting import eventually


def test_the_warning_follows_the_free_space(small_disk):
    disk, resize = small_disk
    resize(2000)
    with harness.Cluster("witan", 1, disk) as cluster:
        assert "MiB free" not in witan("status", endpoints=cluster.endpoints)
        resize(200)
        eventually(lambda: "MiB free" in witan("status", endpoints=cluster.endpoints))
