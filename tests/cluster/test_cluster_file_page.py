"""Follows cluster-file.md and operations.md, and checks that an application keeps its key after each procedure.

test_machines.py has the faults and the rare cases of these procedures.
"""

import re
import shutil

import pytest

from clusters import machines
from clusters.recommended import User
from pages.page_commands import Page
from pages.page_machines import add_members, serve

PAGE, OPERATIONS = Page("operate/cluster-file.md"), Page("operate/operations.md")
QUICK = " --hold-writes 100ms"


class Installation:
    """The cluster of the page's first two commands, and an application that has written a key."""

    def __init__(self, network):
        self.network, self.members = network, add_members(network, "n1", "n2", "n3")
        self.operator, self.app = network.add("ops", "app", kind=User)
        self.operator.run(PAGE.command("witan init"))
        self.serve(PAGE.command("witan serve"))
        self.operator.run("witan grant app --write /app/ --file ../app/app.context")
        self.app.retry("witan put /app/kept yes --context app.context")

    def distribute(self, file):
        for member in self.members:
            shutil.copy(self.operator.folder / file, member.folder)

    def serve(self, command):
        self.distribute("cluster.secret")
        serve(self.members, command)
        self.id = self.network.settles(self.members, self.operator)["cluster_id"]

    def kept(self):
        return self.app.retry("witan get /app/kept --context app.context")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with machines.network_in(tmp_path_factory.mktemp("page")) as network:
        yield Installation(network)


@pytest.mark.long
def test_trial_cluster_has_access_control_and_listens_only_on_loopback(machine_network):
    (laptop,) = machine_network.add("laptop")
    laptop.run(PAGE.command("init trial.secret"))
    serve([laptop], PAGE.command("--cluster trial.secret"))
    laptop.run(PAGE.command("context use"))
    laptop.run("witan grant app --write /app/ && witan put /app/a b --context app.context")
    assert "permission denied" in laptop.run("witan put /other b --context app.context", 1)
    assert {line.split()[4].rpartition(":")[0] for line in laptop.run("ss -Hlntu").splitlines()} == {"127.0.0.1"}


@pytest.mark.long
def test_survivor_becomes_a_new_cluster(cluster):
    old, (*lost, survivor) = cluster.id, cluster.members
    cluster.app.retry(f"witan get /app/kept --context app.context --endpoints {survivor.address}:2379")
    for member in lost:
        member.wipe()
    survivor.stop()
    assert old in survivor.run(OPERATIONS.command("witan recover"))
    cluster.serve(re.sub("[0-9a-f]{16}", old, OPERATIONS.command("--recover")) + QUICK)
    assert cluster.kept() == "yes" and cluster.id != old


@pytest.mark.long
@pytest.mark.soak
def test_member_restarts_gets_a_new_disk_and_is_replaced_by_a_spare(machine_network):
    cluster, quick = Installation(machine_network), " --replace-after 2s"
    first, member, third = cluster.members
    cluster.operator.run(OPERATIONS.command("can-stop").partition("&&")[0])
    member.wipe()
    cluster.operator.run("witan member can-stop n1", 3)
    serve([member], OPERATIONS.command("--cluster cluster.secret$") + quick)
    machine_network.settles(cluster.members, cluster.operator)

    (spare,) = add_members(machine_network, "s1")
    cluster.members = [first, third, spare]
    machine_network.publish([*cluster.members, member])
    cluster.distribute("cluster.secret")
    serve([spare], OPERATIONS.command("--spare --zone") + quick)
    assert "spare" in cluster.operator.retry("witan status")
    member.kill()
    machine_network.settles(cluster.members, cluster.operator)
    assert cluster.kept() == "yes"


@pytest.mark.long
def test_backup_is_restored(cluster):
    cluster.operator.run(OPERATIONS.command("witan backup"))
    assert "the file is whole" in cluster.operator.run(OPERATIONS.command("restore .* --dry-run"))
    cluster.app.retry("witan put /app/kept later --context app.context")
    cluster.distribute("backup.db")
    for member in cluster.members:
        member.wipe()
    cluster.serve(OPERATIONS.command("--restore-from") + QUICK)
    assert cluster.kept() == "yes"


@pytest.mark.long
def test_context_and_certificate_work_after_a_rotation(cluster):
    trust = PAGE.command("trust .* CONTEXT$").replace("CONTEXT", "../app/app.context")
    issue = PAGE.command("--certificate").replace("NAME", "app")
    for step, afterwards in (("add", trust), ("switch", issue), ("drop", trust)):
        cluster.operator.run(PAGE.command(f"rotate cluster.secret {step}"))
        cluster.serve(PAGE.command("witan serve"))
        cluster.operator.run(afterwards)
        assert cluster.kept() == "yes"
    shutil.copy(cluster.operator.folder / "app.pem", cluster.app.folder)
    assert cluster.app.run("witan get /app/kept --context app.context --cert app.pem --key app.pem") == "yes"


@pytest.mark.long
def test_server_keeps_its_data_when_it_adopts_a_file(machine_network):
    operator, member = machine_network.add("ops", "n1")
    machine_network.publish([member], "n1.example.net")
    operator.run("witan key cluster.key && cp -p cluster.key ../n1/")
    command = f"witan serve --name n1 --etcd-listen {member.address}:2379 --peer-listen {member.address}:2380"
    command += " --insecure-clients"
    serve([member], f"{command} --cluster-key-file cluster.key")
    operator.run("witan put kept yes --endpoints n1.example.net:2379")
    operator.run(PAGE.command("--adopt") + " && cp -p cluster.secret ../n1/")
    serve([member], f"{command} --cluster cluster.secret")
    assert operator.retry("witan get kept --endpoints n1.example.net:2379") == "yes"
