"""Runs the commands of pages of the manual, and compares the output with the pages."""

import contextlib
import re

import pytest

from clusters.machines import READY, SEED
from clusters.recommended import User
from pages.page_commands import Page
from pages.page_machines import Terminals, add_members
from pages.page_terminal import Terminal, read_page


def steps_of(page):
    """The pages have three members and wait a minute after a restore. One member and no wait show the same."""
    text = Page(page).text.replace("in n1 n2 n3", "in n1")
    return read_page(text.replace("--restore-from", "--hold-writes 100ms --restore-from"))[1]


@pytest.mark.parametrize("page, commands", [("operate/by-hand.md", 40), ("learn/tutorial.md", 20)])
def test_commands_of_a_cluster_on_one_machine(tmp_path, page, commands):
    files, steps = read_page(re.sub(r"(?ms)^```sh$.*?^```$", "", Page(page).text))  # they are no part of the story
    assert list(files) == ["n1.toml"] and len(steps) > commands
    with contextlib.closing(Terminal(tmp_path)) as terminal:
        for name, contents in files.items():
            (tmp_path / name).write_text(terminal.real(contents))
        for step in steps:
            step.command = re.sub(r"^witan (restore .* --config|recover .* --yes).*", r"\g<0> --hold-writes 100ms",
                                  step.command)
            terminal.run(step)


@pytest.mark.parametrize(
    "page, hosts",
    [("learn/registry.md", "web1"), ("operate/agent.md", "a1"), ("operate/recovery.md", "app1 backup1")],
)
def test_commands_of_the_page(make_recommended, page, hosts):
    cluster, steps = make_recommended(), steps_of(page)
    assert len(steps) > 12
    terminals = Terminals(cluster.operator, cluster.members)
    for number, host in enumerate(hosts.split(), start=50):  # agent.md shows the address
        terminals.add(host).move(number)
    terminals.run(steps)


def test_production_page_leads_to_a_closed_cluster_and_a_drill(machine_network):
    (operator,), members = machine_network.add("ops", kind=User), add_members(machine_network, "n1", "n2", "n3")
    terminals = Terminals(operator, members)
    shop = terminals.add("shop1")
    scratch, steps = terminals.add("backup1"), read_page(Page("operate/production.md").text)[1]
    terminals.run(steps)
    scratch.run(next(step.command for step in steps if "init drill" in step.command))  # the next drill
    shop.context = shop.folder / "shop.context"
    assert shop.kazoo().get("/shop/greeting")[0] == b"hello"
    assert operator.run("witan consul kv get shop/colour") == "blue\n"
    assert "permission denied" in shop.run("witan put /other x --context shop.context", 1)
    assert "user name is empty" in shop.run(f"witan get /shop/a --endpoints {SEED}:2379 --cacert shop.context", 1)
    assert "ok" in operator.run(f"curl -sf {members[0].address}:2381/readyz")
    members[0].logs("connected to member n2 at")


def test_member_prepares_an_upgrade_with_a_context_of_its_own(recommended):
    (member,), page = recommended.members, Page("operate/upgrade.md")
    assert member.execute("witan", "status", code=None).returncode != 0
    member.run(page.command("witan cluster context").replace("/etc/witan/", ""))
    steps = read_page(page.text.partition("## Go back")[0].replace("/var/backups/", ""))[1]
    outputs = [member.run(step.command) for step in steps if step.command.startswith(("witan", "until"))]
    assert outputs[-1].splitlines()[-1] == "healthy" and list(member.folder.glob("*.db"))


def test_added_context_is_the_default_until_a_flag_names_another(recommended):
    """The two contexts differ in their users, so a denial shows which context a command has used."""
    page, operator = Page("operate/contexts.md"), recommended.operator
    operator.witan("put", "/app/colour", "blue")
    password = recommended.grant("ops", "--read", "/staging/", host="desk").field("password")
    laptop = recommended.grant("reader", "--read", "/app/")
    laptop.witan("context", "add", "production", laptop.variables.pop("WITAN_CONTEXT"))
    (laptop.folder / "ca.pem").write_text(operator.witan("cluster", "trust", "cluster.secret"))
    laptop.execute(*page.command("context add").replace("10.0.0.1", SEED).split(), stdin=password + "\n")
    laptop.run(page.command("context use"))
    assert "* staging" in " ".join(laptop.run(page.command("context list")).split())
    assert "permission denied" in laptop.run("witan get /app/colour", 1)
    assert laptop.run(page.command("--context production")) == "blue"
    laptop.run(page.command("use --none"))
    assert "*" not in laptop.run(page.command("context list"))


def test_grants_of_the_page_serve_an_application_and_its_agent(recommended):
    page, operator = Page("operate/contexts.md"), recommended.operator
    for part in ("grant shop", "grant worker1", "grant shop --certificate"):
        operator.run(page.command(part))
    shop, worker = (recommended.application(name, name) for name in ("shop", "worker1"))
    worker.start(page.command("witan agent"))
    worker.logs(READY)
    shop.retry("witan consul catalog nodes | grep worker1")
    put = page.command("--env") + "; etcdctl put /shop/a b"
    assert shop.run(put) == "OK\n"
    assert str(shop.context) in shop.run(page.command("--java"))
    operator.run(page.command("--renew"))
    renewed = recommended.application("shop", "renewed")
    put_offline = put.replace(" --members", "")  # with that flag, witan's own login would fail first
    assert renewed.run(put) == "OK\n" and "authentication failed" in shop.run(put_offline, 2)
    operator.run(page.command("shop --revoke$"))
    assert "authentication failed" in renewed.run(put_offline, 2)
