"""Contexts, the variables for connections, and the files of `witan init`."""

import json
import re
import shutil
import subprocess

import pytest

import consul_server
import harness
from clients.commands import run_witan, witan


@pytest.fixture
def at_home(tmp_path, monkeypatch):
    """Runs `witan` with a HOME of its own. Further keywords are variables."""
    monkeypatch.chdir(tmp_path)

    def run(line, code=0, stdin="", **variables):
        return witan(*line.split(), code=code, stdin=stdin, env={"HOME": str(tmp_path), **variables})

    return run


def test_selected_context_applies_whole_and_only_without_endpoints(at_home, tmp_path):
    with consul_server.cluster(1, tmp_path / "a") as first, harness.Cluster("witan", 1, tmp_path / "b") as second:
        a, b = first[0].endpoint, second[0].endpoint
        at_home("put /consul/where b", WITAN_ENDPOINTS=b)
        at_home(f"put /consul/where a --endpoints {a}", WITAN_ENDPOINTS=b)
        at_home(f"auth user add root --endpoints {a}", stdin='se"cr:et ')
        at_home(f"auth enable --endpoints {a}")
        at_home(f"context add a --endpoints {a} --consul {first[0].consul_listen} --user root", stdin='se"cr:et ')
        at_home(f"context add b --endpoints {b}")
        at_home("context use a")
        assert at_home("get /consul/where") == "a" and at_home("consul kv get where") == "a\n"
        assert "healthy" in at_home("status")
        assert at_home("get /consul/where", WITAN_ENDPOINTS=b) == at_home("get /consul/where", WITAN_CONTEXT="b") == "b"
        assert at_home("get /consul/where --context a", WITAN_ENDPOINTS=b, WITAN_TOKEN="other") == "a"
        assert "user name is empty" in at_home(f"get /consul/where --endpoints {a}", 1)
        assert "invalid auth token" in at_home("get /consul/where --token other", 1)
        assert at_home("get /consul/where", WITAN_ENDPOINTS=a, WITAN_USER="root", WITAN_PASSWORD='se"cr:et ') == "a"
        assert "ACL not found" in at_home("consul kv get where", 1, WITAN_TOKEN="other")
        assert "unset ETCDCTL_USER" in at_home("context show b --env")
        assert "no address of Consul's API" in at_home("consul kv get -context b where", 1)
        at_home("mirror /consul/ --to-context b --to-prefix /copy/ --once")
        assert at_home("get /copy/where --context b") == "a"
    assert "cr:et" not in at_home("context show") + at_home("context show --json") + at_home("context list")


def test_exported_variables_unset_the_credentials_that_would_override_them(at_home):
    at_home("context add a --endpoints a.test:2379 --user ann", stdin="secret")
    lines = at_home("context show a --env").splitlines()
    assert "unset ETCDCTL_PASSWORD" in lines and "unset CONSUL_HTTP_TOKEN_FILE" not in lines


def test_init_overwrites_nothing_and_keeps_a_selection(at_home, tmp_path):
    assert "and selected it" in at_home("init one.secret --seeds one.test")
    assert "one.test stays selected" in at_home("init two.secret --seeds two.test")
    files = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    assert {path.stat().st_mode & 0o777 for path in files} == {0o600}
    for line, complaint in (
        ("init one.secret --seeds three.test", "exist"),
        ("init three.secret --seeds one.test", "choose another --name"),
        ("init three.secret --seeds a:2379", "a port for clients"),
        ("init three.secret --seeds a,b,c,d", "--founders"),
        ("init three.secret --seeds a --members 3 --founders a,b", "2 founders are named"),
        ("cluster rotate one.secret drop", "next step for this file is add"),
        ("cluster trust one.secret two.test", "another cluster"),
        ("context add one.test --endpoints a:1", "--replace"),
        ("context add ../up --endpoints a:1", "no name for a context"),
        ("context use three.test", "no context three.test"),
    ):
        assert complaint in at_home(line, 1)
    assert files == {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    assert [json.loads(line)["selected"] for line in at_home("context list --json").splitlines()] == [True, False]


def test_damaged_and_swapped_files_are_refused(at_home, tmp_path):
    at_home("init cluster.secret --seeds localhost")
    file, context = tmp_path / "cluster.secret", tmp_path / ".config/witan/localhost.context"
    text, authority = file.read_text(), at_home("cluster trust cluster.secret")
    file.write_text("\ufeff" + text.replace("\n", " \r\n  "))
    assert at_home("cluster trust cluster.secret") == authority
    assert "another kind of file" in at_home("get a --context ./cluster.secret", 2)
    for damaged, complaint in (
        ("", "the file is empty"),
        (text[:-4], "copy the file again"),
        (text.replace('keys = "', 'keys = "0'), "keys are damaged"),
        (text.replace("seeds =", "seed ="), "line 4"),
        (context.read_text(), "another kind of file"),
    ):
        file.write_text(damaged)
        assert complaint in at_home("serve --cluster cluster.secret", 2)
    file.write_text(text)
    file.chmod(0o644)
    assert "chmod 600" in at_home("serve --cluster cluster.secret", 2)
    assert not (tmp_path / "witan-data").exists()
    context.write_text(context.read_text()[:300])
    assert "cannot use the context" in at_home("delete --prefix /", 2)
    assert "cannot use the context" in at_home("context list")


def test_operators_context_follows_the_seeds_and_keeps_edits(at_home, tmp_path):
    at_home("init cluster.secret --seeds a,b,fd00::1 --name prod")
    file, context = tmp_path / "cluster.secret", tmp_path / ".config/witan/prod.context"

    def edit(path, field, value):
        path.write_text(re.sub(f"(?m)^{field} = .*", f'{field} = "{value}"', path.read_text()))

    def after_seeds(seeds):
        edit(file, "seeds", seeds)
        said = at_home("cluster context cluster.secret")
        return json.loads(at_home("context show --json")) | {"said": said}

    context.write_text(re.sub("#.*\n", "", context.read_text()))  # as 0.4.0 wrote it
    assert after_seeds("a,c,fd00::1")["zookeeper"] == "[fd00::1]:2181,a:2181,c:2181"
    assert after_seeds("d,e")["endpoints"] == "https://d:2379,https://e:2379"

    edit(context, "endpoints", "https://proxy:443, https://e:12379, https://d:12379")
    edit(context, "zookeeper", "d:2181")
    edit(context, "consul", "https://proxy:8500")
    context.write_text("# ask Ann\n" + context.read_text().replace("\nend\n", '\ntimeout = "9s"\nend\n'))
    at_home("cluster trust cluster.secret prod")
    now = after_seeds("e,f")
    assert now["endpoints"] == "https://proxy:443,https://e:12379,https://f:12379"
    assert (now["zookeeper"], now["consul"], now["timeout"]) == ("d:2181", "https://proxy:8500", "9s")
    assert 'kept zookeeper = "d:2181"' in now["said"] and "# ask Ann" in context.read_text()


def test_older_cluster_file_removes_no_newer_authority(at_home, tmp_path):
    at_home("init cluster.secret --seeds localhost")
    context = tmp_path / "app.context"
    shutil.copy(tmp_path / ".config/witan/localhost.context", context)
    shutil.copy(tmp_path / "cluster.secret", tmp_path / "old.secret")
    at_home("cluster rotate cluster.secret add")
    at_home("cluster trust cluster.secret app.context")
    both = context.read_text()
    assert "from before a rotation" in at_home("cluster trust old.secret app.context", 1)
    assert context.read_text() == both
    assert "is removed" in run_witan("cluster", "trust", "old.secret", context, "--force", code=0).stderr
    for step in ("switch", "drop"):
        at_home(f"cluster rotate cluster.secret {step}")
        assert run_witan("cluster", "trust", "cluster.secret", context, code=0).stderr == ""
    assert "1 in the file" in at_home("context show app.context")


def test_show_warns_of_a_damaged_certificate(at_home, tmp_path):
    at_home("init cluster.secret --seeds localhost")
    context = tmp_path / ".config/witan/localhost.context"
    assert run_witan("context", "show", context, code=0).stderr == ""
    context.write_text(context.read_text().replace("CERTIFICATE-----\nMII", "CERTIFICATE-----\nAAA"))
    assert "warning" in run_witan("context", "show", context, code=0).stderr


def test_damaged_context_is_named_and_never_overwritten(at_home, tmp_path):
    at_home("init cluster.secret --seeds localhost")
    context = tmp_path / ".config/witan/localhost.context"
    damaged = context.read_text().replace("consul =", "counsel =")
    context.write_text(damaged)
    assert "line 4" in at_home("cluster context cluster.secret", 1)
    assert "line 4" in at_home("cluster trust cluster.secret localhost --force", 1)
    step = json.loads(at_home("cluster rotate cluster.secret add --json"))
    assert not step["context_changed"] and "line 4" in step["next"][0]
    assert context.read_text() == damaged


def test_root_without_a_password_gets_a_warning_whose_advice_works(at_home, tmp_path):
    with harness.Cluster("witan", 1, tmp_path / "a") as cluster:
        flag = f"--endpoints={cluster[0].endpoint}"
        added = subprocess.run([harness.require_witan(), "auth", "user", "add", "root", "--no-password", flag],
                               capture_output=True, text=True, check=True)
        assert "would lock you out" in added.stderr
        at_home(f"auth user passwd root {flag}", stdin="secret")
        at_home(f"auth enable {flag}")
        at_home(f"put a b {flag} --user root:secret")
