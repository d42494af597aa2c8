"""A member that is stopped while it writes its log."""

import pytest

from clusters import machine_faults
from clusters.machines import READY


@pytest.mark.long
def test_follower_whose_disk_is_never_idle_stops_cleanly_and_returns(make_recommended):
    cluster = make_recommended(3)
    leader = cluster.leader()
    follower = next(member for member in cluster.members if member is not leader)
    follower.variables |= {"LD_PRELOAD": machine_faults.library_in(follower.folder), "SLOW_DISK": "slow"}
    follower.restart()
    etcd = cluster.grant("app", "--write", "/a").etcd(leader)
    (follower.folder / "slow").touch()
    for _ in range(50):
        etcd.put(b"/a", b"before")
    follower.process.terminate()
    while follower.process.poll() is None:  # new entries arrive during each of the follower's syncs
        etcd.put(b"/a", b"during")
    assert follower.process.returncode == 0, follower.log()
    (follower.folder / "slow").unlink()
    follower.serve()
    follower.logs(READY)
    cluster.settles()
