"""The kinds of data that release 2863532 has added open whole, and still work.

One secured state has limits of memory, a denial beside acl = "write", an undone ACL of a parent, a raised revision,
placements with weights and versions, and tasks of functions. Further files are from restores, cluster files, contexts,
and followed services. All keys and passwords are made up.
"""

import json
import subprocess

import pytest

import harness
import zk_client as zk
from clients.commands import witan
from clusters import sites
from earlier import released_state as state
from earlier import releases
from earlier.released_installation import PARTS, Installation
from foreign import object_store
from waiting import eventually

RECORDED = json.loads((releases.FILES / "2863532-level11.json").read_text())
FACTS = RECORDED["facts"]


@pytest.fixture
def installation(tmp_path):
    with releases.members(1, tmp_path, *state.FLAGS, "--bcrypt-cost=4") as (member,), Installation(member) as made:
        yield made


def unpack(kind, directory):
    releases.unpack(f"2863532-level11-{kind}", directory)


def check_limits_and_rights(installation, part, refused_bytes):
    assert installation.is_refused(f"put /{part}/m/key {'x' * refused_bytes}")
    assert installation.is_refused(f"put /witan/services/{part}/n/i {{}}")
    assert [installation.consul(f"kv/{part}/{key}", part, "PUT").status for key in ("open", "closed")] == [200, 403]
    with zk.connect(installation.member.zookeeper_listen) as connection:
        connection.value(zk.auth("digest", b"root:fixture"))
        acls, _ = connection.value(zk.get_acl(f"/{part}/tree/parent"))
    assert acls == [zk.Acl(31, "digest", zk.digest_id(state.USER))]


def check_heavy_partition_is_alone(installation, part):
    def replicas():
        (status,) = installation.rows(f"placement show /{part}/weights")
        return status["settled"] and status["ready"] and [each["replicas"] for each in status["participants"]]

    for name, disk in (("big", 1000), ("small", 100)):
        installation.start(f"placement join /{part}/weights --id {name} --capacities disk={disk}", "true")
    eventually(lambda: replicas() == [1, 2], 60)


def check_newer_data_of_a_skipped_holder_stops_the_partition(installation, part):
    def primaries():
        (status,) = installation.rows(f"placement show /{part}/versions")
        return [each["participant"] for each in status["partitions"][0]["replicas"] if each["state"] == "primary"]

    for name, position, expected in (("a", 5, ["a"]), ("b", 9, [])):
        installation.start(f"placement join /{part}/versions --id {name} --storage {name}", "true",
                           "--version-command", f"echo {FACTS[part]}:{position}")
        eventually(lambda expected=expected: primaries() == expected, 60)
    eventually(lambda: not installation.is_refused(f"placement versions /{part}/versions --keep 0=b"), 60)
    eventually(lambda: primaries() == ["b"], 60)


def check_opens_and_works(installation, dump, refused_bytes):
    installation.check_opens_with(dump)
    assert installation.rows("put mark x")[0]["revision"] > FACTS["revision"] > 10**9
    for part in PARTS:
        check_limits_and_rights(installation, part, refused_bytes)
        check_heavy_partition_is_alone(installation, part)
        check_newer_data_of_a_skipped_holder_stops_the_partition(installation, part)


@pytest.mark.parametrize("kind", [*harness.in_long_run("killed"), *releases.in_upgrade_run("stopped", "backup")])
def test_released_limits_and_placements_open_whole(installation, kind):
    member = installation.member
    unpack(kind, member.directory)
    if kind == "backup":
        witan("restore", member.directory / "backup.db", "--end-sessions=false", "--data-dir", member.data_dir)
    check_opens_and_works(installation, RECORDED["dump"], 1000)


@pytest.mark.accept
@pytest.mark.released
def test_released_bucket_is_restored_and_continued(installation, tmp_path, stack):
    unpack("bucket", tmp_path)
    store = object_store.Store(tmp_path)
    stack.callback(store.kill)
    store.start()
    for file in (path for path in (tmp_path / "bucket").rglob("*") if path.is_file()):
        assert store.call("PUT", f"/backups/{file.relative_to(tmp_path / 'bucket')}", "-f", "-T", file) is not None
    member, variables = installation.member, object_store.variables(store.address)
    archive = ["s3://backups/witan", "--key-file", tmp_path / "archive.key"]
    witan("archive", *archive, "--verify", env=variables)
    witan("restore", "s3://backups/single.db", "--dry-run", env=variables)
    witan("restore", *archive, "--end-sessions=false", "--data-dir", member.data_dir, env=variables)
    # The jump of the revision compacts the history, which has used most of the limited memory.
    quotas = [{name: row[name] for name in row.keys() - {"memory", "history"}}
              for row in RECORDED["dump"]["quota list"]]
    check_opens_and_works(installation, RECORDED["dump"] | {"quota list": quotas}, 9000)
    witan("archive", *archive, "--once", "--user=root:fixture", endpoints=member.endpoint, env=variables)


@pytest.mark.parametrize("kind", ["restored", *releases.in_upgrade_run("unstarted", "holding")])
def test_released_restore_holds_writes_once_and_ends_its_sessions(installation, kind):
    member = installation.member
    unpack(kind, member.directory)
    member.run(None).wait_ready()
    if kind != "restored":
        # On a slow disk, the timeout may end an attempt before its refusal arrives.
        eventually(lambda: "held" in witan("put", "early", "x", "--timeout=1s", endpoints=member.endpoint, code=1))
    patience = "--timeout=" + ("8s" if kind == "restored" else "40s")  # the hold lasts 10 s
    written = json.loads(witan("put", "mark", "x", "--json", patience, endpoints=member.endpoint))
    assert written["revision"] > (FACTS["restored"] if kind == "restored" else 10**15)
    for key, code in (("kept", 0), ("leased", 4), ("/ephemeral", 4)):
        witan("get", key, endpoints=member.endpoint, code=code)
    assert member.get("/v1/session/list").json == [] and "Session" not in member.get("/v1/kv/lock").json[0]


@pytest.mark.parametrize("name", ["followed.json", "cache.json"])
def test_released_file_of_a_service_is_read(installation, tmp_path, name):
    """The registry is empty, so the guard can keep only the instances of the file."""
    unpack("files", tmp_path)
    installation.member.run(None).wait_ready()
    file = tmp_path / name
    with harness.RunningProcess([*installation.argv("services web --guard", None), "--follow", file]):
        eventually(lambda: "kept_until_ms" in file.read_text(), 60)
    assert state.without_new_fields(json.loads(file.read_text()), FACTS["service"]) == FACTS["service"]


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Starts a command in the test's folder and home, and in a network of its own, because the addresses are stored."""
    processes = []

    def start_one(words):
        processes.append(subprocess.Popen([harness.require_witan(), *words.split(), "--dns-listen=off"]))
        return processes[-1]

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    with sites.alone():
        yield start_one
    kill(processes)


def kill(processes):
    for process in processes:
        process.kill()
        process.wait()


def test_released_adopted_member_starts_with_its_file(start, tmp_path):
    unpack("adopted", tmp_path)
    start("serve --cluster adopted.secret --data-dir lone --peer-listen 127.0.0.81:2380")
    assert witan("get", "key", "--timeout=40s") == "adopted.secret"


@pytest.mark.long
def test_released_cluster_file_and_contexts_continue_a_rotation(start, tmp_path):
    """n4 is a removed member. Names come from the directories, and the operator's context is the selected one."""
    def start_and_use():
        members = [start(f"serve --cluster cluster.secret --may-found false --data-dir n{i} "
                         f"--cluster-bind 127.0.0.8{i}") for i in (1, 2, 3, 4)]
        eventually(lambda: witan("status"), 60, ignoring=AssertionError)
        assert witan("get", "/shop/key", "--context=shop.context") == "11"
        assert "denied" in witan("put", "/other", "x", "--context=shop.context", code=1)
        witan("consul", "kv", "put", "-context=shop.context", "shop/a", "x")
        return members

    unpack("cluster", tmp_path)
    kill(start_and_use())
    witan("cluster", "rotate", "cluster.secret", "switch")
    start_and_use()
    start("agent --context worker.context --name worker --data-dir agent --consul-listen 127.0.0.85:8500")
    eventually(lambda: "worker" in witan("consul", "catalog", "nodes"), 60)
    rows = map(json.loads, witan("member", "list", "--json").splitlines())
    assert {row["name"]: row["id"] for row in rows} == FACTS["members"]
