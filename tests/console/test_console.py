"""The pages of the console in Chromium, on three members with the data of `./dev demo --stay`.

With WITAN_SCREENSHOTS=FOLDER, the tests save a picture of each page there.
"""

import contextlib
import importlib
import os
import shlex
import sys

import pytest
from kazoo.client import KazooClient

import client
import consul_server
import harness
import library_package
import zk_client as zk
from clients import certificates, placements, task_queues
from scenes import access, failing_applications
from waiting import eventually

pytestmark = pytest.mark.long

ORDERS = 20
MARKUP = "<img src=x onerror=\"document.title='taken'\"><script>document.title='taken'</script>"
PAGES = ("cluster", "load", "keys", "services", "sessions", "locks", "groups", "tasks", "placements", "configurations")
PAGES += ("intentions", "access", "nodes", "datacenters")
ENTER, TAB, ESCAPE = "\ue007", "\ue004", "\ue00c"


@pytest.fixture(scope="module")
def chromium(tmp_path_factory):
    # Only `./dev test --all` installs Selenium, and the other runs collect this file, too.
    with importlib.import_module("clients.browser").started(tmp_path_factory.mktemp("profile")) as started:
        yield started


@pytest.fixture
def page(chromium):
    yield chromium
    title, complaints = chromium.driver.title, chromium.complaints()
    chromium.driver.get("about:blank")
    assert (title == "taken", complaints) == (False, [])


@pytest.fixture(scope="module")
def demo(tmp_path_factory):
    folder = tmp_path_factory.mktemp("demo")
    sys.path.insert(0, str(harness.REPOSITORY / "tools"))
    try:
        module = importlib.import_module("demo")
    finally:
        sys.path.pop(0)
    library_package.install(folder / "prefix")
    library_package.compile_program(folder / "prefix", harness.REPOSITORY / "examples" / "shop.cc", folder / "shop")
    with contextlib.ExitStack() as stack:
        started = module.Demo(harness.witan_binary(), folder, stack)
        module.furnish(started, folder / "shop", ORDERS)
        started.wait_for("all orders", lambda: len(started.receipts()) == ORDERS)
        started.address, started.consul = started.ports["n1"]["etcd"], started.ports["n1"]["consul"]
        started.etcd = stack.enter_context(client.Client(started.address))
        yield started


def picture(page, name):
    if folder := os.environ.get("WITAN_SCREENSHOTS"):
        page.driver.save_screenshot(f"{folder}/{name}.png")


def test_cluster_has_the_verdict_of_witan_status_and_charts(page, demo):
    leader = demo.cluster_leader()
    page.open(demo.address).sees("Healthy", "The quorum of 3 voters survives 1 failure.", f"{leader} is the leader.")
    assert [row.split()[0] for row in page.rows()] == ["n1", "n2", "n3"]

    def all_charts_have_a_value():
        demo.etcd.put(b"/charts", b"")
        return all("n1 none" not in chart.get_attribute("aria-label") for chart in page.all("canvas"))

    page.until(all_charts_have_a_value, "a value in each chart")
    assert len(page.all("canvas")) == 4
    loaded = page.driver.execute_script("return performance.getEntriesByType('resource').map(entry => entry.name)")
    assert all(url.startswith(f"http://{demo.address}/ui/") for url in loaded), loaded
    picture(page, "cluster")


def test_load_names_clients_and_prefixes(page, demo):
    demo.etcd.put(b"/heavy/values/one", b"v" * 500_000)
    page.open(demo.address, "load").sees("etcd 127.0.0.1", "/shop/orders/", "/heavy/values/ 1 488.3 KiB")
    demo.objects("quota", "set", "/heavy/", "--keys", "1")
    page.sees("/heavy/ 1 of 1 488.3 KiB")
    picture(page, "load")


def test_keys_are_browsed_searched_and_updated_live(page, demo):
    page.open(demo.address, "keys").click("/").click("shop/").sees(f"receipts/ {ORDERS} keys", f"last-order {ORDERS}")
    picture(page, "keys")
    demo.etcd.put("/shop/größe & #1?".encode(), b"XL")
    page.click("größe & #1?").sees("XL", within="pre")
    shared = page.driver.current_url.partition("#/")[2]
    page.open(demo.ports["n2"]["etcd"], shared).sees("größe & #1?", "XL")

    page.open(demo.address, "keys?prefix=/shop/").type("input[type=search]", "receipts/order-2", ENTER)
    page.until(
        lambda: [row.split()[0] for row in page.rows()] == ["/shop/receipts/order-2", "/shop/receipts/order-20"],
        "the two keys",
    )
    page.type("input[type=search]", "XL", ENTER).sees("No key matches.").find("input[type=checkbox]").click()
    page.sees("/shop/größe")


def test_conflicting_edit_saves_nothing_until_the_user_overwrites(page, demo):
    lease = demo.etcd.call("LeaseGrant", TTL=600).ID
    demo.etcd.put(b"/edit/limits", b"rate 10\r\nburst 5\r\n", lease=lease)
    page.open(demo.address, "key?key=/edit/limits").click("Edit").type("textarea", "rate 20\nburst 5\n")
    demo.etcd.put(b"/edit/limits", b"rate 10\r\nburst 9\r\n", lease=lease)
    page.sees("Somebody has changed this key").click("Save").sees("Nothing was saved")
    assert demo.etcd.value(b"/edit/limits") == b"rate 10\r\nburst 9\r\n"
    picture(page, "key-conflict")

    page.click("Overwrite version 2").sees("Version 3").sees("+ rate 20", within="ins").sees("- burst 9", within="del")
    (stored,) = demo.etcd.get(b"/edit/limits").kvs
    assert (stored.value, stored.lease) == (b"rate 20\r\nburst 5\r\n", lease)
    picture(page, "key")


def test_delete_needs_a_confirmation_of_the_present_count(page, demo):
    page.open(demo.address, "keys?prefix=/old/").click("New key…").type("input[name=key]", "/old/a").click("Create")
    page.sees("The value is empty.")
    demo.etcd.put(b"/old/deep/b")
    demo.etcd.put(b"/older")
    page.click("old/").click("Delete folder…").sees("This deletes 2 keys below /old/")
    page.driver.switch_to.active_element.send_keys(ENTER)
    page.sees_no("This deletes").click("Delete folder…").sees("This deletes 2 keys")
    demo.etcd.put(b"/old/new")
    page.click("Delete 2 keys").sees("Nothing was deleted", "This deletes 3 keys")
    assert demo.etcd.prefix(b"/old").count == 4
    page.click("Delete 3 keys").sees("witan put /old/greeting hello")
    page.open(demo.address, "key?key=/older").click("Delete…").click("Delete 1 key").sees("Keys", within="h1")
    assert demo.etcd.prefix(b"/old").count == 0


def test_deleted_keys_are_listed_and_restored(page, demo):
    for name in (b"a", b"<b>", b"c"):
        demo.etcd.put(b"/gone/" + name, b"value of " + name)
    demo.etcd.delete(b"/gone/", range_end=b"/gone0")
    page.open(demo.address, "keys?prefix=/gone/").click("Deleted keys").sees("/gone/<b> value of <b>")
    page.click("Restore key…").click("Restore").sees("Restored 1 key.").sees_no("value of <b>")
    picture(page, "deleted")
    page.click("Undo deletion…").click("Restore").sees("The history has no deleted key")
    assert demo.etcd.prefix(b"/gone/").count == 3


def test_binary_and_large_values_are_shown_as_such(page, demo, tmp_path):
    demo.etcd.put(b"/odd/\xff\x1b\xe2\x80\xae", bytes(range(256)))
    demo.etcd.put(b"/odd/large", "ü".encode() * 300_000 + b"!")
    page.open(demo.address, "keys?prefix=/odd/").sees("binary, 256 B").click(r"\xff\x1b\xe2\x80\xae")
    page.sees("This is a binary value of 256 B.", "0040 40 41 42")
    picture(page, "key-binary")
    (tmp_path / "new").write_bytes(b"\0\1\2")
    page.click("Edit").find("input[type=file]").send_keys(str(tmp_path / "new"))
    page.click("Save").sees("binary value of 3 B")
    assert demo.etcd.value(b"/odd/\xff\x1b\xe2\x80\xae") == b"\0\1\2"

    page.open(demo.address, "key?key=/odd/large").sees("This is a large value of 585.9 KiB. Only its first 256.0 KiB")
    page.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(tmp_path)})
    page.click("Download")
    eventually(
        lambda: [
            file
            for file in tmp_path.glob("large*")
            if file.suffix != ".crdownload" and file.read_bytes() == demo.etcd.value(b"/odd/large")
        ]
    )


def test_markup_in_keys_and_check_output_stays_text(page, demo):
    demo.etcd.put(b"/markup/" + MARKUP.replace("/", "").encode(), MARKUP.encode())
    page.open(demo.address, "keys?prefix=/markup/").sees(MARKUP).click(MARKUP.replace("/", "")).sees(
        MARKUP, within="pre"
    )
    assert page.all("main img, main script") == []

    for number, status in enumerate(("passing", "critical")):
        instance = {"ID": f"web-{number}", "Service": "web", "Port": 8080, "Tags": ["<b>v2</b>"]}
        check = {"Name": "answers", "ServiceID": f"web-{number}", "Status": status, "Output": MARKUP}
        node = {"Node": f"host{number}", "Address": f"10.0.1.{number}", "Service": instance, "Check": check}
        assert consul_server.call(demo.consul, "PUT", "/v1/catalog/register", node).status == 200
    page.open(demo.consul, "services").sees("web 2 1 critical", "shop 3 3 passing")
    assert page.rows()[0].startswith("web")
    picture(page, "services")
    page.click("web").sees("critical web-1", "<b>v2</b>", MARKUP)
    assert page.all("main img, main script, main b") == []
    picture(page, "instances")


def test_locks_and_sessions_of_all_three_apis(page, demo):
    fields = {"Name": "backup", "Node": "n1", "NodeChecks": []}
    session = consul_server.call(demo.consul, "PUT", "/v1/session/create", fields).json["ID"]
    assert consul_server.call(demo.consul, "PUT", f"/v1/kv/backup?acquire={session}").json
    zookeeper = KazooClient(demo.ports["n2"]["zookeeper"])
    zookeeper.start()
    try:
        assert (
            zookeeper.ReadLock("/zk/index", "reader-a").acquire()
            and zookeeper.ReadLock("/zk/index", "reader-b").acquire()
        )
        zookeeper.create("/zk/index/w__lock__", b"writer", ephemeral=True, sequence=True)
        page.open(demo.address, "locks").sees("/consul/backup Consul", f"holds {session}", "/zk/index ZooKeeper")
        picture(page, "locks")
        roles = {}
        for name in ("/shop/report", "/shop/leader", "/zk/index"):
            page.open(demo.address, f"locks?filter={name}").sees(name, within="h2")
            roles[name] = [row.split()[0] for row in page.rows()]
        assert roles == {
            "/shop/report": ["holds", "waits"],
            "/shop/leader": ["leads", "waits", "waits"],
            "/zk/index": ["holds", "holds", "waits"],
        }
        page.open(demo.address, "locks?filter=/shop/leader").sees("leads")
        assert demo.shop_leader() in page.rows()[0]

        page.open(demo.address, "sessions").sees(f"{session} backup n1", f"{zookeeper.client_id[0]:x}", "/shop/report/")
        picture(page, "sessions")
    finally:
        zookeeper.stop()
        zookeeper.close()


def test_groups_show_their_members(page, demo):
    page.open(demo.address, "groups").sees("/shop/group 3 members")
    assert sorted(row.split()[0] for row in page.rows()) == ["shop1", "shop2", "shop3"]
    picture(page, "groups")


def test_tasks_are_retried_and_cancelled(page, demo):
    def states():
        return {task["id"]: task["state"] for task in demo.objects("task", "list", "/mail")}

    page.open(demo.address, "tasks").click("/shop/orders").sees(f"{ORDERS} done", "assigns the tasks")
    handler = f"grep -q slow && exec sleep 600; test -e {demo.folder}/repaired && exit; echo no relay >&2; false"
    demo.start_command("mailer", "task", "work", "/mail", "--capacity", "2", program=["sh", "-c", handler])
    demo.run("task", "submit", "/mail", "x", "--id", "first", "--attempts", "1", "--delay", "1ms")
    demo.run("task", "submit", "/mail", "x", "--id", "second", "--after", "first")
    demo.run("task", "submit", "/mail", "slow", "--id", "slow")
    demo.run("task", "submit", "/mail", "x", "--id", "tagged", "--tag", "gpu")
    page.open(demo.address, "tasks?name=/mail").sees("2 failed", "1 running", "no relay", "needs a worker with gpu")
    picture(page, "tasks")

    (demo.folder / "repaired").touch()
    page.click("Retry first").sees("1 done").click("Retry second").sees("2 done")
    page.click("Cancel slow").click("Cancel the task").sees("1 cancelled")
    assert states() == {"first": "done", "second": "done", "slow": "cancelled", "tagged": "waiting"}
    assert demo.etcd.prefix(b"/mail/state/assigned/").count == 0
    assert b"delay_ms" not in demo.etcd.prefix(b"/mail/state/tasks/first").kvs[0].value
    page.click("1 cancelled").sees_no("second")

    demo.run("task", "schedule", "/mail", "leap", "--cron", "0 3 29 2 *", "--time-zone", "Asia/Tokyo",
             "--overlap", "skip")
    page.sees("CRON_TZ=Asia/Tokyo 0 3 29 2 *", "skips a tick")


def test_task_is_cancelled_at_a_full_quota(page, make_cluster):
    queue = task_queues.Queue(make_cluster(1, kind="witan", quota_bytes=16 << 20).endpoints, "/full")
    queue("submit", "x", "--id", "first")
    queue("submit", "--lines", "-", data=(b"x" * 1_000_000 + b"\n") * 30, code=1)
    page.open(queue.endpoints, "tasks?name=/full").click("Cancel first").click("Cancel the task").sees("1 cancelled")
    assert b"--memory-quota" in queue("submit", "x", code=1).stderr


def test_participant_is_drained_and_enabled(page, demo):
    def replicas():
        (status,) = demo.objects("placement", "show", "/shop/stock")
        return {one["id"]: (one["drain"], one["replicas"]) for one in status["participants"]}["stock2"]

    page.open(demo.address, "placements").click("/shop/stock")
    page.until(lambda: (len(page.all(".grid .first")), len(page.all(".grid .other"))) == (12, 12), "24 replicas")
    picture(page, "placements")
    page.click("Drain stock2").click("Drain").sees("stock2 drained")
    assert replicas() == ("evacuate", 0)
    page.sees_no("Too few replicas").click("Enable stock2").sees("stock2 live")
    eventually(lambda: replicas() == ("none", 8))


def test_configuration_shows_its_pushes_and_followers(page, demo):
    page.open(demo.address, "configurations").click("/shop/price").sees("1 active", "shop2 1 current")
    (demo.folder / "price-12").write_text("12")
    demo.start_command(
        "push", "config", "push", "/shop/price", str(demo.folder / "price-12"), "--canary", "30", "--canary-time", "10m"
    )
    page.sees("Version 2 is being pushed", "2 canary")
    picture(page, "configurations")
    demo.processes["push"].terminate()
    demo.push("13")
    page.sees("3 active", "shop1 3 current")


def test_pages_work_by_keyboard_in_a_narrow_window_and_in_the_dark(page, demo):
    page.open(demo.address).sees("Healthy").find(".brand").send_keys(TAB)
    for _ in range(2):
        page.driver.switch_to.active_element.send_keys(TAB)
    page.driver.switch_to.active_element.send_keys(ENTER)
    page.sees("Keys", within="h1")
    page.until(lambda: page.driver.switch_to.active_element.tag_name == "main", "the focus in the page")

    def background():
        return page.driver.execute_script("return getComputedStyle(document.body).backgroundColor")

    light = background()
    page.find("select").send_keys("Dark")
    metrics = {"width": 380, "height": 860, "deviceScaleFactor": 1, "mobile": False}
    page.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
    try:
        for name in (*PAGES, "tasks?name=/shop/orders", "placements?name=/shop/stock", "key?key=/shop/last-order"):
            page.open(demo.address, name).find("h1")
            page.sees_no("Loading…")
            assert background() != light
            assert page.driver.execute_script("return document.documentElement.scrollWidth <= innerWidth"), name
            picture(page, "narrow-" + name.partition("=")[0].replace("?", "-"))
    finally:
        page.driver.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
        page.driver.execute_script("localStorage.clear()")


def test_death_of_the_leader_and_loss_of_the_quorum(page, demo):
    """The last test with the demo, because its programs lose their leases."""
    leader = demo.cluster_leader()
    survivor, other = (name for name in demo.ports if name != leader)
    address = demo.ports[survivor]["etcd"]
    page.open(address).sees("Healthy")
    demo.processes[leader].kill()
    page.sees("Degraded", "survives no further failure", f"{leader} does not answer")
    page.sees_no(f"{leader} is the leader").sees("is the leader")

    demo.processes[other].kill()
    page.sees("Not serving", "The quorum is lost", "start or reconnect 1 of these members", "This member has no leader")
    picture(page, "cluster-without-quorum")
    page.open(address, "keys?prefix=/shop/").sees(f"receipts/ {ORDERS} keys", "its data may be old")

    demo.processes[survivor].kill()
    page.sees("The connection to this member is lost", f"receipts/ {ORDERS} keys")
    for name in demo.ports:
        demo.processes[name].wait()
        demo.start_member(name)
    page.sees_no("The connection to this member is lost").click("Cluster").sees("Healthy")


def test_datacenters_and_intentions_follow_a_primary_datacenter_that_fails(page, make_consul):
    primary = make_consul()[0]
    flags = ("--consul-datacenter=dc2", "--primary-datacenter=dc1", f"--federate=dc1={primary.endpoint}")
    server = make_consul(1, *flags)[0]
    for source, action in (("*", "deny"), ("web", "allow")):
        body = {"Action": action, "Description": MARKUP if source == "web" else ""}
        primary.put(f"/v1/connect/intentions/exact?source={source}&destination=db", body)
    page.open(server.endpoint, "intentions").sees("web allow db 9", "* (every service) deny db 8", MARKUP, "allowed")
    picture(page, "intentions")
    page.open(server.endpoint, "intentions?filter=web").sees("web allow db")
    page.sees_no("deny")
    page.open(server.endpoint, "datacenters").sees("This cluster is dc2", "round trip")
    page.sees(f"n1 {primary.endpoint} answers")
    picture(page, "datacenters")
    primary.kill()
    page.sees("unreachable", "The copy is not up to date")
    picture(page, "datacenters-unreachable")


def test_command_of_an_empty_page_fills_the_page(page, make_consul, tmp_path):
    server = make_consul()[0]
    (tmp_path / "FILE").write_text("1")
    environment = access.clean_environment(CONSUL_HTTP_ADDR=server.consul_listen)
    with contextlib.ExitStack() as stack:
        for name in PAGES[2:-2]:
            page.open(server.endpoint, name + ("?filter=example" if name == "locks" else ""))
            if name == "locks":  # the command of the page Sessions holds this lock already
                page.sees("/locks/example lock")
                continue
            command = page.find(".empty pre").text
            picture(page, "empty-" + name)
            assert server.endpoint in command or command.startswith("witan consul ")
            words = [str(tmp_path / word) if word == "FILE" else word for word in shlex.split(command)[1:]]
            stack.enter_context(harness.RunningProcess([harness.require_witan(), *words], False, environment))
            page.sees_no(command)


def test_placement_shows_failed_transitions_and_a_freeze(page, make_cluster):
    address = make_cluster()[0].endpoint

    def placement(*words, program=()):
        argv = [harness.require_witan(), "placement", *words, "--endpoints", address, *program]
        return harness.RunningProcess(argv, interactive=False)

    with placement("create", "/db", "--partitions", "4") as creating:
        assert creating.wait() == 0
    failing = ("--", "sh", "-c", "echo no disk >&2; false")
    with placement("join", "/db", "--id", "a", "--ttl", "4s", program=failing) as participant:
        page.open(address, "placements?name=/db").sees("on a has failed", "no disk", "Too few replicas exist in 4")
        assert "frozen" not in page.text()
        participant.process.kill()
        page.sees("the placement is frozen", "No controller runs", "a absent")


def test_strict_placement_shows_holders_a_wait_and_a_new_epoch(page, subject, tmp_path):
    with placements.Placement(subject.endpoints, "/strict", tmp_path) as db:
        db("create", "--partitions 3 --replicas 2 --strict --min-holders 2")
        first = db.start("join", "--id", "dä", "--storage", MARKUP, "--hand-over", "0s", "--", "true")
        page.open(db.endpoints, "placements").click("/strict").sees("0 1 dä 1 1 dä 2 1 dä", within=".holders")
        page.sees("Strict: a write needs 2 holders.", "Too few holders are online for writes in 3 partitions (0, 1, 2)")
        assert first.interrupt() == 0
        page.sees("Waiting for a holder: 3 partitions", "dä (absent)", "set /strict --accept-data-loss all")

        db.join("dä", "--storage new-disk")
        page.sees("dä (storage replaced)")
        db("set", "--accept-data-loss 1")
        page.sees("Waiting for a holder: 2 partitions (0, 2)", "A new epoch began without a holder in 1 partition (1)")
        page.sees(f"1 2 dä dä (epoch 1, storage {MARKUP})", within=".holders")
        picture(page, "holders")


def test_login_gives_exactly_the_users_rights_over_tls(page, tmp_path):
    authority = certificates.Authority(tmp_path / "certs")
    flags = (*map(str, authority.server_flags(client_certificates=False)), "--allow-plain-clients")
    with access.secured(tmp_path / "cluster", *flags) as callers:
        address = callers.server.endpoint
        for key in (b"/app/open", b"/secret/password"):
            callers.root.put(key, b"value")
        callers.new("alice", b"/app/", kind=access.READ)

        page.open(address, "keys?prefix=/", "https").click("Continue without a login").sees("no key that you may read")
        page.click("Log in").type("[name=user]", "alice").type("[name=password]", "wrong", ENTER)
        page.sees("The name or the password is wrong.")
        picture(page, "login")
        page.type("[name=password]", access.password_of("alice"), ENTER).sees("user alice", "app/ 1 key")
        assert "secret" not in page.text()
        assert (
            page.driver.execute_script("return performance.getEntriesByType('navigation')[0].nextHopProtocol") == "h2"
        )
        page.click("app/").click("open").sees("Download")
        assert "Edit" not in page.text()
        page.open(address, "key?key=/secret/password", "https").sees("You have no right to read this key.")
        page.open(address, "configurations?name=/secret", "https").sees("You have no right to read these keys.")

        callers.root.grant("alice", access.READWRITE, b"/app/open")
        page.open(address, "key?key=/app/open", "https").click("Edit").type("textarea", "unsaved")
        callers.root.call("UserChangePassword", name="alice", password="new")
        page.type("[name=user]", "alice").type("[name=password]", "new", ENTER).sees("user alice", "History")
        page.click("Save").sees("Version 2")
        assert callers.root.value(b"/app/open") == b"unsaved"

        token = page.driver.execute_script("return sessionStorage.getItem('witan-token')")
        page.click("Log out").sees("Continue without a login")
        visit = "return fetch('api/visitor', {method: 'POST', headers: arguments[0]}).then(one => one.status)"
        eventually(lambda: page.driver.execute_script(visit, {"authorization": f"Bearer {token}"}) == 401)

        callers.root.call("UserDelete", name="alice")
        page.open(address, "cluster", "https").type("[name=token]", "unknown", ENTER).sees("The token is unknown")
        page.type("[name=token]", callers.consul_token("ops", 'operator = "read"').token, ENTER).sees("Healthy")
        page.click("Log out").sees("Continue without a login")


def open_as(page, caller, name):
    page.open(caller.server.endpoint)
    page.driver.execute_script("sessionStorage.setItem('witan-token', arguments[0])", caller.token)
    return page.open(caller.server.endpoint, name)


def test_holders_of_locks_are_named_and_ended_after_a_confirmation(page, tmp_path):
    with access.secured(tmp_path) as callers, callers.new("carol", b"/zk").zookeeper() as zookeeper:
        leases = []
        for name in ("alice", "<b>bob"):
            user = callers.new(name, b"/locks/")
            lease = user.call("LeaseGrant", TTL=600).ID
            user.put(b"/locks/report/%x" % lease, lease=lease)
            leases.append(f"{lease:x}")
        zookeeper.value(zk.create("/zk"))
        zookeeper.value(zk.create("/zk/lock-", b"indexer", flags=3))
        team = callers.consul_token("team", 'key "job" { policy = "write" } session_prefix "" { policy = "write" }')
        session = team.consul("PUT", "session/create", {"Name": "backup"}).json["ID"]
        assert team.consul("PUT", f"kv/job?acquire={session}").json

        open_as(page, callers.root, "sessions").sees("user alice", "user carol", f"token {team.accessor}")
        picture(page, "holders-sessions")
        page.click("Locks").sees(f"holds {leases[0]} user alice 127.0.0.1:", f"waits {leases[1]} user <b>bob")
        page.sees("user carol 127.0.0.1:", f"token {team.accessor} 127.0.0.1:")
        picture(page, "holders")
        page.click(f"End {leases[0]}").sees("user alice", within="dialog")
        picture(page, "holders-end")
        page.click("Back")
        assert callers.root.call("LeaseTimeToLive", ID=int(leases[0], 16)).TTL > 0
        page.click(f"End {leases[0]}").click("End the lease").sees(f"holds {leases[1]}")
        page.click(f"End {zookeeper.session:x}").click("End the session").sees_no("carol")
        page.click("Cluster").sees("Healthy", "is unprotected", "--cluster-key-file")
        picture(page, "unprotected")

        open_as(page, team, "locks").click(f"End {session}").click("End the session").sees_no("/consul/job")
        open_as(page, team, "keys?prefix=/consul/").click("job").click("Edit").type("textarea", "new").click("Save")
        eventually(lambda: team.consul("GET", "kv/job?raw").text == "new")


def test_nodes_and_access_have_filters_and_links(page, tmp_path):
    with access.secured(tmp_path) as callers:
        root = callers.root
        for start in range(0, 2000, 50):
            nodes = [{"Node": f"host-{n}", "Address": "127.0.0.1"} for n in range(start, start + 50)]
            assert root.consul("PUT", "txn", [{"Node": {"Verb": "set", "Node": node}} for node in nodes]).status == 200
        failing = {"Node": "web-7", "Address": "127.0.0.7", "NodeMeta": {"rack": MARKUP}, "Service": {"Service": "web"}}
        root.consul("PUT", "catalog/register", failing | {"Check": {"Name": "disk", "Output": "no space left"}})
        open_as(page, root, "nodes").sees("200 of 2,002 are shown", "no space left", MARKUP)
        assert page.rows()[0].startswith("critical web-7")
        picture(page, "nodes")
        page.click("web-7").sees("Node web-7").click("web").sees("Service web")
        page.click("Nodes").sees("host-0").type("input[type=search]", "HOST-999", ENTER).sees("host-999")

        root.add_user("alice", b"/app/")
        team = callers.consul_token("team", f'# {MARKUP}\r\nkey_prefix "team/" {{ policy = "write" }}')
        page.click("Access").sees("alice password alice").click("alice").sees("readwrite prefix /app/")
        picture(page, "roles")
        page.click("Tokens").sees(f"{team.accessor} team global never")
        picture(page, "tokens")
        page.click("team").sees(f'{MARKUP} key_prefix "team/"')
        picture(page, "policies")


def test_first_page_names_failing_applications_until_they_are_repaired(page, tmp_path):
    with failing_applications.started(tmp_path) as server:
        page.open(server.endpoint).sees("Healthy").sees(
            "Service pay: 1 of 1 instance critical down",
            "Service web: 1 of 2 instances critical",
            "Queue /shop/Mail: 1 failed task",
            "Placement /shop/db: 1 partition without a primary, 1 failed replica",
            "Configuration /shop/limits: 1 follower without the active version",
            within=".attention.warn",
        )
        assert "api" not in page.text(".attention")
        picture(page, "failing")
        page.click("/shop/Mail").sees("welcome").click("Tasks").sees("/shop/Mail 1 failed task 1 0 0 0 1 0 0")
        page.click("Placements").sees("1 missing replica").click("Locks").sees("controller of /shop/db: a")
        page.click("Cluster").sees("need attention")
        server.repair()
        page.sees("No service, queue, placement or configuration", within=".attention.good")
        page.click("Configurations").sees("/shop/limits ok 2 1 0")


def test_crashed_service_is_shown_with_the_way_to_clear_it(page, make_cluster):
    server = make_cluster(1)[0]
    with client.Client(server.endpoint) as etcd:
        etcd.call("LeaseGrant", TTL=600, ID=1)
        for key in (b"/witan/writers/1/pay/host/1", b"/witan/services/pay/host/1"):
            etcd.put(key, b"{}", lease=1)
        page.open(server.endpoint, "services").sees("pay 1 1 passing")
        etcd.call("LeaseRevoke", ID=1)
    page.sees("pay 0 lost", "no instance since")
    picture(page, "lost-services")
    page.click("Cluster").sees("Service pay: no instance since", "crashed", within=".attention.warn")
    page.click("pay").sees("witan del /witan/lost-services/pay")
    picture(page, "lost-service")


def test_first_page_says_what_it_has_not_checked_or_shown(page, make_cluster):
    cluster = make_cluster(1, start=False)
    cluster[0].consul_listen = "off"
    server = cluster.start()[0]
    page.open(server.endpoint).sees("Services are not checked: ", within=".attention.plain")
    with client.Client(server.endpoint) as etcd:
        for number in range(9):
            etcd.put(f"{MARKUP}{number}/state/tasks/a".encode(), b'{"format":1,"state":"waiting"}')
    page.sees(f"{MARKUP}7: 1 task without a worker").click("More queues fail").sees(f"{MARKUP}8")
