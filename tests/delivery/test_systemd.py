"""The three units of the Debian package, with their restrictions, under the systemd of a guest."""

import contextlib
import json
import re
import shutil

import pytest

import release_files
from clusters.guest import ADDRESS, SHELL_SERVER, Guest
from library_package import run
from waiting import eventually

pytestmark = [pytest.mark.accept, pytest.mark.packaged]

UNITS = "witan witan-agent witan-archive"
SET_UP = f"""
dpkg -i /witan.deb
cd /etc/witan
witan init cluster.secret --seeds {ADDRESS} --members 1 --name own
chown witan: cluster.secret
echo 'cluster = "/etc/witan/cluster.secret"' >> witan.toml
systemctl enable --now witan

witan grant worker --agent --register web --timeout 60s
witan grant archiver --backup --timeout 60s
chown witan: *.context
printf '%s\\n' 'context = "/etc/witan/worker.context"' 'name = "worker"' 'consul-listen = "127.0.0.1:8501"' \\
  'dns-listen = "127.0.0.1:8601"' >> agent.toml
echo 'ARCHIVE_FLAGS=--context /etc/witan/archiver.context' > archive.env
systemctl enable --now witan-agent witan-archive
"""
# The agent's scripts run as the same user as the member.
CHECK = "! cat /etc/witan/cluster.secret && ! ls /var/lib/witan && ! touch /etc/witan/worker.context && touch checked"
SERVICE = {"service": {"name": "web", "port": 80, "check": {"args": ["sh", "-c", CHECK], "interval": "2s"}}}


@pytest.fixture(scope="module")
def guest(tmp_path_factory):
    package = release_files.find("witan_*.deb")
    needed = re.findall(r"(?:^|, )([\w.+-]+)", run("dpkg-deb", "--field", package, "Depends"))
    system = release_files.debian_system("systemd", "bookworm", "systemd-sysv", "dbus", *needed)
    with contextlib.ExitStack() as stack:
        made = Guest(tmp_path_factory.mktemp("guest"), stack, system)
        shutil.copy(package, made.root / "witan.deb")
        made.write("etc/systemd/system/shell.service",
                   f"[Service]\nUser=root\nExecStart={SHELL_SERVER}\n[Install]\nWantedBy=multi-user.target\n")
        run("chroot", made.root, "systemctl", "enable", "shell")
        made.boot()
        made.run(f"trap 'journalctl -n 30 -u witan*' EXIT; {SET_UP}")
        yield made
        print(made.run("journalctl -n 60 -u 'witan*'"))


def retry(guest, script):
    return eventually(lambda: [guest.run(script)], 180, ignoring=AssertionError, pause_s=2)[0]


def shown(guest, field):
    return guest.run(f"systemctl show --value --property={field} {UNITS}").split()


def test_reloaded_agent_runs_a_script_that_cannot_read_the_members_secrets(guest):
    before = shown(guest, "MainPID")
    guest.run(f"echo '{json.dumps(SERVICE)}' > /etc/witan/agent.d/web.json; systemctl reload witan witan-agent")
    retry(guest, "test -e /var/lib/witan-agent/checked")
    assert ADDRESS in retry(guest, "/opt/busybox nslookup -type=a web.service.consul 127.0.0.1:8601")
    assert shown(guest, "MainPID") == before and "0" not in before


def test_units_return_after_a_kill_and_after_a_loss_of_power(guest):
    guest.run(f"sync; systemctl kill --signal=KILL {UNITS}")
    eventually(lambda: "0" not in shown(guest, "NRestarts"), 180, pause_s=2)
    retry(guest, "witan put /last acknowledged")
    guest.boot()
    assert retry(guest, "witan get /last") == "acknowledged"
    eventually(lambda: shown(guest, "ActiveState") == ["active"] * 3, 180, pause_s=2)


def test_archive_restores_a_lost_directory(guest):
    revision = json.loads(retry(guest, "witan put /key archived --json"))["revision"]
    retry(guest, f"witan restore /var/lib/witan-archive --to {revision} --dry-run")
    guest.run(f"systemctl stop witan-archive; systemctl stop {UNITS}")
    assert shown(guest, "Result") == ["success"] * 3
    guest.run("rm -r /var/lib/witan/*; printf '%s\\n' 'restore-from = \"/var/lib/witan-archive\"'"
              f" 'hold-writes = \"1s\"' >> /etc/witan/witan.toml; systemctl start {UNITS}")
    assert retry(guest, "witan get /key") == "archived"


def test_wrong_setting_is_not_retried(guest):
    guest.run("echo 'misspelt = 1' >> /etc/witan/witan.toml; ! systemctl restart witan")
    assert shown(guest, "ActiveState")[0] == "failed"
    retry(guest, "journalctl -u witan | grep misspelt")
    guest.run("sed -i /misspelt/d /etc/witan/witan.toml; systemctl start witan")


def test_upgrade_restarts_only_the_archiver_and_removal_stops_all(guest):
    before = shown(guest, "MainPID")
    guest.run("dpkg -i /witan.deb")
    assert [old == new for old, new in zip(before, shown(guest, "MainPID"), strict=True)] == [True, True, False]
    guest.run("dpkg --remove witan; ! /opt/busybox pidof witan")
    guest.run(f"dpkg -i /witan.deb; systemctl start {UNITS}")
