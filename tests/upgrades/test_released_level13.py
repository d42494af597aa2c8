"""The kinds of data that release d02d009 has added open whole, and still work.

One state of a cluster file has the name of its datacenter, a download as its newest backup, leases and sessions with
the ids of level 13, reports of an archiver, a mirror, an agent and a proxy that were killed, a promoted copy within a
wider copy, a placement that two participants have left in order, and tasks whose workers crashed. That state was
recorded as three data directories, as a backup, and as archives in a directory and in a bucket. Further files are from
a restored member, and from the rise to level 13. All keys and passwords are made up.
"""

import base64
import json
import pathlib

import pytest

import consul_server
import harness
import zk_client as zk
from clients.commands import run_witan
from earlier import released_state as state
from earlier import releases, stored_cluster
from earlier.stored_cluster import (LIMIT_S, address, at, await_reason, call, consul, field, may, only_etcd, output,
                                    rows, succeeds)
from foreign import object_store
from waiting import eventually

RECORDED = json.loads((releases.FILES / "d02d009-level13.json").read_text())
FACTS = RECORDED["facts"]
WITHOUT_DATACENTER = (f"--plain-ports zookeeper --auto-compaction 0 --zookeeper-max-session-ms {state.DAY_MS} "
                      "--bcrypt-cost 4")
FLAGS = f"{WITHOUT_DATACENTER} --consul-datacenter north"
RESTORE = "--name n1 --restore-founders n1 --hold-writes 1s --restore-from"
SOURCE = "--endpoints 127.0.0.1:2379"
SILENT = {"archiver_silent", "mirror_silent"}


@pytest.fixture
def processes(tmp_path, monkeypatch):
    with stored_cluster.processes_in(tmp_path, monkeypatch) as started:
        yield started


def unpack(kind):
    releases.unpack(f"d02d009-level13-{kind}", ".")


def conditions():
    return {each["name"] for each in json.loads(run_witan("status", "--json").stdout or "{}").get("conditions", [])}


def gateway(path, **body):
    return call(1, 2379, "shop", "POST", f"/v3/{path}", body, certificate=True).json


def new_lease():
    return int(gateway("lease/grant", TTL=9_000_000)["ID"])


def without_leased_keys(dump):
    """A restore ends all leases and sessions."""
    kept = [row for row in dump["get /shop/ --prefix"] if row["key"] == "/shop/key"]
    return {request: found for request, found in dump.items() if request != "kv/shop/lock"} | {
        "get /shop/ --prefix": kept}


def check_opens(processes, hosts, first_flags, dump):
    """Starts the members twice, because the second start reads what this program has written."""
    for flags in (first_flags, "--may-found false"):
        processes.kill()
        for host in hosts:
            processes.serve(f"n{host}", host, f"{FLAGS} {flags}" + " --snapshot-entries 5" * (host == 2))
        eventually(lambda: succeeds("put last y"), LIMIT_S)
        for host in hosts[:2]:
            eventually(lambda host=host: succeeds(f"get last --context fixture {at(host)}"), LIMIT_S)
            stored_cluster.check_shows(host, dump)


def start_source(processes):
    processes.start("source", f"serve --data-dir source --auto-compaction 0 {only_etcd('127.0.0.1')}")
    eventually(lambda: succeeds(f"get /live/key {SOURCE}"), LIMIT_S)


def check_placement_forgets_the_participants_that_left(processes):
    def is_alone():
        (status,) = rows("placement show /placement/shrunk")
        replicas = [(each["id"], each["live"], each["replicas"]) for each in status["participants"]]
        return replicas == [("a", True, 6)] and not status.get("frozen")

    processes.start("a", "placement join /placement/shrunk --id a -- true")
    output("placement set /placement/shrunk --delay 1s")
    eventually(is_alone, LIMIT_S)


def check_state_behaves(processes):
    """The source of the mirrors must be running."""
    for certificate in (False, True):
        assert [may(1, "shop", f"put {key} x", certificate) for key in ("/shop/new", "/other")] == [True, False]
    for name, status in (("web.v2", 200), ("web", 403)):
        assert consul(1, "shop", "agent/service/register", {"Name": name}).status == status
    assert "promoted" in output(f"mirror /wide/ {SOURCE} --to-context fixture --once --overwrite", code=1)
    assert output("get /wide/narrow/key") == "newer"
    processes.start("worker", "task work /crashes -- cat")
    assert [output(f"task wait /crashes t{i}").strip() for i in range(3)] == [f"data {i}" for i in range(3)]
    check_placement_forgets_the_participants_that_left(processes)


def check_leases_and_sessions_continue():
    assert FACTS["last_lease"] < new_lease() < FACTS["last_lease"] + 1000
    assert gateway("lease/timetolive", ID=FACTS["lease"])["grantedTTL"] == "9000000"
    session, password = FACTS["session"]
    with zk.connect(f"{address(1)}:2181", session=session, password=bytes.fromhex(password),
                    timeout_ms=state.DAY_MS) as connection:
        connection.value(zk.auth("digest", f"{field('shop', 'user')}:{field('shop', 'password')}".encode()))
        assert connection.session == session


def check_reports_are_kept():
    """Reads the keys as they were while the other processes ran."""
    reports = [row for name in ("archivers", "mirrors", "checks", "datacenter")
               for row in rows(f"get /witan/{name}/ --prefix --at {FACTS['reporting']}")]
    assert state.without_new_fields(reports, RECORDED["reports"]) == RECORDED["reports"]
    for host in (1, 2):
        assert "\nwitan_backup_unconfirmed 1" in consul_server.call(f"{address(host)}:2381", "GET", "/metrics").text


def check_members_open_whole(processes):
    """n2 has a snapshot, and the other members have only a log."""
    check_opens(processes, (1, 2, 3), "--may-found false", RECORDED["dump"])
    check_reports_are_kept()
    check_leases_and_sessions_continue()
    start_source(processes)
    check_state_behaves(processes)


@pytest.mark.parametrize("kind", [*harness.in_long_run("killed"), *harness.in_variants_run("stopped")])
def test_released_members_open_whole(processes, kind):
    unpack(kind)
    check_members_open_whole(processes)


def test_released_members_know_the_name_of_their_datacenter(processes):
    """No member has the setting, so the name can only come from the directories."""
    unpack("killed")
    for host in (1, 2, 3):
        processes.serve(f"n{host}", host, f"{WITHOUT_DATACENTER} --may-found false")
    eventually(lambda: "datacenter_contradicted" in conditions(), LIMIT_S)


def check_restored_cluster(processes, first_flags):
    check_opens(processes, (1,), first_flags, without_leased_keys(RECORDED["dump"]))
    assert new_lease() > FACTS["last_lease"] + 1000, "the id of a lease may repeat"
    assert "/expected" in output("get /witan/archivers/ --prefix --keys")
    assert not SILENT & conditions(), "a restored cluster does not expect the processes of the former one"
    start_source(processes)
    check_state_behaves(processes)


@pytest.mark.parametrize("kind", [*harness.in_long_run("folder"), *harness.in_variants_run("backup")])
def test_released_backup_is_restored(processes, kind):
    unpack(kind)
    if kind == "folder":
        output("archive folder --verify")
    check_restored_cluster(processes, f"{RESTORE} {'backup.db' if kind == 'backup' else 'folder'}")


@pytest.mark.long
def test_released_restored_member_opens_and_the_member_of_the_replaced_cluster_yields(processes):
    """The clock of the restore was 30 days behind, so only the stored id shows which cluster is the newer one."""
    unpack("restored")
    check_restored_cluster(processes, "--may-found false")
    processes.serve("n3", 3, FLAGS)
    await_reason(3, "--ignore-successor")


@pytest.fixture(scope="module")
def installed_store():
    """Precedes the fixture `processes`, whose network has no way to the packages."""
    object_store.program()


@pytest.fixture
def bucket(installed_store, processes, tmp_path, stack, monkeypatch):
    """Returns a function that uploads the unpacked archive, and returns its URL."""
    store = object_store.Store(tmp_path)
    stack.callback(store.kill)
    store.start()
    for name, value in object_store.variables(store.address).items():
        monkeypatch.setenv(name, value)

    def upload():
        assert store.call("PUT", "/bucket", "-f") is not None  # the stored reports have this name
        for file in pathlib.Path("bucket/witan").iterdir():
            assert store.call("PUT", f"/{file}", "-f", "-T", file) is not None
        return "s3://bucket/witan"

    return upload


@pytest.mark.accept
@pytest.mark.released
def test_released_archive_in_a_bucket_is_restored(bucket, processes):
    unpack("archive")
    url = bucket()
    output(f"archive {url} --key-file archive.key --verify")
    check_restored_cluster(processes, f"{RESTORE} {url} --restore-key-file archive.key")


@pytest.mark.accept
@pytest.mark.released
def test_released_processes_are_missed_until_they_report_again(bucket, processes):
    unpack("killed")
    for host in (1, 2, 3):
        processes.serve(f"n{host}", host, f"{FLAGS} --may-found false")
    url = bucket()
    eventually(lambda: SILENT | {"agent_silent", "proxy_silent"} <= conditions(), 2 * LIMIT_S, pause_s=1)
    start_source(processes)
    processes.start("archiver", f"archive {url} --key-file archive.key --interval 1s --context saver.context")
    processes.start("mirror", f"mirror /live/ {SOURCE} --to-context fixture")
    eventually(lambda: "agent_silent" in (now := conditions()) and not SILENT & now, LIMIT_S, pause_s=1)


@pytest.mark.parametrize("name", ["held", "raised"])
def test_released_lease_ids_continue_across_the_rise_to_level_13(tmp_path, name):
    """`held` has stayed at level 12. The log of `raised` has the rise, which skips ids, between its two leases."""
    expected = RECORDED["levels"][name]
    releases.unpack("d02d009-level13-levels", tmp_path)
    with releases.members(1, tmp_path) as (member,):
        member.data_dir = tmp_path / name
        member.run(None).wait_ready()
        eventually(lambda: member.level() == releases.NEWEST_LEVEL)
        keys = state.ctl(member, "get", "lease", "--prefix")["kvs"]
        assert {base64.b64decode(key["key"]).decode(): key["lease"] for key in keys} == expected
        skipped = state.ctl(member, "lease", "grant", 600)["ID"] - max(expected.values())
        assert skipped > 10**12 if name == "held" else 0 < skipped < 1000
