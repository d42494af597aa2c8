"""The kinds of data that release b60b2c2 has added open whole, and still work.

One state of a cluster file has grants of every flag, a renewed and a revoked grant, a promoted copy, a copy with leased
keys, a crashed service, a task whose worker was killed during its shutdown, and a placement with a ceiling. That state
was recorded as data directories, as a backup, and as an archive in a bucket. Further files are from marked directories,
from backups that name their cluster, and from an adopted member. All keys and passwords are made up.
"""

import contextlib
import json
import pathlib
import re

import pytest

import consul_server
import zk_client as zk
from clients import zookeeper_sasl
from clients.commands import run_witan, witan
from earlier import releases, stored_cluster
from earlier.stored_cluster import (LIMIT_S, address, at, await_reason, call, consul, field, may, only_etcd, output,
                                    rows, succeeds)
from foreign import object_store
from waiting import eventually

RECORDED = json.loads((releases.FILES / "b60b2c2-level12.json").read_text())
FACTS = RECORDED["facts"]
FLAGS = "--plain-ports zookeeper --consul-datacenter north --bcrypt-cost 4"
RESTORE = "--name n1 --restore-founders n1 --hold-writes 1s --restore-from"


@pytest.fixture
def processes(tmp_path, monkeypatch):
    with stored_cluster.processes_in(tmp_path, monkeypatch) as started:
        yield started


def unpack(kind):
    releases.unpack(f"b60b2c2-level12-{kind}", ".")


def reads_after_sasl(host, grant):
    with zk.connect(f"{address(host)}:2181") as connection, contextlib.suppress(zk.Closed):
        nonce = re.search(rb'nonce="(.*?)"', connection.value(zk.sasl(b"")))[1]
        token = zookeeper_sasl.token(field(grant, "user"), field(grant, "password"), nonce)
        return connection.error(zk.sasl(token)) == 0 and connection.error(zk.get_data("/shop")) == 0
    return False


def check_only_current_credentials_work(host):
    for grant, is_current in (("shop", True), ("renewed", True), ("old", False), ("revoked", False)):
        works = {
            "password": may(host, grant, "get /shop/key"),
            "certificate": may(host, grant, "get /shop/key", certificate=True),
            "SASL": reads_after_sasl(host, grant),
            "token": consul(host, grant, "acl/token/self").status == 200,
        }
        assert works == dict.fromkeys(works, is_current), grant


def check_rights_of_an_application(host, certificate):
    writable = {"/shop/new": True, "/config/shop/state/reports/x": True, "/public/key": False, "/config/shop/x": False}
    assert {key: may(host, "shop", f"put {key} x", certificate) for key in writable} == writable
    for service, count in (("db", 1), ("hidden", 0)):
        assert len(consul(host, "shop", f"catalog/service/{service}", certificate=certificate).json) == count
    assert [consul(host, "shop", f"kv/{key}", "1", certificate).status for key in ("shop/a", "other")] == [200, 403]


def check_flags_of_grants(host):
    assert consul(host, "shop", "acl/token/self").json["GrantedTo"] == "shop"
    assert consul(host, "shop", "session/create", {"Node": "db", "Checks": [], "NodeChecks": []}).status == 200
    discovered = {"names": 1, "seer": 1, "side": 1, "worker": 1, "kube": 0}
    assert {grant: len(consul(host, grant, "catalog/service/hidden").json) for grant in discovered} == discovered
    assert [consul(host, "side", f"agent/connect/ca/leaf/{name}").status for name in ("web", "db")] == [200, 403]
    assert [may(host, grant, "backup tried.db") for grant in ("saver", "shop")] == [True, False]
    assert [may(host, grant, "auth user list") for grant in ("boss", "saver")] == [True, False]


def check_opens_with_its_grants(processes, hosts, first_flags):
    """Starts the members twice, because the second start reads what this program has written."""
    for flags in (first_flags, "--may-found false"):
        processes.kill()
        for host in hosts:
            processes.serve(f"n{host}", host, f"{FLAGS} {flags}" + " --snapshot-entries 5" * (host == 2))
        eventually(lambda: succeeds("put last y"), LIMIT_S)
        for host in hosts[:2]:
            eventually(lambda host=host: succeeds(f"get last --context fixture {at(host)}"), LIMIT_S)
            stored_cluster.check_shows(host, RECORDED["dump"])
    for host in hosts[:2]:
        check_only_current_credentials_work(host)
        check_flags_of_grants(host)
        for certificate in (False, True):
            check_rights_of_an_application(host, certificate)


def check_copies_fail_over_and_back(processes, is_restored):
    """A restore ends the lease of the mirror, so only the original directories have an equal copy."""
    processes.start("source", f"serve --data-dir source --auto-compaction 0 {only_etcd('127.0.0.1')}")
    source = "--endpoints 127.0.0.1:2379"
    eventually(lambda: succeeds(f"get /copy/kept {source}"), LIMIT_S)
    promoted, copy = (f"mirror {prefix} --to-context fixture" for prefix in ("/promoted/", "/copy/"))
    assert "promoted" in output(f"{promoted} {source} --once --overwrite", code=1)
    assert output("get /promoted/kept") == "newer"
    assert rows(f"{promoted} --promote")[0]["revision"] == FACTS["promoted"]
    if not is_restored:
        output(f"{copy} {source} --verify")
    output(f"{copy} --promote --no-wait")  # the checkpoint names no TTL, so the wait would take minutes
    assert output("get /copy/ --prefix --keys") == "/copy/kept\n", "a promotion deletes the copy of a leased key"
    output(f"{promoted} {source} --demote --overwrite")
    assert output("get /promoted/kept") == "x"


def check_ceiling_stops_the_partition(processes):
    def has_primary():
        (status,) = rows("placement show /placement/db")
        return any(replica["state"] == "primary" for replica in status["partitions"][0]["replicas"])

    for name, position, expected in (("a", 10, True), ("b", 100, False)):
        processes.start(name, f"placement join /placement/db --id {name} --storage {name}",
                        "--version-command", f"echo {FACTS['fencing']}:{position}", "--", "true")
        eventually(lambda expected=expected: has_primary() == expected, LIMIT_S)
    assert rows("placement versions /placement/db")[0]["skipped"]


def check_state_behaves(processes, is_restored):
    check_copies_fail_over_and_back(processes, is_restored)
    assert "crashed" in output("list services")
    processes.start("jobs", "task work /jobs -- cat")
    assert output("task wait /jobs detached").strip() == "data", "the shutdown must not use up the only attempt"
    check_ceiling_stops_the_partition(processes)
    revision = rows("put last z")[0]["revision"]
    assert revision > FACTS["revision"]
    for grant, status in (("shop", 403), ("kube", 200)):
        assert call(1, 2379, grant, "POST", "/v3/kv/compaction", {"revision": revision}, True).status == status
    output("auth user delete shop")
    assert consul(1, "shop", "acl/token/self").status == 403


@pytest.mark.long
def test_released_members_and_their_agent_open_whole(processes):
    """n2 has a snapshot, and the other members have only a log."""
    def job():
        headers = {"X-Consul-Token": field("boss", "token")}
        return consul_server.call(f"{address(5)}:8500", "GET", "/v1/agent/service/job", headers=headers)

    unpack("cluster")
    check_opens_with_its_grants(processes, (1, 2, 3), "--may-found false")
    processes.start("agent", "agent --context worker.context --name worker --data-dir agent --dns-listen off "
                             f"--consul-listen {address(5)}:8500")
    eventually(lambda: '"Datacenter":"north"' in job().text, LIMIT_S, ignoring=OSError)
    check_state_behaves(processes, is_restored=False)


@pytest.mark.accept
@pytest.mark.released
def test_released_backup_with_grants_is_restored(processes):
    unpack("backup")
    check_opens_with_its_grants(processes, (1,), f"{RESTORE} backup.db")
    check_state_behaves(processes, is_restored=True)


@pytest.fixture(scope="module")
def installed_store():
    """Precedes the fixture `processes`, whose network has no way to the packages."""
    object_store.program()


@pytest.mark.accept
@pytest.mark.released
def test_released_archive_is_restored_and_continued_with_its_highest_lock(
        installed_store, processes, tmp_path, stack, monkeypatch):
    def note_write(request, _):
        if request.command == "PUT":
            written.add(request.path.rpartition("/")[2])

    unpack("archive")
    store, written = object_store.Store(tmp_path), set()
    stack.callback(store.kill)
    store.start()
    for file in pathlib.Path("bucket/witan").iterdir():
        assert store.call("PUT", f"/backups/witan/{file.name}", "-f", "-T", file) is not None
    for name, value in object_store.variables(stack.enter_context(object_store.relay(store, note_write))).items():
        monkeypatch.setenv(name, value)
    archive = "archive s3://backups/witan --key-file archive.key"
    output(f"{archive} --verify")
    check_opens_with_its_grants(processes, (1,), f"{RESTORE} s3://backups/witan --restore-key-file archive.key")
    output(f"{archive} --once --context saver.context")
    assert written & {"lock", "lock.1"} == {"lock.1"}
    check_state_behaves(processes, is_restored=True)


@pytest.mark.long
def test_released_marks_keep_directories_out_until_a_flag_clears_them(processes):
    """`copy` is a clone of n2, and `back` is an older n3. n1 has recovered the cluster, and n2 has yielded to n1."""
    marks = RECORDED["marks"]
    unpack("marks")
    for directory, host in (("copy", 6), ("n2", 2), ("back", 4)):  # n1 is down, so each reason is a stored one
        processes.serve(directory, host)
    await_reason(6, marks["mark"])
    await_reason(2, marks["new"])
    assert processes["back"].wait(LIMIT_S) == 1 and "older" in pathlib.Path("back.log").read_text()
    processes.kill("back", "copy")

    processes.serve("n1", 1)
    eventually(lambda: run_witan("get", "key").stdout == "new", LIMIT_S)
    processes.serve("n3", 4)
    await_reason(4, marks["new"])
    processes.kill()

    processes.serve("copy", 2, f"--clear-copy-mark {marks['mark']}")
    processes.serve("n3", 4, f"--ignore-successor {marks['new']}")
    eventually(lambda: run_witan("get", "key").stdout == "old", LIMIT_S)


@pytest.mark.parametrize(("name", "read", "save"), [
    ("backup.db", "restore backup.db --dry-run", "backup --endpoints {0.endpoint}"),
    ("etcd.db", "import etcd etcd.db --dry-run", "export etcd --endpoints {0.endpoint}"),
    ("consul.snap", "consul snapshot inspect consul.snap", "consul snapshot save -http-addr {0.consul_listen}"),
], ids=["backup", "etcd", "consul"])
def test_released_file_is_kept_when_another_cluster_saves_to_its_name(
        make_consul, tmp_path, monkeypatch, name, read, save):
    monkeypatch.chdir(tmp_path)
    unpack("origins")
    released = (tmp_path / name).read_bytes()
    witan(*read.split())
    witan(*save.format(make_consul()[0]).split(), name)
    (kept,) = tmp_path.glob(f"{name}.kept-{RECORDED['origin']}-*")
    assert kept.read_bytes() == released


def test_released_restored_member_starts_with_its_adopted_file(processes):
    unpack("adopted")
    processes.start("lone", f"serve --cluster adopted.secret --name lone --data-dir lone {only_etcd(address(1))}")
    assert output(f"get key --endpoints {address(1)}:2379") == "restored"
