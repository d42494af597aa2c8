"""A member keeps the last copy of a write, and reports are neither silent about a risk nor raised without one."""

import json
import shutil
import socket

import pytest

from waiting import eventually


@pytest.mark.long
def test_returning_member_keeps_a_write_that_a_rolled_back_disk_has_lost(make_recommended):
    cluster = make_recommended(3)
    operator, keeper = cluster.operator, cluster.leader()
    rolled_back, absent = (member for member in cluster.members if member is not keeper)
    absent.kill()
    operator.retry("witan put /early 1")
    data, night = rolled_back.folder / "witan-data", rolled_back.folder / "night"
    rolled_back.run("cp -a --sparse=always witan-data night")
    operator.witan("put", "/orders/17", "paid")
    status = json.loads(operator.witan("status", "--json", code=3))
    index = max(one.get("applied_index", 0) for one in status["members"])
    eventually(lambda: int.from_bytes((keeper.folder / "witan-data/applied").read_bytes()[16:24], "little") >= index)
    keeper.kill()
    rolled_back.kill()
    shutil.rmtree(data)
    night.rename(data)
    for member in (rolled_back, absent):
        member.serve()
    operator.retry("witan put /late 1")
    keeper.serve()
    assert keeper.process.wait(60) == 1 and "two histories" in keeper.log()
    keeper.witan("backup", "saved.db", "--data-dir", "witan-data")
    assert keeper.witan("get", "/orders/17", "--from", "saved.db") == "paid"


def test_status_warns_while_the_quota_does_not_fit_into_the_address_space(make_recommended):
    cluster = make_recommended(1)
    (member,) = cluster.members
    member.launcher = f"prlimit --as={1 << 30}"
    member.restart("--memory-quota 513MiB")
    assert "1024 MiB of address space" in member.log()
    assert "the process of n1 may use only 1024 MiB" in cluster.operator.witan("status")
    member.restart("--memory-quota 512MiB")
    assert "may use only" not in cluster.operator.witan("status")


@pytest.mark.long
def test_sidecar_of_a_service_without_a_port_passes_its_check(recommended):
    web = recommended.grant("web", "--sidecar", "web")
    (web.folder / "web.hcl").write_text('service {\nname = "web"\nconnect { sidecar_service {} }\n}\n')
    web.witan("consul", "services", "register", "web.hcl")
    web.start("witan proxy -sidecar-for web")
    eventually(lambda: recommended.operator.consul("GET", "/v1/health/service/web-sidecar-proxy?passing").json, 60)


def test_data_on_a_disk_that_has_become_read_only_can_be_judged(make_recommended):
    (member,) = make_recommended(1).members
    member.stop()
    read_only = "mount --bind witan-data witan-data && mount -o remount,ro,bind witan-data"
    assert "revision" in member.run(f"{read_only} && witan recover --data-dir witan-data --dry-run")
    assert "Read-only file system" in member.run(f"{read_only} && witan serve --cluster cluster.secret", code=1)


@pytest.mark.long
def test_backup_without_a_quorum_says_what_works(make_recommended):
    cluster = make_recommended(3)
    for member in cluster.members[1:]:
        member.kill()
    assert "--without-quorum" in cluster.operator.witan("backup", "a.db", "--timeout", "2s", code=1)


@pytest.mark.long
def test_restarted_member_does_not_dial_a_removed_one(make_recommended):
    cluster = make_recommended(3)
    kept, _, removed = cluster.members
    removed.kill()
    cluster.operator.retry("witan member remove n3")
    cluster.members.remove(removed)
    cluster.publish()
    kept.restart()
    cluster.settles()
    with removed.inside(), socket.create_server(("", 2380)) as port:
        port.settimeout(4)  # a member dials at least every two seconds
        with pytest.raises(TimeoutError):
            port.accept()
