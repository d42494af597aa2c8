"""Commands that delete or overwrite judge the whole job first. The applications have least rights."""

import json
import re

import pytest

from clients.console_calls import b64


def fill(etcd, folder, count, value=b"v"):
    """Returns the last revision."""
    step = 100 if len(value) < 1000 else 1
    for first in range(0, count, step):
        puts = [{"request_put": {"key": f"{folder}{first + i:04}".encode(), "value": value}} for i in range(step)]
        revision = etcd.call("Txn", success=puts).header.revision
    return revision


@pytest.fixture(scope="module")
def app(recommended):
    return recommended.grant("app", "--write", "/team/app/", "--read", "/half/", "--write", "/half/v2/",
                             "--write", "/consul/app/")


def test_an_undo_that_exceeds_a_quota_changes_nothing(recommended, app):
    """The application may not list the quota, which also covers other keys."""
    etcd, operator = app.etcd(), recommended.operator
    before = fill(etcd, "/team/app/v1/", 700)
    deleted = json.loads(app.witan("delete", "--prefix", "/team/app/", "--json"))["revision"]
    fill(etcd, "/team/app/v2/", 400)
    live = etcd.prefix(b"/team/app/").kvs
    undo = ("undo", "/team/app/", "--to", before)
    for flag, limit in (("--bytes", 12_000), ("--memory", 220_000), ("--keys", 699)):
        operator.witan("quota", "set", "/team/", flag, limit)
        text = app.witan(*undo, "--yes", code=1)
        assert f" {limit} " in text and "Nothing was changed" in text
        operator.witan("quota", "remove", "/team/", "--bytes", "--memory")
    assert "699 keys" in json.loads(app.witan(*undo, "--json", code=1).splitlines()[-1])["refused"]

    operator.witan("quota", "set", "/team/", "--keys", 1000)  # the first page of the console would fit
    page = {"next": "", "forecast": ""}
    while "next" in page:
        answer = app.console("restore", prefix=b64(b"/team/app/"), deleted=deleted, forecast=page["forecast"],
                             **{"from": page["next"]})
        page = json.loads(answer.body)
    assert "1000 keys" in page["error"]
    assert "add --yes" in app.witan(*undo, "--yes=false", code=1)
    app.run(f"witan undo /team/app/ --to {before} --yes > /dev/full", code=1)
    assert etcd.prefix(b"/team/app/").kvs == live

    operator.witan("quota", "set", "/team/", "--keys", 700)
    assert "done: 700 keys created, 0 changed, 400 deleted" in app.witan(*undo, "--yes")


def test_an_undo_deletes_nothing_if_the_old_keys_may_not_return(recommended, app):
    etcd = recommended.operator.etcd()
    before = etcd.put(b"/half/v1/a").header.revision
    etcd.delete(b"/half/v1/a")
    etcd.put(b"/half/v2/a")
    assert "may not bring back /half/v1/a" in app.witan("undo", "/half/", "--to", before, "--yes", code=3)
    assert etcd.get(b"/half/v2/a").kvs


@pytest.mark.long
def test_an_undo_changes_nothing_if_the_members_lack_memory_or_refuse_a_key(make_recommended):
    cluster = make_recommended(flags="--memory-quota 16MiB --heartbeat-ms 20 --election-ms 200")
    operator, app = cluster.operator, cluster.grant("app", "--write", "/a/")
    etcd = app.etcd()
    before = fill(etcd, "/a/", 100, b"v" * 100_000)
    operator.witan("backup", "b.db")
    app.witan("delete", "--prefix", "/a/")
    assert "Nothing was changed" in app.witan("undo", "/a/", "--to", before, "--yes", code=1)
    root = operator.etcd()
    root.call("Compact", revision=root.put(b"/b/").header.revision, physical=True)
    fill(root, "/b/", 80, b"v" * 100_000)
    assert "memory quota" in operator.witan("undo", "/a/", "--from", "b.db", "--yes", code=1)
    assert not etcd.prefix(b"/a/").kvs

    fill(etcd, "/a/", 600)
    before = etcd.put(b"/a/z", b"v" * 1_500_000).header.revision
    app.witan("delete", "--prefix", "/a/")
    cluster.members[0].restart("--max-request-bytes 1MiB")
    assert "/a/z is larger" in app.witan("undo", "/a/", "--to", before, "--yes", code=1)
    assert app.witan("get", "--prefix", "/a/") == ""


def test_an_import_with_one_refused_entry_overwrites_nothing(app):
    app.witan("consul", "kv", "put", "app/a", "live")
    for wrong in ({"key": "other/b"}, {"key": ""}, {"key": "app/b", "value": b64(b"v" * 600_000)}):
        (app.folder / "kv.json").write_text(json.dumps([{"key": "app/a", "value": b64(b"new")}, wrong]))
        assert "Imported" not in app.witan("consul", "kv", "import", "@kv.json", code=1)
    assert app.witan("consul", "kv", "get", "app/a") == "live\n"


def test_an_import_that_exceeds_a_quota_writes_nothing(recommended, app):
    entries = [{"key": f"app/many/{number}", "value": b64(b"v" * 10)} for number in range(260)]  # two pages
    (app.folder / "kv.json").write_text(json.dumps(entries))
    set_quota = ("quota", "set", "/consul/app/many/")
    for flag, limit in (("--bytes", 7_600), ("--memory", 140_000), ("--keys", 259)):
        recommended.operator.witan(*set_quota, "--bytes", "1MiB", "--memory", "1MiB")
        recommended.operator.witan(*set_quota, flag, limit)
        said = app.witan("consul", "kv", "import", "@kv.json", code=1)
        assert "Nothing was imported" in said and f" {limit} " in said
    assert app.witan("get", "--prefix", "/consul/app/many/") == ""
    recommended.operator.witan(*set_quota, "--keys", 260, "--bytes", 7_690, "--memory", 150_000)
    for _ in range(2):  # equal entries need no room
        assert app.witan("consul", "kv", "import", "@kv.json").count("Imported") == 260
    assert app.consul("PUT", "/v1/kv-forecast", {"Entries": [{"Key": "other/a"}]}).status == 403


def test_an_export_without_the_right_to_all_entries_says_so(app):
    assert "may be incomplete" in app.run("witan consul kv export", 1)
    assert app.execute("witan", "consul", "kv", "export", "app/").stderr.startswith("witan: note: it is unknown")


def test_an_export_is_without_a_note_only_for_an_administrator_without_denials(recommended):
    operator = recommended.operator
    for level in ("read", "write"):
        rules = f'acl = "{level}" key_prefix "" {{ policy = "read" }} key_prefix "hidden/" {{ policy = "deny" }}'
        policy = operator.consul("PUT", "/v1/acl/policy", {"Name": f"export-{level}", "Rules": rules}).json
        secret = operator.consul("PUT", "/v1/acl/token", {"Policies": [{"ID": policy["ID"]}]}).json["SecretID"]
        assert "it is unknown" in operator.execute("witan", "consul", "kv", "export", f"-token={secret}").stderr
    reader = recommended.grant("acl-reader", "--read", "/consul/", "--certificate", "cluster.secret")
    operator.consul("PUT", "/v1/acl/policy", {"Name": "reads-acls", "Rules": 'acl = "read"'})
    role = operator.consul("GET", "/v1/acl/role/name/acl-reader").json["ID"]
    operator.witan("consul", "acl", "role", "update", "-id", role, "-policy-name", "reads-acls")
    as_user = "-client-cert acl-reader.pem -client-key acl-reader.pem"
    reader.context.write_text(re.sub("^token = .*", "", reader.context.read_text(), flags=re.MULTILINE))
    assert "it is unknown" in reader.run(f"witan consul kv export {as_user}")
    for administrator in (operator, recommended.grant("exporter", "--admin")):
        assert administrator.execute("witan", "consul", "kv", "export").stderr == ""


def test_a_token_update_removes_no_list_unasked(recommended):
    operator = recommended.operator
    token = json.loads(operator.run("witan consul acl token create -service-identity web -format json"))["AccessorID"]
    update = f"witan consul acl token update -id {token} -description x"
    assert "these ServiceIdentities" in operator.run(update, 1)
    assert "web" in operator.run(f"{update} -merge-service-identities")
    assert "web" not in operator.run(f"{update} -no-merge")


def test_a_granted_right_names_the_right_that_it_replaces(recommended):
    def grant(right, key="/r/"):
        return recommended.operator.run(f"witan auth role grant replaced {right} {key} --prefix")

    assert "warning" not in grant("write") + grant("write") + grant("read", "/r/a/") + grant("readwrite")
    assert "right to write these keys is removed" in grant("read")
    assert "right to read these keys is removed" in grant("write")


def test_a_renewal_onto_a_full_disk_keeps_the_old_credentials(recommended, app):
    recommended.operator.run("trap '' XFSZ; ulimit -f 0; witan grant app --renew", code=1)
    app.witan("get", "--prefix", "/half/")
