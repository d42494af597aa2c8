"""Installs, upgrades and removes the Debian packages on a throwaway copy of this machine."""

import re
import shutil

import pytest

import harness
import library_package
from clusters import private_machine
from clusters.private_machine import UNIT

pytestmark = pytest.mark.long

CONFIG = "/etc/witan/witan.toml"
AGENT_UNIT = "/usr/lib/systemd/system/witan-agent.service"
ARCHIVE_UNIT = "/usr/lib/systemd/system/witan-archive.service"


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """A folder with the packages in the versions 1 and 2."""
    folder = tmp_path_factory.mktemp("packages")
    for version in (1, 2):
        library_package.run("cpack", "-R", version, "-B", folder, cwd=library_package.build_directory(), umask=0o022)
    return folder


@pytest.fixture
def shell(packages, tmp_path):
    """Runs a script on a copy of this machine that has the package witan in version 1, and no earlier data."""
    with private_machine.running(tmp_path, packages) as shell:
        shell("dpkg -i /mnt/witan_1_*.deb")
        yield shell


def test_data_outlives_upgrade_removal_and_purge(shell):
    assert shell("ls -A /var/lib/witan") == "", "the installation does not start a cluster"
    assert shell("stat -c '%U %G %a' /var/lib/witan") == "witan witan 700"
    assert shell(f"stat -c '%G %a' {CONFIG}") == "witan 640"
    shell(f"""echo 'dns-token = "secret"' >> {CONFIG}""")
    shell(f"echo '# edited' >> {CONFIG}; systemctl start witan; witan put /key kept")
    pid = shell("cat /run/witan.pid")
    shell(f"chgrp root {CONFIG}; chmod 644 {CONFIG}")  # as earlier packages have installed it

    assert "systemctl restart witan" in shell("dpkg -i /mnt/witan_2_*.deb")
    assert shell(f"stat -c %U /proc/{pid}") == "witan", "the upgrade leaves the restart to the operator"
    assert shell("systemctl restart witan; witan get /key") == "kept"

    shell("dpkg --remove witan; test ! -e /usr/bin/witan")
    assert shell("ss -Hltn") == "", "the removal stops the server"
    assert shell(f"tail -1 {CONFIG}") == "# edited"

    shell("dpkg --purge witan; test ! -e /etc/witan; dpkg -i /mnt/witan_2_*.deb")
    assert shell("systemctl start witan; witan get /key") == "kept"


# Up to 0.4.0, all three files were conffiles. Each release had other comments in its settings.
EARLIER_PACKAGE = r"""
mkdir -p /tmp/old/DEBIAN /tmp/old/etc; cd /tmp/old; cp -r /etc/witan etc
sed -i '1i # an earlier comment' etc/witan/*.toml
find /etc/witan -type f > DEBIAN/conffiles
printf 'Package: witan\nVersion: 0.4\nArchitecture: all\nMaintainer: none\nDescription: settings\n' > DEBIAN/control
dpkg-deb --build . /tmp/old.deb; dpkg --purge witan; dpkg -i /tmp/old.deb
"""


def test_upgrade_and_rollback_keep_edited_settings_without_a_question(shell):
    conffiles = shell("dpkg-query --showformat='${Conffiles}' --show witan").split()
    # dpkg would ask about an edited copy if this file changed.
    assert conffiles == ["/etc/witan/agent.d/example.hcl", "dd43b05125e94b3fb40ed12bb529dcd2"]
    shell(EARLIER_PACKAGE)
    page = (harness.REPOSITORY / "docs/operate/upgrade.md").read_text()
    pin = re.search(r"^\$ (.*max-feature-level = .*)", page, re.MULTILINE)[1]
    settings = shell(f"{pin}; {pin}; echo '# edited' >> /etc/witan/agent.toml; cat /etc/witan/*.toml")
    assert settings.count("max-feature-level") == 1
    for package in ("/mnt/witan_2_*.deb", "/tmp/old.deb"):
        shell(f"dpkg --refuse-confold --refuse-confdef -i {package}")
        assert shell("cat /etc/witan/*.toml") == settings


def test_commented_settings_and_commands_work(shell):
    (make_key,) = re.findall(r"^#   (witan .*)", shell(f"cat {CONFIG}"), re.MULTILINE)
    shell(rf"{make_key}; sed -i 's/^#\([a-z]\)/\1/' {CONFIG}; systemctl start witan; witan put /key value")
    assert shell("witan get /key") == "value"


def test_unit_is_valid_and_hardened(shell):
    if shutil.which("systemd-analyze") is None:
        pytest.skip("there is no systemd-analyze")
    assert "\nType=notify\n" in shell(f"cat {UNIT}")
    assert shell(f"systemd-analyze verify --recursive-errors=no {UNIT} 2>&1") == ""
    shell(f"systemd-analyze security --offline=true --threshold=20 {UNIT}")


@pytest.mark.parametrize("unit", [AGENT_UNIT, ARCHIVE_UNIT])
def test_other_units_are_valid(shell, unit):
    if shutil.which("systemd-analyze") is None:
        pytest.skip("there is no systemd-analyze")
    assert shell(f"systemd-analyze verify --recursive-errors=no {unit} 2>&1") == ""


def test_command_of_the_archive_unit_archives_the_packaged_server(shell):
    unit = dict(re.findall(r"^(\w+)=(.*)", shell(f"cat {ARCHIVE_UNIT}"), re.MULTILINE))
    user, archive = unit["User"], f"/var/lib/{unit['StateDirectory']}"
    shell("systemctl start witan; witan put /key archived")
    shell(f"install -d -o {user} -m {unit['StateDirectoryMode']} {archive}")
    shell(f"cd {unit['WorkingDirectory']}; ARCHIVE_FLAGS=--once; runuser -u {user} -- {unit['ExecStart']}")

    shell("systemctl stop witan; rm -r /var/lib/witan/*")
    shell(f"runuser -u {user} -- witan restore {archive} --hold-writes 1ms --config {CONFIG}")
    assert shell("systemctl start witan; witan get /key") == "archived"


def test_program_builds_with_the_headers_and_runs_without_them(shell):
    shell("dpkg -i /mnt/libwitan*_1_*.deb; cat > /tmp/test.cc", library_package.TEST_PROGRAM)
    shell(f"{shutil.which("g++")} -std=c++23 /tmp/test.cc -o /tmp/test $(pkg-config --cflags --libs witan)")
    shell("dpkg --remove libwitan-dev; dpkg -i /mnt/libwitan0*_2_*.deb")
    assert shell("/tmp/test") == "42"
