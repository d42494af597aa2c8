"""`witan config` and examples/pushed_limits.cc as real processes, against Witan and against Debian's etcd."""

import contextlib
import json
import os
import shutil
import signal
import stat
import struct

import pytest

import harness
import library_package
from clusters.hosts import Local
from scenes import access
from waiting import eventually

TIMEOUT_S = 60
KINDS = ["witan", pytest.param("etcd", marks=pytest.mark.long)]
REJECT_BAD = "if grep -q bad; then echo 'has a bad word' >&2; exit 1; fi"


def content(path):
    with contextlib.suppress(FileNotFoundError):
        return path.read_bytes()
    return None


class Config:
    """The commands for one configuration."""

    def __init__(self, host, name, directory):
        self.host, self.name, self.directory = host, name, directory
        self.running = []

    def argv(self, command, *words):
        return [harness.require_witan(), "config", command, *self.host.connection, self.name, *map(str, words)]

    def run(self, command, *words, stdin=b""):
        return self.host.execute(*self.argv(command, *words), stdin=stdin, code=None)

    def push(self, data, *words):
        return self.run("push", "-", "--create", *words, stdin=data)

    def start(self, argv):
        self.running.append(self.host.running(*argv, interactive=False))
        return self.running[-1]

    def begin_push(self, data, *words):
        path = self.directory / f"push-{len(self.running)}"
        path.write_bytes(data)
        return self.start(self.argv("push", path, "--create", *words))

    def status(self):
        return json.loads(self.run("status", "--json").stdout)

    def followers(self):
        return {each["program"]: each for each in self.status()["followers"]}

    def follow(self, name, *words):
        """Starts a follower of the file `name`, and waits for its report."""
        process = self.start(self.argv("follow", self.directory / name, "--id", name, *words))
        eventually(lambda: name in self.followers(), TIMEOUT_S)
        return process

    def file(self, name):
        return content(self.directory / name)

    def canary(self, names):
        """Waits until one of the files has the bytes `new`, and returns its name."""
        eventually(lambda: b"new" in map(self.file, names), TIMEOUT_S)
        (name,) = (name for name in names if self.file(name) == b"new")
        return name

    def close(self):
        for process in self.running:
            process.close()


@pytest.fixture
def make_config(stack, tmp_path):
    """For a plain cluster."""
    return lambda at, name: stack.enter_context(contextlib.closing(Config(Local(at.endpoints), name, tmp_path)))


@pytest.fixture
def config(recipe_host, stack, request, tmp_path):
    return stack.enter_context(contextlib.closing(Config(recipe_host, f"/shop/{request.node.originalname}", tmp_path)))


@harness.on_etcd_in_ci
def test_push_shows_who_accepted_and_fails_on_a_rejection(config):
    config.follow("easy")
    config.follow("strict", "--check", REJECT_BAD)
    done = config.push(b"good")
    assert (done.returncode, done.stdout.split()) == (0, b"FOLLOWER ANSWER easy accepted strict accepted".split()
                                                      + b"version 1 is active".split())
    assert config.file("easy") == config.file("strict") == b"good"
    done = config.push(b"bad")
    assert done.returncode == 1
    assert b"rejected: check: exit code 1: has a bad word" in done.stdout
    assert b"cannot push: strict rejects version 2" in done.stderr
    assert config.file("easy") == config.file("strict") == b"good"
    assert config.status()["active"]["version"] == 1
    assert b"rejects 2: check: exit code 1: has a bad word" in config.run("status").stdout
    pushed = json.loads(config.push(b"better", "--json").stdout)
    assert pushed["activated"]
    assert [each["version"] for each in pushed["followers"]] == [3, 3]


def test_bytes_arrive_unchanged(config):
    config.follow("file", "--check", f"cat > {config.directory}/checked")
    for data in (b"\xef\xbb\xbfa=1\r\nb=2\r", b"", bytes(range(256)) * 4096):
        (config.directory / "source").write_bytes(data)
        assert config.run("push", config.directory / "source", "--create", "--allow-empty").returncode == 0
        assert config.file("file") == config.file("checked") == config.run("get").stdout == data


def test_wrong_input_fails_at_once(config):
    done = config.push(b"x" * (2**20 + 1))
    assert (done.returncode, b"larger than 1 MiB" in done.stderr) == (1, True)
    assert b"No such file" in config.run("push", config.directory / "none").stderr
    assert b"No such file" in config.run("follow", config.directory / "no" / "file").stderr
    assert b"not a regular file" in config.run("follow", config.directory).stderr
    assert config.push(b"x", "--canary", 0).returncode == config.push(b"x", "--canary-time", "1s").returncode == 2
    assert [config.run(command).returncode for command in ("status", "history", "get", "rollback")] == [4] * 4


def test_newcomer_uses_the_newest_version_that_it_accepts(config):
    for data in (b"good", b"bad"):
        assert config.push(data).returncode == 0
    config.follow("strict", "--check", REJECT_BAD)
    eventually(lambda: config.followers()["strict"]["version"] == 1 and config.file("strict") == b"good", TIMEOUT_S)
    assert config.followers()["strict"]["rejected"] == 2
    assert config.run("status").returncode == 3


def test_history_is_bounded_and_rollback_restores_the_bytes(config):
    for number in range(1, 19):
        assert config.push(b"%d" % number, "--note", f"note {number}").returncode == 0
    config.follow("file")
    assert config.run("rollback").returncode == 0
    assert config.file("file") == b"17"
    assert config.run("rollback", 3).returncode == 4
    assert config.run("rollback", 5).returncode == 0
    assert config.file("file") == b"5"
    history = [json.loads(line) for line in config.run("history", "--json").stdout.splitlines()]
    assert [each["version"] for each in history] == list(range(20, 4, -1))
    assert (history[0]["restores"], history[2]["note"]) == (5, "note 18")
    assert b"rollback to 17" in config.run("history").stdout
    keys = config.host.etcdctl("get", "--prefix", "--keys-only", config.name + "/versions/")
    assert len(keys.split()) == 16


def test_reload_runs_once_for_each_change_and_its_failure_is_shown(config):
    log = config.directory / "log"
    words = ["--reload", f'echo $WITAN_CONFIG_VERSION >> {log}; ! grep -q bad "$WITAN_CONFIG_FILE"']
    first = config.follow("file", *words)
    assert [config.push(data).returncode for data in (b"a", b"a", b"b")] == [0, 0, 0]
    assert first.interrupt() == 0
    eventually(lambda: not config.followers(), TIMEOUT_S)
    config.follow("file", *words)
    done = config.push(b"bad")
    assert (done.returncode, b"failed: reload: exit code 1" in done.stdout) == (3, True)
    assert config.run("rollback").returncode == 0
    assert log.read_text().split() == ["1", "3", "4", "5"]


def test_failed_reload_runs_again_after_a_restart_of_the_follower(config):
    log, fixed = config.directory / "log", config.directory / "fixed"
    words = ["--reload", f"test -e {fixed} && echo ran >> {log}"]
    first = config.follow("file", *words)
    assert config.push(b"a").returncode == 3
    assert first.interrupt() == 0
    fixed.touch()
    config.follow("file", *words)
    eventually(lambda: sorted(os.listdir(config.directory)) == ["file", "fixed", "log"], TIMEOUT_S)
    assert content(log) == b"ran\n"


def test_file_is_replaced_atomically_keeps_its_mode_and_link_and_is_repaired(config):
    target = config.directory / "target"
    target.write_bytes(b"before")
    target.chmod(0o640)
    (config.directory / "link").symlink_to(target)
    config.follow("link")
    with target.open("rb") as reader:
        assert config.push(b"after").returncode == 0
        assert reader.read() == b"before"
    assert (content(target), stat.S_IMODE(target.stat().st_mode)) == (b"after", 0o640)
    target.write_bytes(b"edited")
    eventually(lambda: content(target) == b"after", TIMEOUT_S)
    assert (config.directory / "link").is_symlink()
    (config.directory / "link").unlink()
    eventually(lambda: config.file("link") == b"after", TIMEOUT_S)
    eventually(lambda: sorted(os.listdir(config.directory)) == ["link", "target"], TIMEOUT_S)
    assert (config.directory / "link").is_symlink()


def rights(path):
    status = path.stat()
    return status.st_mode, status.st_uid, status.st_gid, {name: os.getxattr(path, name) for name in os.listxattr(path)}


def test_deleted_file_returns_with_its_rights_behind_a_link_that_had_no_target(config):
    link, target = config.directory / "link", config.directory / "target"
    link.symlink_to("target")
    config.follow("link")
    assert config.push(b"one").returncode == 0
    target.chmod(0o600)
    # User 1234 may read, and the group may not. The file system may lack ACLs, and only root may change the owner.
    entries = [(1, 6, -1), (2, 4, 1234), (4, 0, -1), (16, 4, -1), (32, 0, -1)]
    with contextlib.suppress(OSError):
        acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
        os.setxattr(target, "system.posix_acl_access", acl)
        os.chown(target, 4321, 4321)
    before = rights(target)
    assert config.push(b"two").returncode == 0
    target.unlink()
    eventually(lambda: content(target) == b"two", TIMEOUT_S)
    assert (rights(target), link.is_symlink()) == (before, True)


def test_check_gets_the_candidate_in_a_file_beside_the_followed_one(config):
    file = config.directory / "web.json"
    file.touch(0o600)
    check = 'cd /; c=$WITAN_CONFIG_CANDIDATE; stat -c "%a %n" "$c" >&2; cmp - "$c" && ! grep -q bad "$c"'
    follower = config.follow("web.json", "--check", check)
    assert [config.push(data).returncode for data in (b"\xef\xbb\xbfgood\r\n", b"bad")] == [0, 1]
    eventually(lambda: follower.line().startswith(f"600 {config.directory}/.witan-"), TIMEOUT_S)
    assert follower.lines[-1].endswith(".web.json")
    assert os.listdir(config.directory) == ["web.json"]


def test_check_without_a_result_at_a_restart_causes_no_older_version(config):
    for data in (b"old", b"new"):
        assert config.push(data).returncode == 0
    faults = {"slow": "sleep 600", "killed": "kill -KILL $$", "missing": "/no/program", "busy": "exit 75"}
    followers = []
    for name, fault in faults.items():
        (config.directory / name).write_bytes(b"new")
        check = f'test -e "$WITAN_CONFIG_FILE.warm" || {{ touch "$WITAN_CONFIG_FILE.warm"; {fault}; }}'
        followers.append(config.follow(name, "--check", check, "--limit", "2s"))
    for follower in followers:
        while "has version" not in follower.line(TIMEOUT_S):
            pass
        assert follower.lines[-1].endswith("has version 2")
        assert any("has no result" in line for line in follower.lines)
    eventually(lambda: config.run("status").returncode == 0, TIMEOUT_S)


def test_follower_without_rights_says_so(make_config, tmp_path):
    with access.secured(tmp_path) as callers:
        config = make_config(callers.cluster, "/secret")
        callers.root.add_user("ann", b"/other/")
        for password, text in (("wrong", b"password"), (access.password_of("ann"), b"permission denied")):
            done = config.run("follow", tmp_path / "file", "--user", f"ann:{password}")
            assert (done.returncode, text in done.stderr) == (1, True), done.stderr
        callers.root.add_user("bob", b"/secret/")
        login = ["--user", "bob:" + access.password_of("bob")]
        assert config.push(b"one", *login).returncode == 0
        follower = config.start(config.argv("follow", tmp_path / "file", *login))
        eventually(lambda: config.file("file") == b"one", TIMEOUT_S)
        callers.root.revoke("bob")
        eventually(lambda: "permission denied" in follower.line(TIMEOUT_S), TIMEOUT_S)
        callers.root.call("UserGrantRole", user="bob", role="bob")
        assert config.push(b"two", *login).returncode == 0
        eventually(lambda: config.file("file") == b"two", TIMEOUT_S)


def test_hanging_check_rejects_only_its_version(config):
    config.follow("file", "--check", "if grep -q hang; then sleep 600; fi", "--limit", "2s")
    assert b"no end within 2s" in config.push(b"hang").stderr
    assert config.push(b"fine").returncode == 0


def test_canary_goes_first_and_returns_if_its_reload_fails(config):
    log = config.directory / "log"
    for name in "abc":
        config.follow(name, "--reload", f'cat "$WITAN_CONFIG_FILE" >> {log}; ! grep -q bad "$WITAN_CONFIG_FILE"')
    assert config.push(b"old ").returncode == 0
    done = config.push(b"bad ", "--canary", 10)
    assert (done.returncode, b"has failed with version 2: reload" in done.stderr) == (1, True)
    eventually(lambda: log.read_text().split() == ["old"] * 3 + ["bad", "old"], TIMEOUT_S)
    done = config.push(b"new", "--canary", 34, "--canary-time", "100ms")
    assert (done.returncode, done.stdout.count(b"accepted (canary)")) == (0, 2)
    assert [config.file(name) for name in "abc"] == [b"new"] * 3


@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGKILL])
def test_push_whose_process_ends_is_abandoned(config, ending):
    config.name += ending.name
    config.follow("file")
    assert config.push(b"old").returncode == 0
    push = config.begin_push(b"new", "--canary", 100, "--canary-time", "1h", "--ttl", "3s")
    config.canary(["file"])
    assert config.status()["canary"]
    assert b"another push" in config.push(b"other", "--wait", "500ms").stderr
    push.process.send_signal(ending)
    assert push.wait() == (130 if ending == signal.SIGINT else -ending)
    eventually(lambda: config.file("file") == b"old", TIMEOUT_S)
    assert config.push(b"next").returncode == 0


def test_canary_that_is_stopped_restores_its_file_and_fails_the_push(config):
    followers = {name: config.follow(name) for name in "ab"}
    assert config.push(b"old").returncode == 0
    push = config.begin_push(b"new", "--canary", 50, "--canary-time", "1h")
    assert followers[config.canary("ab")].interrupt() == 0
    assert config.file("a") == config.file("b") == b"old"
    assert push.wait() == 1


def test_silent_follower_blocks_pushes_only_while_its_lease_lasts(config):
    paused = config.follow("file", "--ttl", "6s")
    harness.pause(paused.process)
    done = config.push(b"one", "--wait", "300ms")
    assert (done.returncode, b"no answer" in done.stdout, b"from file" in done.stderr) == (1, True, True)
    done = config.push(b"two")
    assert (done.returncode, b"0 of 1 followers have accepted" in done.stderr) == (0, True)
    paused.process.send_signal(signal.SIGCONT)
    eventually(lambda: config.file("file") == b"two" and "file" in config.followers(), TIMEOUT_S)


def test_pushes_at_once_all_succeed_in_turn(config):
    config.follow("file")
    pushes = [config.begin_push(b"%d" % number) for number in range(5)]
    assert [push.wait(TIMEOUT_S) for push in pushes] == [0] * 5
    assert {config.run("get", version).stdout for version in range(1, 6)} == {b"%d" % number for number in range(5)}
    assert config.file("file") == config.run("get", 5).stdout


def test_foreign_keys_are_shown_and_harm_nothing(config):
    config.follow("file")
    for key in ("state/offer", "state/reports/x", "state/other", "versions/x", "readme"):
        config.host.etcdctl("put", f"{config.name}/{key}", "junk")
    assert (config.run("status").returncode, len(config.status()["unreadable"])) == (3, 3)
    assert config.push(b"one").returncode == 0
    config.host.etcdctl("put", f"{config.name}/state/history", "junk")
    assert b"delete the key to begin a new history" in config.push(b"two").stderr
    assert config.file("file") == b"one"
    config.host.etcdctl("del", "--prefix", f"{config.name}/")
    assert config.push(b"three").returncode == 0
    eventually(lambda: config.file("file") == b"three", TIMEOUT_S)


@pytest.mark.long
@pytest.mark.parametrize("kind", ["witan", *harness.in_variants_run("etcd")])
def test_full_quota_fails_the_push_and_followers_still_start(make_cluster, make_config, kind):
    config = make_config(make_cluster(1, kind=kind, quota_bytes=8 << 20), "/full")
    pushes = (config.push(bytes([number]) * 2**20) for number in range(50))
    failed = next(done for done in pushes if done.returncode != 0)
    assert b"space exceeded" in failed.stderr
    if kind == "etcd":  # its alarm stays, and also refuses the lease of the next push
        assert b"space exceeded" in config.push(b"x").stderr
    config.start(config.argv("follow", config.directory / "file"))
    active = config.run("get").stdout
    assert len(active) == 2**20
    eventually(lambda: config.file("file") == active, TIMEOUT_S)


@pytest.mark.long
def test_follower_returns_to_the_version_of_a_backup(make_cluster, make_config, tmp_path):
    cluster = make_cluster(1, kind="witan")
    config, server = make_config(cluster, "/restored"), cluster[0]
    assert config.push(b"saved").returncode == 0
    assert harness.etcdctl(server.endpoint, "snapshot", "save", str(tmp_path / "backup")).code == 0
    config.follow("file", "--ttl", "3s")
    assert config.push(b"lost").returncode == 0
    server.kill()
    shutil.rmtree(server.data_dir)
    library_package.run(harness.require_witan(), "restore", tmp_path / "backup", "--data-dir", server.data_dir,
                        "--name", server.name, "--initial-cluster", server.initial_cluster,
                        "--initial-cluster-token", server.options.token, "--hold-writes", "1s")
    cluster.start()
    eventually(lambda: config.file("file") == b"saved" and "file" in config.followers(), TIMEOUT_S)
    assert config.push(b"another second version").returncode == 0
    assert config.file("file") == b"another second version"


@pytest.fixture(scope="module")
def example(tmp_path_factory):
    directory = tmp_path_factory.mktemp("pushed-limits")
    library_package.install(directory / "prefix")
    source = harness.REPOSITORY / "examples" / "pushed_limits.cc"
    library_package.compile_program(directory / "prefix", source, directory / "pushed_limits")
    return directory / "pushed_limits"


@pytest.mark.long
@pytest.mark.parametrize("kind", ["witan", *harness.in_variants_run("etcd")])
def test_example_rejects_a_mistake_and_starts_without_servers(example, make_cluster, make_config, tmp_path, kind):
    cluster = make_cluster(1, kind=kind)
    config = make_config(cluster, "/config/limits")
    argv = [example, cluster.endpoints, tmp_path / "cache"]
    first = config.start(argv)
    assert first.line() == "version 0: 10 jobs per second"
    eventually(config.followers, TIMEOUT_S)
    assert b"expected jobs-per-second and a number" in config.push(b"jobs-per-second many").stderr
    assert config.push(b"jobs-per-second 20\n").returncode == 0
    assert first.line() == "version 2: 20 jobs per second"
    assert first.interrupt() == 0
    assert not config.followers()
    cluster[0].kill()
    done = config.push(b"jobs-per-second 25", "--timeout", "300ms")
    assert (done.returncode, b"Is a server" in done.stderr) == (1, True)
    second = config.start(argv)
    assert second.line() == "version 2: 20 jobs per second"
    cluster.start()
    assert config.push(b"jobs-per-second 30").returncode == 0
    assert second.line(TIMEOUT_S) == "version 3: 30 jobs per second"
