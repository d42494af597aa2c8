"""The members store the name of their datacenter, which one member cannot change and a majority can (core G8)."""

import pytest

from waiting import eventually


@pytest.mark.long
def test_datacenter_is_renamed_only_by_a_majority(make_recommended):
    cluster = make_recommended(3, start=False)
    cluster.start("--consul-datacenter east")
    admin, (first, second, third) = cluster.grant("admin", "--admin"), cluster.members

    def serving():
        return [member for member in cluster.members if admin.consul("PUT", "/v1/kv/a", "1", member).status == 200]

    def restart(member, flags, expected):
        member.restart(flags)
        eventually(lambda: serving() == expected, 30, f"{member.name} {flags}")

    forged = cluster.operator.run("witan put /witan/datacenter/any west", code=None)
    assert "witan: cannot" in forged
    cluster.operator.witan("del", "--prefix", "/witan/datacenter/")
    eventually(lambda: cluster.operator.witan("get", "--prefix", "/witan/datacenter/", code=None).count("east") == 3)
    restart(first, "", [second, third])
    restart(second, "", [third])
    cluster.operator.run(f"witan put /etcd served --context {cluster.seed} --endpoints {first.address}:2379")
    restart(first, "--consul-datacenter dc1", [third])
    restart(second, "--consul-datacenter dc1", [first, second])
    restart(third, "", [first, second, third])
    assert "datacenter" not in cluster.operator.witan("status")
