"""A member whose data directory vanishes says so, stores nothing, and keeps its data until that is saved (core G5)."""

import json
import re
import shutil

import pytest

import conditions
import harness
from waiting import eventually


def status_with_losses(cluster, members):
    def status():
        found = json.loads(cluster.operator.witan("status", "--json", code=None))
        texts = [one["text"] for one in conditions.problems_in(found)]
        lost = re.findall(r"the data directory of (\w+) was deleted or replaced", " ".join(texts))
        return sorted(lost) == [member.name for member in members] and found

    return eventually(status, 30)


@pytest.mark.long
def test_leader_whose_directory_is_replaced_gives_way_and_returns_with_its_own(make_recommended):
    cluster = make_recommended(3)
    operator, victim = cluster.operator, cluster.leader()
    victim.run("mv witan-data own && cp -a --sparse=always own witan-data")
    assert "replace it" in conditions.problems_in(status_with_losses(cluster, [victim]))[0]["advice"]
    assert "deleted or replaced" in operator.metrics(victim, "/readyz").body.decode()
    assert b"witan_data_directory_lost 1" in operator.metrics(victim).body
    eventually(lambda: cluster.leader() is not victim, 30)
    operator.retry("witan put /a 1")
    victim.stop()
    victim.run("rm -r witan-data && mv own witan-data")
    victim.serve()
    cluster.settles()


@pytest.mark.parametrize("size", [1, *harness.in_variants_run(3)])
def test_data_is_saved_after_the_loss_of_all_directories(make_recommended, size):
    cluster = make_recommended(size, "--snapshot-entries 5")
    operator = cluster.operator
    operator.witan("put", "/orders/1", "paid")
    for member in cluster.members:
        shutil.rmtree(member.folder / "witan-data")
    assert operator.execute("witan", "put", "/orders/2", "paid", "--timeout", "2s", code=None).returncode != 0
    status = status_with_losses(cluster, cluster.members)
    assert status["verdict"] == "not serving"
    if size > 1:
        next((one for one in cluster.members if one.name == status["leader"]), cluster.members[0]).kill()
        eventually(lambda: json.loads(operator.witan("status", "--json", code=None))["leader"] is None, 30)
        status = json.loads(operator.witan("status", "--json", code=None))
    (advice,) = {one["advice"] for one in conditions.problems_in(status) if "last copy" in one.get("advice", "")}
    command = re.search("`(witan backup .*?)`", advice)[1].replace("FILE", f"rescue.db --context {cluster.seed}")
    assert "lacks the writes that this member has missed" in operator.run(command)
    assert operator.witan("get", "/orders/", "--prefix", "--keys", "--from", "rescue.db") == "/orders/1\n"
