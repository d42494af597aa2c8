"""`witan init` and `witan serve --cluster` on several machines, with a real DNS server."""

import json
import re
import signal
import time

import pytest

import harness
from clusters import machine_faults
from clusters.machines import READY, SEED
from waiting import eventually


@pytest.mark.long
def test_granted_credentials_can_grow_and_end(machine_network):
    operator, members = machine_network.operator, machine_network.found()
    operator.run("witan grant app --write /a/ && witan grant app --write /consul/b/ --discover db")
    calls = ["witan put /a/1 x --context {}.context", "witan consul kv put -context {}.context b/1 x"]
    for call in calls:
        operator.retry(call.format("app"))
    assert "another --file" in operator.run("witan grant app --renew --file cluster.secret", 1)
    assert "takes no rights" in operator.run("witan grant app --revoke --read /a/", 1)
    assert "no user" in operator.run("witan grant misspelt --renew", 1)
    operator.run("cp app.context new.context && witan grant app --renew --file new.context")
    for call in calls:
        operator.run(call.format("app"), 1)
        operator.retry(call.format("new"))
    assert "--renew" in operator.run("witan grant app --file -", 1)
    operator.run("witan grant app --renew --file - > new.context")
    operator.retry(calls[0].format("new"))
    operator.run("witan grant app --revoke && witan grant app --read /other/")
    for call in calls:
        operator.run(call.format("new"), 1)
        assert "denied" in operator.run(call.format("app"), 1)
    members[0].process.send_signal(signal.SIGSTOP)
    operator.retry("witan consul kv put a b && witan grant app --read /more/ --timeout 20s")


def test_members_swap_addresses_and_replace_a_lost_disk(machine_network):
    operator, members = machine_network.operator, machine_network.found("--insecure-clients")
    operator.run("witan put kept yes && witan auth disable")
    for member in members:
        member.variables["WITAN_INSECURE_CLIENTS"] = "true"
        member.stop()
    for member, number in zip(members, (2, 1, 53), strict=True):
        member.move(number)
        member.serve()
    machine_network.publish(members)
    before = machine_network.settles(members)
    members[1].wipe()
    members[1].serve("--replace-after 2s")
    members[1].logs(READY)
    assert machine_network.settles(members)["cluster_id"] == before["cluster_id"]
    assert operator.run(f"witan get kept --context {SEED} --endpoints {members[1].address}:2379") == "yes"
    assert "10.9.0.53:2380" in operator.run("witan member list")
    assert "is off" in operator.run("witan auth status")


@pytest.mark.long
def test_only_founder_and_seed_rejoins_after_the_loss_of_its_disk(machine_network):
    operator, members = machine_network.operator, machine_network.add("n1", "n2", "n3")
    operator.run(f"witan init cluster.secret --seeds {members[0].address} --founders n1")
    for member in members:
        member.serve()
    before = machine_network.settles(members)["cluster_id"]
    members[0].wipe()
    members[0].serve("--replace-after 2s")
    assert machine_network.settles(members)["cluster_id"] == before


@pytest.mark.long
def test_wrong_servers_wait_or_end_and_change_nothing(machine_network):
    operator, members = machine_network.operator, machine_network.found()
    before = operator.run("witan member list")
    twin, foreign = machine_network.add("twin", "foreign")
    twin.serve("--name n2 --replace-after 1m")
    twin.logs("has this name and answers")
    assert operator.run(f"curl -s {twin.address}:2381/livez") == "ok\n"
    assert "waiting" in operator.run(f"curl -s {twin.address}:2381/readyz")
    twin.stop()
    with_clock = f"env LD_PRELOAD={machine_faults.library_in(twin.folder)} CLOCK_AHEAD="
    assert "correct the clock" in twin.run(with_clock + "-86400 witan serve --cluster cluster.secret", 1)
    twin.start(with_clock + "7200 witan serve --cluster cluster.secret")
    twin.logs("is 120 minutes ahead of")
    foreign.run(f"witan init other.secret --seeds {SEED}")
    foreign.start("witan serve --cluster other.secret")
    foreign.logs("cluster key")
    members[0].stop()
    assert "not founded with" in members[0].run("witan serve --cluster ../foreign/other.secret", 1)
    assert operator.retry("witan member list") == before


@pytest.mark.long
def test_two_lost_disks_serve_nothing_until_one_recovery(machine_network):
    operator, members = machine_network.operator, machine_network.found()
    operator.run(f"witan put kept yes --context {SEED} --endpoints {members[2].address}:2379")
    old = machine_network.settles(members)["cluster_id"]
    for member in members[:2]:
        member.wipe()
    for member in members[:2]:
        member.serve()
        member.logs("see --recover")
    operator.run("witan get kept --timeout 1s", 1)
    ids = set()
    for _ in range(2):
        for member in members:
            member.stop()
        for member in members:
            member.serve(f"--recover n3:{old} --hold-writes 100ms")
        ids.add(machine_network.settles(members)["cluster_id"])
        assert operator.run("witan get kept") == "yes"
    assert len(ids - {old}) == 1


@pytest.mark.long
@pytest.mark.parametrize("access", ["enable", *harness.in_variants_run("disable")])
def test_founding_from_a_backup_is_closed_and_has_a_new_id(machine_network, access):
    operator, members = machine_network.operator, machine_network.found("--insecure-clients")
    old = machine_network.settles(members)["cluster_id"]
    operator.run(f"witan auth {access} && witan backup early.db && witan put kept yes && witan backup late.db")
    for member in members:
        member.wipe()
    for member in members:
        member.serve("--may-found false")
    for member in members:
        member.logs("no member of a cluster answers")
        member.stop()
    restore = "--hold-writes 100ms --replace-after 2s --restore-from ../operator/"
    for member, file in zip(members, ("early.db", "late.db", "late.db"), strict=True):
        member.serve(restore + file)
    members[0].logs("the same settings for --restore-from")
    members[0].stop()
    members[0].serve(restore + "late.db")
    assert machine_network.settles(members)["cluster_id"] != old
    assert operator.run("witan get kept && witan auth status").startswith("yesaccess control is on")
    members[1].wipe()
    operator.run("rm late.db")
    members[1].serve(restore + "late.db")
    members[1].logs(READY)


@pytest.mark.long
def test_list_and_commands_shrink_and_grow_the_cluster(machine_network):
    operator, wanted = machine_network.operator, machine_network.folder / "wanted"
    wanted.write_text("n1, n2, n3")
    members = machine_network.found("--members-file ../wanted")
    (fourth,) = machine_network.add("n4")
    fourth.serve("--members-file ../wanted")
    fourth.logs("lacks its name")
    all_four = "\ufeffn1\r\nn2\r\nn3\r\nn4 # new\r\n"
    wanted.write_text(all_four)
    machine_network.settles([*members, fourth])
    for text, complaint in (("", "has no name"), ("[n1]", "expected names"), ("n1 n2 n33", "until n33")):
        wanted.write_text(text)
        eventually(lambda complaint=complaint: any(complaint in one.log() for one in (*members, fourth)))
    machine_network.settles([*members, fourth])
    wanted.write_text("n1 n2 n3")
    machine_network.settles(members)
    wanted.write_text(all_four)
    machine_network.settles([*members, fourth])
    assert len(list(fourth.folder.glob("witan-data/former-*/identity"))) == 1
    operator.run("witan member remove n4")
    fourth.logs("this server was removed")
    operator.run(re.search("`(witan member add .*)`", fourth.log())[1])
    machine_network.settles([*members, fourth])


@pytest.mark.long
def test_lock_outlives_three_certificates_and_a_new_authority(machine_network):
    flags = "--cert-lifetime 9s"
    operator, members = machine_network.operator, machine_network.found(flags)
    (holder,) = machine_network.add("holder")
    operator.run("witan grant app --write /lock/ && cp app.context old.context")
    holder.start("witan lock /lock --context ../operator/app.context")
    holder.logs("/lock/")
    held = operator.run("witan get /lock/ --prefix --json")
    end = time.monotonic() + 3 * 9
    while time.monotonic() < end:
        operator.run("witan status && sleep 1")
    for step in ("add", "switch", "drop"):
        operator.run(f"witan cluster rotate cluster.secret {step} && witan cluster trust cluster.secret app.context")
        for member in members:
            member.stop()
            member.serve(flags)
            machine_network.settles(members)
    operator.run("sleep 11")  # a lease that is no longer renewed has ended by now
    assert holder.process.poll() is None and operator.run("witan get /lock/ --prefix --json") == held
    assert "authority" in operator.run("witan get /lock/ --context old.context", 1)


@pytest.mark.long
def test_running_cluster_adopts_a_file_and_keeps_its_ports(machine_network):
    operator, members = machine_network.operator, machine_network.add("n1", "n2", "n3")
    machine_network.publish(members)
    operator.run(f"witan key key && witan context add old --endpoints {SEED}:2379 && witan context use old")
    listed = ",".join(f"{one.name}={one.address}:2380" for one in members)
    ports = {one: f"--etcd-listen {one.address}:2379 --peer-listen {one.address}:2380 --insecure-clients"
             for one in members}
    for one in members:
        one.start(f"witan serve --name {one.name} {ports[one]} --initial-cluster {listed} "
                  "--cluster-key-file ../operator/key")
    before = machine_network.settles(members)["cluster_id"]
    operator.run(f"witan init cluster.secret --seeds {SEED} --adopt --cluster-key-file key")
    for one in members:
        one.stop()
        one.serve(ports[one])
        machine_network.settles(members)
    members[0].wipe()
    members[0].serve(ports[members[0]] + " --replace-after 2s")
    members[0].logs(READY)
    assert machine_network.settles(members)["cluster_id"] == before
    assert not json.loads(operator.run("witan auth status --json"))["enabled"]


@pytest.mark.long
def test_promise_to_a_lost_directory_is_withdrawn(machine_network):
    members = machine_network.add("n1", "n2", "n3")
    machine_network.publish(members)
    machine_network.operator.run(f"witan init cluster.secret --seeds {SEED}")
    members[2].serve("--election-ms 50000")  # answers, but makes no promise for three election timeouts
    for member in members[:2]:
        member.serve()
    for member in members[:2]:
        member.logs('"n3" has not agreed')
    members[2].wipe()
    members[2].serve()
    members[0].logs("the founding begins again")
    machine_network.settles(members)


@pytest.mark.long
def test_recovery_undoes_no_removal(machine_network):
    operator, members = machine_network.operator, machine_network.found()
    old = machine_network.settles(members)["cluster_id"]
    operator.run(f"witan member remove n3 --context {SEED} --endpoints {members[0].address}:2379")
    members[2].logs("this server was removed")
    for member in members:
        member.stop()
    assert "names a removed member" in members[2].run(f"witan serve --cluster cluster.secret --recover n3:{old}", 1)
    for member in members:
        member.serve(f"--recover n1:{old} --hold-writes 100ms")
    members[2].logs("this server was removed")
    assert machine_network.settles(members[:2])["cluster_id"] != old


@pytest.mark.long
@pytest.mark.parametrize("handover", ["true", *harness.in_variants_run("false")])
def test_leader_with_a_slow_disk_hands_over_unless_that_is_switched_off(machine_network, handover):
    operator, members = machine_network.operator, machine_network.add("n1", "n2", "n3")
    machine_network.publish(members)
    operator.run(f"witan init cluster.secret --seeds {SEED}")
    faults = machine_faults.library_in(operator.folder)
    for member in members:
        member.start(f"env LD_PRELOAD={faults} SLOW_DISK=slow witan serve --cluster ../operator/cluster.secret "
                     f"--slow-leader-handover {handover}")
    roles = [one["role"] for one in machine_network.settles(members)["members"]]
    leader = members[roles.index("leader")]
    (leader.folder / "slow").touch()
    end = time.monotonic() + (120 if handover == "true" else 20)
    while time.monotonic() < end and "alone is slow" not in leader.log():
        operator.retry("witan put a b && sleep 0.3")
    assert ("alone is slow" in leader.log()) == (handover == "true")
