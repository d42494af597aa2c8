"""The commands with --keep-trying outlast each setback of docs/learn/resuming.md, with the least rights."""

import json
import shutil

import pytest

from waiting import eventually

RIGHTS = ("--write", "/app/", "--write", "/witan/mirrors/", "--follow", "/config/app", "--register", "web",
          "--discover", "web")
COMMANDS = {
    "watch": "watch /app/from/key --from 1 {}",
    "lock": "lock /app/lock --ttl 3s {}",
    "observe": "elect /app/leader --observe {}",
    "group": "group join /app/group --id one --ttl 3s {} -- cat",
    "register": "register web --port 80 --no-wait --drain 0s --ttl 3s {} -- sleep 1000",
    "services": "services web --follow web.json {}",
    "config": "config follow /config/app app.conf --ttl 3s {}",
    "mirror": "mirror /app/from/ --to-prefix /app/to/ --to-context app.context --ttl 3s {}",
}


class Commands:
    """Runs all COMMANDS on the machine `app`."""

    def __init__(self, app):
        self.app, self.operator, self.processes = app, app.cluster.operator, {}
        self.start(*COMMANDS)

    def start(self, *names):
        for name in names:
            self.processes[name] = self.app.spawn("witan " + COMMANDS[name].format("--keep-trying"), name)

    def shows(self, file, text):
        def has_text():
            for name, process in self.processes.items():
                assert process.poll() is None, (self.app.folder / name).read_text()
            return text in (self.app.folder / file).read_text()

        eventually(has_text, 60, f"{file} lacks '{text}'", ignoring=FileNotFoundError)

    def all_show(self, text):
        for name in self.processes:
            self.shows(name, text)

    def work(self, word):
        """Passes `word` through each command."""
        operator = self.operator
        operator.retry(f"witan put /app/from/key {word}")
        operator.retry(f"echo {word} | witan config push --create /config/app -")
        helpers = [operator.spawn(f"witan elect /app/leader --value {word}", "leader"),
                   operator.spawn(f"witan register web --port 81 --id {word} --no-wait --drain 0s -- sleep 99", "web")]
        for file in ("watch", "app.conf", "observe", "web.json"):
            self.shows(file, word)
        self.shows("web.json", "web-80")
        self.app.retry("witan group call /app/group say hello")
        # A broadcast from before the member has resumed falls into its gap.
        self.app.retry(f"witan group broadcast /app/group {word} '' && grep 'broadcast {word}' group")
        operator.retry(f"witan get /app/to/key | grep {word}")
        for helper in helpers:
            helper.terminate()
            helper.wait(30)


def test_commands_wait_for_a_right_only_with_the_flag(recommended):
    app, operator = recommended.grant("app", *RIGHTS), recommended.operator
    operator.witan("auth", "user", "revoke", "app", "app")
    commands = Commands(app)
    for line in COMMANDS.values():
        assert "permission denied" in app.run("witan " + line.format(""), 1)
    commands.all_show("permission denied")
    commands.processes["lock"].terminate()
    assert commands.processes["lock"].wait(10) == 143
    commands.start("lock")
    operator.witan("auth", "user", "grant", "app", "app")
    commands.work("granted")
    commands.shows("lock", "/app/lock/")
    assert "does not go with --once" in app.run("witan " + COMMANDS["mirror"].format("--keep-trying --once"), 2)


@pytest.mark.long
@pytest.mark.soak
def test_commands_outlast_each_setback(make_recommended):
    def leases():
        return [json.loads(line) for line in operator.witan("list", "leases", "--json").splitlines()]

    cluster = make_recommended()
    operator, (member,) = cluster.operator, cluster.members
    operator.witan("backup", "before-the-grant.db")
    app = cluster.grant("app", *RIGHTS)
    operator.spawn("witan lock /app/lock --ttl 10m", "holder")
    operator.retry("grep /app/lock/ holder")
    member.stop()
    commands = Commands(app)
    commands.shows("lock", "requests keep failing")
    cluster.start()
    commands.work("started")

    operator.witan("auth", "user", "revoke", "app", "app")
    commands.all_show("permission denied")
    operator.witan("put", "/app/from/key", "meanwhile")
    operator.witan("auth", "user", "grant", "app", "app")
    commands.work("returned")
    commands.shows("watch", "meanwhile")

    # All leases of the application end, and its commands return to a full prefix.
    operator.witan("grant", "app", "--renew")
    eventually(lambda: len(leases()) == 1, 60)
    operator.witan("put", "/app/from/new", "")
    operator.witan("quota", "set", "/app/", "--keys", "1")
    shutil.copy(operator.folder / "app.context", app.context)
    operator.retry("witan services web")
    commands.shows("mirror", "space exceeded")
    assert operator.witan("group", "members", "/app/group") == ""
    operator.witan("quota", "remove", "/app/")
    commands.work("renewed")

    member.wipe()
    shutil.copy(operator.folder / "before-the-grant.db", member.folder)
    cluster.start("--restore-from before-the-grant.db --hold-writes 3s")
    (operator.folder / "app.context").unlink()
    operator.witan("grant", "app", *RIGHTS)
    shutil.copy(operator.folder / "app.context", app.context)
    assert commands.processes["watch"].wait(60) == 1
    operator.retry("witan put /app/from/key first")
    revision = json.loads(operator.witan("get", "/app/from/key", "--json"))["mod_revision"]
    commands.processes["watch"] = app.spawn(f"witan watch /app/from/key --from {revision}", "watch")
    commands.work("restored")
    commands.shows("lock", "\n/app/lock/")
