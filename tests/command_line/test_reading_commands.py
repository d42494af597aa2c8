"""`witan task show`, `witan help`, `witan get --limit`, and `get` and `history` with --from."""

import base64
import json
import re
import shutil
import subprocess

import pytest

import client
import harness
from clients.commands import run_witan, witan
from foreign import conda_forge, object_store


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory):
    with harness.Cluster("witan", 1, tmp_path_factory.mktemp("member")) as cluster:
        yield cluster[0].endpoint


@pytest.fixture
def run(endpoint):
    return lambda *words, code=0: run_witan(*words, code=code, endpoints=endpoint)


def objects(text):
    return [json.loads(line) for line in text.splitlines()]


def test_task_show_prints_each_field_as_text(run, endpoint):
    run("task", "submit", "/q", "a\x1b[2J\nstate", "--id", "t", "--backoff", "1ms")
    script = r'if [ "$WITAN_TASK_ATTEMPT" = 1 ]; then echo broken >&2; exit 1; fi; printf "\377"'
    words = ["task", "work", "/q", "--name", "w1", "--endpoints", endpoint, "--", "sh", "-c", script]
    with harness.RunningProcess([harness.require_witan(), *words], interactive=False):
        run("task", "wait", "/q")
    fields = dict(re.split(" {2,}", line) for line in run("task", "show", "/q", "t").stdout.splitlines())
    assert (fields["state"], fields["attempts"], fields["worker"]) == ("done", "2/3", "w1")
    assert (fields["data"], fields["result"]) == (r"a\x1b[2J\nstate", r"\xff")
    assert "broken" in fields["last error"]
    task = json.loads(run("task", "show", "/q", "t", "--json").stdout)
    assert (task["data"], base64.b64decode(task["result_base64"])) == ("a\x1b[2J\nstate", b"\xff")
    assert fields["ended"] == task["ended"] < task["kept_until"]


def test_task_show_does_not_wait_and_reports_a_missing_task(run):
    run("task", "submit", "/later", "x", "--id", "t", "--delay", "1h")
    assert "not before" in run("task", "show", "/later", "t").stdout
    assert run("task", "show", "/later", "other", code=4).stdout == ""
    assert "queue /nothing" in run("task", "show", "/nothing", "t", code=4).stderr
    assert "does not exist" in run("task", "list", "/nothing").stderr


def test_limit_cuts_the_list_and_says_so(run, endpoint):
    keys = [f"/many/{n:03}" for n in range(70)]  # more than the first page
    with client.Client(endpoint) as etcd:
        revisions = [etcd.put(key.encode()).header.revision for key in keys]
    for limit in (1, 64, 69, 70, 71):
        done = run("get", "/many/", "--prefix", "--limit", limit, "--json")
        assert [entry["key"] for entry in objects(done.stdout)] == keys[:limit]
        assert ("more keys exist" in done.stderr) == (limit < 70)
    done = run("get", "/many/", "--prefix", "--keys", "--limit", 2, "--at", revisions[1])
    assert (done.stdout.split(), done.stderr) == (keys[:2], "")
    assert len(run("history", "/many/", "--to", revisions[2]).stdout.splitlines()) == 3


@pytest.mark.parametrize("words", [
    ["get", "--limit", "1"], ["get", "--prefix", "--limit", "0"], ["get", "--prefix", "--limit", ""],
    ["get", "--from", ""], ["get", "--key-file", "k"], ["history", "--history", "1"], ["history", "--to", "soon"],
])
def test_wrong_flags_are_wrong_usage(run, words):
    run(*words, "/a", code=2)


def test_member_that_never_started_is_removed_by_the_printed_id(run):
    port = harness.Port()
    added = json.loads(run("member", "add", "new", "--peer-urls", port.address, "--learner", "--json").stdout)
    assert added["id"] in run("member", "remove", "new", code=4).stderr
    run("member", "remove", added["id"])
    port.release()


def test_help_explains_a_subcommand():
    text = witan("help", "task", "submit")
    assert "--endpoints" in text and text == witan("task", "submit", "--help")


@pytest.mark.long
def test_help_equals_the_help_flag_of_every_command():
    pending = [[]]
    while pending:
        words = pending.pop()
        assert witan("help", *words) == witan(*words, "--help") != ""
        if words not in (["consul"], ["proxy"], ["etcd"], ["check"]):
            pending += [[*words, part["name"]] for part in json.loads(witan("help", *words, "--json"))["commands"]]
    for name in re.findall(r"^  (\S.*?)  ", witan("help", "consul"), re.MULTILINE):
        assert f"consul {name}" in witan("help", "consul", *name.split())
    assert "kv get" in witan("help", "consul", "kv")
    assert witan("help", "del") == witan("help", "delete")
    assert "remove --json" in witan("help", "consul", "--json", code=2)


@pytest.mark.parametrize("path", ["", "task", "auth user", "put", "etcd", "consul", "consul kv", "consul kv put"])
def test_help_rejects_an_unknown_name(path):
    assert "unknown command 'nothing'" in witan("help", *path.split(), "nothing", code=2)


@pytest.mark.parametrize("line,word", [("help ta", "task"), ("help task sh", "show"), ("get --li", "--limit")])
def test_new_words_are_completed(line, word):
    script = witan("completion", "bash") + f"COMP_WORDS=(witan {line}); COMP_CWORD={len(line.split())}\n"
    done = subprocess.run(["bash", "--norc"], input=script + '_witan; echo "${COMPREPLY[*]}"', capture_output=True,
                          text=True, check=True)
    assert done.stdout.split() == [word]


@pytest.fixture(scope="module")
def backups(tmp_path_factory):
    """The directory with the backups of a stopped cluster, which has compacted twice, and its former address."""
    folder = tmp_path_factory.mktemp("backups")
    witan("key", folder / "key")
    with harness.Cluster("witan", 1, folder / "cluster") as cluster:
        def live(*words, code=0):
            return witan(*words, code=code, endpoints=cluster[0].endpoint)
        assert live("put", "/a/x", "one") == "revision 2\n"
        live("put", "/a/y", "kept")
        live("put", "/a/x", "two")
        live("archive", folder / "archive", "--once")
        assert harness.etcdctl(cluster.endpoints, "compact", "3").code == 0
        live("delete", "/a/x")
        live("put", "/a/z", "last")
        live("backup", folder / "file.db")
        assert harness.etcdctl(cluster.endpoints, "compact", "6").code == 0
        live("archive", folder / "archive", "--once")
        live("archive", folder / "sealed", "--once", "--key-file", folder / "key")
        assert "compacted" in live("get", "/a/x", "--at", 4, code=1)
        return folder, cluster[0].endpoint


@pytest.fixture
def offline(backups, monkeypatch):
    folder, address = backups
    monkeypatch.chdir(folder)
    return lambda *words, code=0: run_witan(*words, code=code, endpoints=address)


@pytest.mark.parametrize("source", ["archive", "file.db"])
def test_get_reads_a_deleted_key_without_a_cluster(offline, source):
    offline("get", "/a/x", "--from", source, code=4)
    assert offline("get", "/a/x", "--from", source, "--at", 4).stdout == "two"
    assert offline("get", "/a/x", "--from", source, "--to", 3).stdout == "one"
    [change] = objects(offline("history", "/a/", "--from", source, "--since", 3, "--to", 4, "--json").stdout)
    entry = json.loads(offline("get", "/a/x", "--from", source, "--at", change["time"], "--json").stdout)
    assert entry == {"key": "/a/x", "value": "two", "create_revision": 2, "mod_revision": 4, "version": 2}
    assert offline("get", "", "--prefix", "--from", source).stdout == "/a/y\tkept\n/a/z\tlast\n"
    done = offline("get", "/a/", "--prefix", "--limit", 1, "--from", source)
    assert done.stdout == "/a/y\tkept\n" and "more keys exist" in done.stderr
    offline("get", "/a/y", "--from", source, "--at", 7, code=1)


def test_history_of_an_archive_passes_compactions(offline):
    changes = objects(offline("history", "/a/", "--from", "archive", "--json").stdout)
    assert [change["revision"] for change in changes] == [2, 3, 4, 5, 6]
    assert (changes[3]["type"], changes[3]["value"]) == ("delete", "two")
    for since, first in ((2, 1), (changes[2]["time"], 3), ("1h", 0)):
        done = offline("history", "/a/", "--from", "archive", "--since", since, "--json")
        assert objects(done.stdout) == changes[first:]


def test_history_of_a_file_names_its_start(offline):
    done = offline("history", "/a/", "--from", "file.db")
    assert len(done.stdout.splitlines()) == 3 and "lacks the changes of revision 3" in done.stderr
    assert "compacted" in offline("history", "/a/", "--from", "file.db", "--since", 2, code=1).stderr


@pytest.mark.parametrize("command", ["get", "history"])
def test_unreadable_backup_is_an_error_and_no_missing_key(offline, tmp_path, command):
    shutil.copytree("archive", tmp_path / "archive")
    shutil.copy("file.db", tmp_path)
    newest = max(tmp_path.glob("archive/*.entries"))
    for file in (newest, tmp_path / "file.db"):
        file.write_bytes(file.read_bytes()[:-1])
    for source, text in (("absent", "absent"), (tmp_path, "is no archive"), (tmp_path / "archive", newest.name),
                         (tmp_path / "file.db", "file.db"), ("sealed", "--key-file")):
        done = offline(command, "/a/y", "--from", source, code=1)
        error = done.stderr.replace("--endpoints has no effect with --from", "")
        assert done.stdout == "" and text in error and "--endpoints" not in error
    assert "kept" in offline(command, "/a/y", "--from", tmp_path / "archive", "--to", 4).stdout
    offline(command, "/a/y", "--from", "sealed", "--key-file", "key")


@pytest.mark.long
def test_backups_are_read_from_a_bucket(run, endpoint, tmp_path):
    try:
        store = object_store.Store(tmp_path)
    except conda_forge.Missing as missing:
        pytest.skip(str(missing))
    try:
        store.start()
        env = object_store.variables(store.address, WITAN_ENDPOINTS=endpoint)
        run("put", "/bucket", "saved")
        witan("backup", "s3://backups/file.db", env=env)
        witan("archive", "s3://backups/archive", "--once", "--interval", "200ms", env=env)
        run("delete", "/bucket")
        for url in ("s3://backups/file.db", "s3://backups/archive"):
            assert witan("get", "/bucket", "--from", url, env=env) == "saved"
            assert len(witan("history", "/bucket", "--from", url, env=env).splitlines()) == 1
        witan("get", "/bucket", "--from", "s3://backups/absent", env=env, code=1)
    finally:
        store.kill()
