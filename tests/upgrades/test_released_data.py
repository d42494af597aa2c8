"""Data directories, backups and logs of every release open whole. record_release.py writes the files."""

import hashlib
import json

import pytest

import client
import consul_server
import harness
import zk_client as zk
from clients.commands import run_witan
from clusters import sites
from earlier import released_state as state
from earlier import random_commands, releases, replay
from scenes import access
from waiting import eventually

each_release = pytest.mark.parametrize("release", releases.LEVELS)


@pytest.fixture
def member(tmp_path):
    with releases.members(1, tmp_path, *state.FLAGS) as cluster:
        yield cluster[0]


def check_znodes_behave(member, part, session, password):
    """No dump shows that sessions continue, access lists bind, counters go on and znodes keep their kind."""
    with zk.connect(member.zookeeper_listen, session=session, password=bytes.fromhex(password)) as connection:
        assert connection.session == session
        assert connection.error(zk.get_data(f"/{part}/secret")) == zk.NO_AUTH
        assert connection.value(zk.create(f"/{part}/queue/n", flags=zk.SEQUENTIAL)).endswith("0000000003")
        for path in (f"/{part}/container", f"/{part}/ttl"):
            connection.value(zk.delete(f"{path}/child"))
            eventually(lambda path=path: connection.error(zk.exists(path)) == zk.NO_NODE)
        connection.value(zk.close_session())
    assert "kvs" not in state.ctl(member, "get", f"/{part}/ephemeral")


def check_registry_behaves(member, part):
    holder = member.get(f"/v1/kv/{part}/timed").json[0]["Session"]
    member.put(f"/v1/session/renew/{holder}")
    member.put(f"/v1/agent/check/pass/{part}-warn")
    member.put(f"/v1/session/destroy/{holder}")
    eventually(lambda: member.get(f"/v1/kv/{part}/timed").status == 404)


def check_shows(member, recorded, skipped=()):
    dump = state.dump(member, recorded["facts"])
    for name, expected in recorded["dump"].items():
        shown = state.without_new_fields(dump[name], expected) if name in state.CONSUL_READS else dump[name]
        assert name in skipped or shown == expected, name


def check_behaves(member, facts):
    for part, session in facts["sessions"].items():
        check_znodes_behave(member, part, *session)
        if facts["consul"]:
            check_registry_behaves(member, part)


def newest_in_short_run():
    *older, newest = releases.LEVELS
    return [*harness.in_long_run(*older), newest]


@each_release
@pytest.mark.parametrize("kind", ["killed", *harness.in_variants_run("stopped"), *harness.in_long_run("backup")])
def test_released_data_opens_whole(member, release, kind):
    recorded = releases.recorded(release)
    releases.unpack(f"{release}-{kind}", member.directory)
    if kind == "backup":
        restore = ("restore", member.directory / "backup.db", "--end-sessions=false", "--data-dir", member.data_dir)
        assert run_witan(*restore).returncode == 0
    for _ in range(2):  # the second start reads what this program has written
        member.kill()
        member.run(None, "--snapshot-entries=20").wait_ready()
        assert member.level() == releases.NEWEST_LEVEL
        check_shows(member, recorded)
    check_behaves(member, recorded["facts"])


@pytest.mark.parametrize("release", newest_in_short_run())
def test_stopped_cluster_opens_whole_and_its_last_member_catches_up(tmp_path, release):
    """n1 and n3 start first, so the quorum needs the member that is behind. Only n2 has a snapshot."""
    with sites.alone(), releases.members(3, tmp_path, *state.FLAGS, kind=releases.FixedMember) as cluster:
        releases.unpack(f"{release}-cluster", tmp_path)
        recorded = json.loads((tmp_path / "expected.json").read_text())
        first, second, behind = cluster
        behind.run(None)
        first.run(None).wait_ready()
        check_shows(behind.wait_ready(), recorded, skipped=["agent/services"])
        second.run(None).wait_ready()
        eventually(lambda: all(member.level() == releases.NEWEST_LEVEL for member in cluster))
        check_shows(second, recorded, skipped=["agent/services"])
        check_shows(first, recorded)
        check_behaves(first, recorded["facts"])
        lease = state.ctl(behind, "lease", "grant", 600)["ID"]
        revision = state.ctl(behind, "put", "last", "y", "--lease", f"{lease:x}")["header"]["revision"]
        for member in cluster:
            (last,) = state.ctl(member, "get", "last")["kvs"]
            assert (last["mod_revision"], last["lease"]) == (revision, lease), member.name


@each_release
def test_released_data_can_be_secured(member, release):
    releases.unpack(f"{release}-killed", member.directory)
    member.run(None, "--snapshot-entries=20").wait_ready()
    with access.Callers(member) as callers:
        app = callers.new("app", b"/secured/")
        for _ in range(50):
            app.put(b"/secured/key", b"1")
        member.kill()
        member.run(None).wait_ready()
        app = callers.of("app")
        assert app.value(b"/secured/key") == b"1"
        assert app.refusal("Range", key=b"/", range_end=b"0") == access.DENIED
        assert callers.of("root").prefix(b"/").count > 1


@pytest.mark.parametrize("release", releases.with_file("log.tar.xz"))
def test_recorded_log_gives_the_released_state(tmp_path, release):
    releases.unpack(f"{release}-log", tmp_path)
    commands = [bytes.fromhex(line) for line in (tmp_path / "commands").read_text().split()]
    equal = replay.state_after(commands, tmp_path, None) == (tmp_path / "state").read_bytes()
    assert equal, "new behaviour of apply needs a new feature level (src/core/store/feature_level.h)"


@pytest.mark.parametrize("release", newest_in_short_run())
@pytest.mark.parametrize("seeds", [slice(1), *harness.in_variants_run(slice(1, None))], ids=["first", "others"])
def test_logs_of_recorded_seeds_give_the_released_state(tmp_path, release, seeds):
    for seed, recorded in list(json.loads((releases.FILES / f"{release}-seeds.json").read_text()).items())[seeds]:
        commands = random_commands.Commands(int(seed), releases.LEVELS[release]).encoded()
        found = replay.digests(commands, tmp_path, None)
        assert found["log"] == recorded["log"], "random_commands.py must keep the commands of a released level"
        assert found["state"] == recorded["state"], f"seed {seed}: new behaviour of apply needs a new feature level"


@pytest.mark.parametrize(("name", "znodes", "revision"), [("big", 1200, 37), ("full", 50, 71)])
def test_writes_after_a_large_session_or_a_refused_session_are_kept(member, name, znodes, revision):
    releases.unpack(f"a93e439-{name}", member.directory)
    member.name, member.data_dir = name, member.directory / name
    member.initial_cluster = f"{name}={member.peer_port.address}"
    for flags in (["--max-feature-level=13"], ["--max-feature-level=13"], [], []):
        member.run(None, *flags).wait_ready()
        assert member.level() == (13 if flags else releases.NEWEST_LEVEL)
        with client.Client(member.endpoint) as etcd:
            found = etcd.prefix(b"/w/")
            assert (found.count, etcd.prefix(b"won/").count, found.header.revision) == (znodes, 5, revision)


@pytest.mark.parametrize(("release", "sessions"), [("a93e439", 0), ("2e35ca0", 1)])
def test_directory_without_evidence_is_unchanged_until_the_flag_decides(member, release, sessions):
    def contents():
        files = (path for path in member.data_dir.rglob("*") if path.is_file() and path.name != "lock")
        return {path: hashlib.sha256(path.read_bytes()).digest() for path in files}

    releases.unpack(f"{release}-alarm", member.directory)
    before = contents()
    assert member.run(None).wait_exit() == 1
    assert "--written-by" in member.output.text()
    recover = ("recover", "--dry-run", "--data-dir", member.data_dir)
    assert "--written-by" in run_witan(*recover).stderr
    assert run_witan(*recover, "--written-by", release).returncode == 0
    assert member.run(None, "--written-by", release, "--max-feature-level=12").wait_exit() == 2
    assert "stop all members" in member.output.text()
    assert contents() == before
    for flags in (["--written-by", release], []):
        member.run(None, *flags).wait_ready()
        assert f"\nwitan_sessions {sessions}\n" in consul_server.call(member.endpoint, "GET", "/metrics").text


def test_held_level_is_shown(member):
    member.run(None, "--max-feature-level=13").wait_ready()
    version = json.loads(run_witan("version", "--json").stdout)
    (status,) = json.loads(run_witan("status", "--json", "--endpoints", member.endpoint).stdout)["members"]
    assert (status["witan_version"], status["commit"]) == (version["version"], version["commit"])
    assert (status["feature_level"], status["max_feature_level"]) == (13, 13)
    member.run(None).wait_ready()
    assert member.level() == version["feature_level"]
    assert "never falls" in member.run(None, "--max-feature-level=13").wait_ready().output.text()
