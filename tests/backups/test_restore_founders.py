"""Restores whose founders or whose cluster file differ from those of the first founding."""

import shutil

import pytest

import harness
from clusters.machines import READY

RESTORE = "--hold-writes 100ms --restore-from ../ops/backup.db"


@pytest.mark.long
def test_spare_restores_in_place_of_a_founder_that_is_gone(make_recommended):
    cluster = make_recommended(3, "--election-ms 500")
    shop = cluster.grant("shop", "--write", "/shop/")
    shop.witan("put", "/shop/colour", "blue")
    cluster.operator.witan("backup", "backup.db")
    for member in cluster.members:
        member.wipe()
    cluster.members.pop()
    cluster.add_members("n4")
    n1, n2, n4 = cluster.members
    for member, flags in ((n1, ""), (n2, ""), (n4, "--spare")):
        member.serve(f"{RESTORE} {flags}")
    n1.logs("missing founders: n3 (for a restore, --restore-founders")
    n4.logs("is no founder")
    for member, flags in ((n1, ""), (n2, ""), (n4, "--spare")):
        member.stop()
        member.serve(f"{RESTORE} --restore-founders n1,n2,n4 {flags}")
    cluster.settles()
    assert shop.witan("get", "/shop/colour") == "blue"


@pytest.mark.long
def test_data_and_grants_outlast_the_loss_of_the_cluster_file(make_recommended):
    cluster = make_recommended(1, "--election-ms 500")
    operator, (member,) = cluster.operator, cluster.members
    shop = cluster.grant("shop", "--write", "/shop/", "--write", "/consul/shop/")
    shop.witan("put", "/shop/colour", "blue")
    member.stop()
    for lost in (member.folder / "cluster.secret", operator.folder / "cluster.secret", operator.context):
        lost.unlink()

    member.witan("backup", "../ops/backup.db", "--data-dir", "witan-data")
    operator.witan("init", "cluster.secret", "--seeds", cluster.seed, "--founders", "n1")
    member.serve(RESTORE)
    member.logs("was not founded with cluster.secret")
    member.wipe()
    cluster.start(RESTORE)
    assert "certificate" in shop.witan("get", "/shop/colour", "--timeout=2s", code=1)
    operator.witan("cluster", "trust", "cluster.secret", "shop.context", "--force")
    shutil.copy(operator.folder / "shop.context", shop.context)
    assert shop.witan("get", "/shop/colour") == "blue"
    shop.retry("witan consul kv put shop/size 1")


@pytest.mark.long
@pytest.mark.parametrize("seeds", [*harness.in_variants_run("addresses"), "one name"])
def test_adopted_cluster_is_restored_with_its_ports_and_without_access_control(make_recommended, seeds):
    cluster = make_recommended(3, start=False)
    operator, first = cluster.operator, cluster.members[0]
    first.start("witan serve")
    first.witan("put", "colour", "blue", "--timeout=40s")
    first.witan("backup", "../ops/backup.db")
    first.wipe()
    named = cluster.seed if seeds == "one name" else ",".join(member.address for member in cluster.members)
    operator.run("rm cluster.secret && witan key cluster.key")
    operator.witan("init", "cluster.secret", "--seeds", named, "--adopt", "--cluster-key-file", "cluster.key")
    cluster.flags, founders = "--election-ms 500 --peer-listen 0.0.0.0:2380", ""
    if seeds == "one name":
        first.serve(RESTORE)
        first.logs("waits for others to restore the adopted cluster")
        first.stop()
        founders = "--restore-founders n1,n2,n3"
    for member in cluster.members:
        member.serve(f"{RESTORE} {founders}")
    for member in cluster.members:
        member.logs(READY)
    first.restart()
    first.retry("witan put size 1")
    for member in cluster.members:
        assert [member.witan("get", key) for key in ("colour", "size")] == ["blue", "1"]
