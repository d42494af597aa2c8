"""The users, tokens, mesh, queries and recipes' keys that the releases have stored open whole, and still work.

Each thing exists twice: the part "snap" is in a snapshot, and the part "log" only in the log. The recorded dump has
what commands and routes showed, so formats may migrate. Passwords and tokens are made up.
"""

import json

import pytest

import harness
import zk_client as zk
from earlier import released_state as state
from earlier import releases
from earlier.released_installation import PARTS, Installation
from scenes import access
from waiting import eventually


def check_rights(installation, part):
    user, key = f"{part}:fixture", f"/{part}/own/key"
    assert installation.output(f"get {key}", user=user) == "mine"
    assert installation.is_refused(f"get {key}", None)
    assert installation.is_refused(f"get {key}", f"{part}:earlier")
    assert installation.is_refused("put /revoked x", user)
    with zk.connect(installation.member.zookeeper_listen) as connection:
        assert connection.error(zk.get_data(key)) == zk.NO_AUTH
        connection.value(zk.auth("digest", user.encode()))
        assert connection.value(zk.get_data(key))[0] == b"mine"
    for name, owner, status in (("open", part, 200), ("closed", part, 403), ("open", None, 403)):
        assert installation.consul(f"kv/{part}/{name}", owner, "PUT").status == status


def check_mesh(installation, part):
    for source, allowed in (("web", True), ("other", False)):
        verdict = installation.consul(f"connect/intentions/check?source={source}&destination={part}").json
        assert verdict["Allowed"] == allowed
    assert installation.consul(f"query/{part}/execute").json["Nodes"][0]["Service"]["Port"] == 5432
    leaf = installation.consul(f"agent/connect/ca/leaf/{part}", part).json["CertPEM"]
    root = installation.member.directory / "root.pem"
    assert access.run("openssl", "verify", "-no_check_time", "-CAfile", root, stdin=leaf).returncode == 0


def check_tasks(installation, part):
    installation.start(f"task work /{part}/tasks --tag late", "cat")
    installation.start(f"task work /{part}/timed", "cat")
    assert installation.output(f"task wait /{part}/tasks after").strip() == "after data"
    states = {task["id"]: task["state"] for task in installation.rows(f"task list /{part}/tasks")}
    assert states == {"done": "done", "failed": "failed", "waiting": "done", "after": "done", "cancelled": "cancelled"}
    eventually(lambda: any("often" in task["id"] for task in installation.rows(f"task list /{part}/timed")))


def check_configuration(installation, part):
    installation.output(f"config rollback /{part}/config 1")
    assert installation.output(f"config get /{part}/config") == "größe = 1\n"


def check_placement(installation, part, last_token):
    def preferred_primary():
        (status,) = installation.rows(f"placement show /{part}/placement")
        if not status["settled"] or sum(each["replicas"] for each in status["participants"]) != 8:
            return []
        replicas = status["partitions"][0]["replicas"]
        return [each for each in replicas if (each["participant"], each["state"]) == ("b", "primary")]

    for name in "ab":
        installation.start(f"placement join /{part}/placement --id {name} --zone {name}", "true")
    (primary,) = eventually(preferred_primary)
    assert primary["fencing_token"] > last_token


@pytest.mark.parametrize("kind", [*harness.in_long_run("killed"), "backup"])
@pytest.mark.parametrize("release", [*harness.in_long_run("d5b3b0e"), *releases.in_upgrade_run("edab25c"), "2863532"])
def test_released_features_open_whole(tmp_path, release, kind):
    recorded = json.loads((releases.FILES / f"{release}-features.json").read_text())
    with releases.members(1, tmp_path, *state.FLAGS) as (member,), Installation(member) as installation:
        releases.unpack(f"{release}-features-{kind}", member.directory)
        if kind == "backup":
            restore = ("restore", member.directory / "backup.db", "--end-sessions=false", "--data-dir", member.data_dir)
            assert access.run(harness.require_witan(), *restore).returncode == 0
        installation.check_opens_with(recorded["dump"])
        for part in PARTS:
            for check in (check_rights, check_mesh, check_tasks, check_configuration):
                check(installation, part)
            check_placement(installation, part, recorded["fencing"][part])
