"""Backups and archives at s3://, in a real object store."""

import contextlib
import http.client
import itertools
import json
import random
import re
import signal
import ssl
import subprocess
import threading
import time
import urllib.parse

import pytest

import client
import consul_server
import harness
from clients.commands import witan
from clusters.tunnel import tunnel_from
from foreign import conda_forge, object_store
from foreign.object_store import KEY, SECRET, relay, variables
from waiting import eventually, wait_for

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    try:
        started = object_store.Store(tmp_path_factory.mktemp("store"))
    except conda_forge.Missing as missing:
        pytest.skip(str(missing))
    try:
        started.start()
        yield started
    finally:
        started.kill()


@pytest.fixture
def member(tmp_path):
    with consul_server.cluster(1, tmp_path) as cluster:
        yield cluster[0]


@pytest.fixture
def run(store, member):
    """Keywords are variables."""
    def command(*words, code=0, address=store.address, **changed):
        return witan(*words, code=code, env=variables(address, WITAN_ENDPOINTS=member.endpoint, **changed))
    return command


def archiver(url, address, member, *flags):
    words = ["archive", url, "--endpoints", member.endpoint, "--interval", "200ms", *flags]
    return harness.RunningProcess([harness.require_witan(), *words], interactive=False, env=variables(address))


def fill(etcd):
    """Writes enough for three parts, and closes the client."""
    values = {b"/big/%d" % n: random.Random(n).randbytes(1 << 20) for n in range(18)}
    with etcd:
        for key, value in values.items():
            etcd.put(key, value)
    return values


def names(store, prefix):
    return re.findall("<Key>(.*?)</Key>", store.call("GET", f"/backups?list-type=2&prefix={prefix}%2F"))


@pytest.mark.parametrize("command", [*harness.in_variants_run(["backup"]),
                                     ["archive", "--once", "--interval", "200ms"]])
def test_restore_and_undo_bring_back_equal_data(store, make_recommended, command):
    cluster, url = make_recommended(), f"s3://backups/a b+&\u00e4%/{command[0]}"
    app, keeper = cluster.grant("app", "--write", "/big/"), cluster.grant("archiver", "--backup")
    for machine in (keeper, cluster.operator, *cluster.members):
        machine.variables = variables(tunnel_from(machine, store.address)) | machine.variables
    values = fill(app.etcd())

    def has_all_values():
        return {one.key: one.value for one in app.etcd().prefix(b"/big/").kvs} == values

    keeper.witan(*command, url)
    app.witan("delete", "/big/1")
    cluster.operator.witan("undo", "/big/1", "--from", url, "--yes")
    assert has_all_values()
    cluster.members[0].wipe()
    cluster.start(f"--restore-from '{url}' --hold-writes 100ms")
    assert has_all_values()


def test_mistakes_and_a_second_archiver_delete_nothing(run, store, member, tmp_path):
    url = "s3://backups/mistakes"
    with archiver(url, store.address, member) as first:
        wait_for(first, "full backup")
        assert "give each archiver its own prefix" in run("archive", url, "--keep", "1s", code=1)
        assert first.interrupt() == 0
    before = names(store, "mistakes")
    run("key", tmp_path / "key")
    assert "not encrypted" in run("archive", url, "--keep", "1s", "--key-file", tmp_path / "key", code=1)
    assert "no name for a backup" in run("backup", url, code=1)
    assert "TMPDIR" in run("backup", url + "/b.db", TMPDIR="/dev/null", code=1)
    assert "NoSuchKey" in run("restore", url + "x", "--dry-run", code=1)
    for command in (["archive"], ["backup"], ["restore", "--dry-run"], ["undo", "/", "--from"]):
        assert "check AWS_SECRET_ACCESS_KEY" in run(*command, url, AWS_SECRET_ACCESS_KEY="wrong", code=1)
        assert re.search("no credentials.*Instance roles", run(*command, url, AWS_ACCESS_KEY_ID="", code=1))
        assert "create the bucket" in run(*command, "s3://misspelt/a", code=1)
    assert names(store, "mistakes") == before != []


def test_misspelt_url_and_foreign_lock_write_nothing(run, store, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for url in ("S3://backups/a", "s3:/backups/a", "s3:backups", "https://store/backups"):
        assert "write s3://BUCKET/PREFIX" in run("archive", url, "--once", code=1)
    assert not list(tmp_path.glob("*:*"))
    (tmp_path / "s3:old").mkdir()
    run("archive", "s3:old", "--once")
    store.call("PUT", "/backups/foreign/lock", "-d", "mine")
    assert "belongs to another program" in run("archive", "s3://backups/foreign", "--once", code=1)
    assert store.call("GET", "/backups/foreign/lock") == "mine"


def test_second_signal_ends_the_archiver_of_a_frozen_store(store, member):
    with archiver("s3://backups/hanging", store.address, member) as running:
        wait_for(running, "full backup")
        store.process.send_signal(signal.SIGSTOP)
        try:
            running.process.terminate()
            wait_for(running, "a second signal")
            assert running.interrupt() == 1
        finally:
            store.process.send_signal(signal.SIGCONT)


def test_archiver_outlasts_an_outage_and_reports_no_backup_meanwhile(run, store, member):
    def age_s():
        page = consul_server.call(member.endpoint, "GET", "/metrics").text
        return float(page.split("\nwitan_backup_age_seconds ")[1].split()[0])

    url = "s3://backups/outage"
    with archiver(url, store.address, member) as running:
        eventually(lambda: [age_s()], ignoring=IndexError)
        store.kill()
        try:
            revision = json.loads(run("put", "during", "outage", "--json"))["revision"]
            wait_for(running, "falls behind")
            eventually(lambda: age_s() > 40, 60)  # reports are due every 30 s
        finally:
            store.start()
        eventually(lambda: age_s() < 40, 90)
        assert running.interrupt() == 0
    # The archiver's reports to the cluster take revisions too.
    assert json.loads(run("restore", url, "--dry-run", "--json"))["revision"] >= revision
    assert "all files are whole" in run("archive", url, "--verify")


def test_file_that_cannot_be_fetched_is_not_called_damaged(run, store):
    def refuse_full_backups(request, _):
        return (503, "") if request.command == "GET" and request.path.endswith(".full") else None

    once = ("archive", "s3://backups/unfetched", "--once", "--interval", "200ms")
    run(*once)
    run("put", "a", "b")
    run(*once)
    before = names(store, "unfetched")
    with relay(store, refuse_full_backups) as address:
        said = run(*once, address=address, code=1)
    assert "503" in said and "new full backup" not in said and names(store, "unfetched") == before


def refusal(name, status=403):
    return status, f"<Error><Code>{name}</Code></Error>"


@pytest.mark.parametrize("outage_s", [3.5, pytest.param(65, marks=pytest.mark.soak)])
def test_restore_fetches_a_bounded_number_of_files_and_outlasts_an_outage(run, store, member, tmp_path, outage_s):
    url, folder, asked = f"s3://backups/slow{outage_s}", tmp_path / "archive", {}

    def fail_for_a_while(request, _):
        if not request.path.endswith(".entries") or (asked and time.monotonic() > min(asked.values()) + outage_s):
            return None
        asked.setdefault(request.path, time.monotonic())
        return refusal("SlowDown", 503)

    for number in range(20):
        revision = json.loads(run("put", "a", number, "--json"))["revision"]
        run("archive", folder, "--once")
    store.call("PUT", f"{url[4:]}/", "-T", "{" + ",".join(map(str, folder.iterdir())) + "}")
    with relay(store, fail_for_a_while) as address:
        done = subprocess.run([harness.require_witan(), "restore", url, "--dry-run", "--json"], env=variables(address),
                              capture_output=True, text=True, check=True)
    assert json.loads(done.stdout)["revision"] == revision and len(asked) == 16
    assert done.stderr.count("trying again") >= outage_s // 15


def test_archiver_needs_no_deletion_and_fails_without_its_last_upload(run, store, member):
    url, refused = "s3://backups/undeletable", {"DELETE": refusal("AccessDenied")}
    with relay(store, lambda request, _: refused.get(request.command)) as address:
        run("archive", url, "--once", "--interval", "200ms", address=address)
        with archiver(url, address, member, "--keep", "1s", "--full-every", "1s") as running:
            eventually(lambda: run("put", "a", "b", "--json") and str(names(store, "undeletable")).count(".full") > 1)
            wait_for(running, "the old files stay")
            refused["PUT"] = refusal("QuotaExceeded")
            run("put", "a", "late")
            assert running.interrupt() == 1
            wait_for(running, "may lack the last changes")
    assert "all files are whole" in run("archive", url, "--verify")


def test_store_that_fails_a_rewrite_or_a_download_gets_no_success(run, store, member):
    writes = itertools.count()
    with relay(store, lambda request, _: request.command == "PUT" and next(writes) and refusal("Locked")) as address:
        assert "overwrite its lock" in run("archive", "s3://backups/once", "--once", address=address, code=1)
    uploaded, answer = set(), (206, "other bytes")

    def spoil_downloads(request, _):
        if request.command == "PUT" and not request.path.endswith("lock"):
            uploaded.add(request.path)
        return request.command == "GET" and request.path in uploaded and answer

    with relay(store, spoil_downloads) as address:
        for words in (["backup"], ["archive", "--once", "--interval", "200ms"]):
            said = run(*words, f"s3://backups/spoilt-{words[0]}", address=address, code=1)
            assert "cannot be read back" in said and "verified" not in said
        assert "no backup yet" in run("status")
        answer = refusal("AccessDenied")
        done = subprocess.run([harness.require_witan(), "backup", "s3://backups/blind", "--endpoints", member.endpoint],
                              env=variables(address), capture_output=True, text=True, check=True)
        assert "the upload is not verified" in done.stderr


def test_kill_during_an_upload_leaves_no_file_and_no_parts(run, store, member):
    url, uploading, killed = "s3://backups/killed", threading.Event(), threading.Event()

    def hold_second_part(request, _):
        if "partNumber=2" in request.path:
            uploading.set()
            killed.wait(60)

    fill(client.Client(member.endpoint))
    with relay(store, hold_second_part) as address:
        with archiver(url, address, member):
            assert uploading.wait(60)
        killed.set()
    assert "killed/" in store.call("GET", "/backups?uploads=")
    assert not any(name.endswith(".full") for name in names(store, "killed"))
    assert "no backup yet" in run("status")
    run("archive", url, "--once", "--interval", "200ms")
    assert "killed/" not in store.call("GET", "/backups?uploads=")
    assert "all files are whole" in run("archive", url, "--verify")


def test_frozen_archiver_ends_when_another_one_has_taken_over(run, store, member):
    url = "s3://backups/frozen"
    with archiver(url, store.address, member) as frozen:
        wait_for(frozen, "full backup")
        frozen.process.send_signal(signal.SIGSTOP)
        time.sleep(1)  # a renewal may be on its way
        run("archive", url, "--once", "--interval", "200ms")
        run("put", "a", "b")
        frozen.process.send_signal(signal.SIGCONT)
        wait_for(frozen, "another archiver has taken")
        assert frozen.wait() == 1


def test_retention_reads_all_pages_and_spares_foreign_objects(run, store, member):
    url = "s3://backups/paged"
    store.call("PUT", "/backups/paged/-[1-1100]", "-d", "foreign")  # sorted before the archive
    with archiver(url, store.address, member, "--keep", "1s", "--full-every", "1s") as running:
        for _ in range(10):
            run("put", "a", "b")
            time.sleep(0.5)
        wait_for(running, "beyond --keep")
        assert running.interrupt() == 0
    assert "all files are whole" in run("archive", url, "--verify")
    assert store.call("GET", "/backups/paged/-[1-1100]") == "foreign" * 1100


def test_profile_names_the_keys_the_endpoint_and_its_authority(run, store, tmp_path):
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=store", "-keyout", "key",
                    "-out", "cert", "-addext", "subjectAltName=IP:127.0.0.1"], cwd=tmp_path, check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "cert", tmp_path / "key")
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws/credentials").write_text(
        f"\ufeff[ops]\r\naws_access_key_id={KEY}\r\naws_secret_access_key = {SECRET} # new\r\n")
    with relay(store, lambda *_: None, tls) as address:
        config = f"[services own]\ns3 =\n  endpoint_url = https://{address}\n[profile ops]\nservices = own\n"
        # A request to any other endpoint fails at this proxy.
        own = {"HOME": str(tmp_path), "AWS_PROFILE": "ops", "AWS_ACCESS_KEY_ID": "", "AWS_ENDPOINT_URL": "",
               "https_proxy": address, "no_proxy": "127.0.0.1"}
        (tmp_path / ".aws/config").write_text(config)
        assert "AWS_CA_BUNDLE" in run("backup", "s3://backups/profile.db", code=1, **own)
        (tmp_path / ".aws/config").write_text(f"{config}ca_bundle = {tmp_path}/cert\n")
        run("backup", "s3://backups/profile.db", **own)
        own |= {"AWS_PROFILE": "", "AWS_DEFAULT_PROFILE": "ops\n", "AWS_REGION": "us-east-1\n"}
        run("restore", "s3://backups/profile.db", "--dry-run", **own)


def test_web_identity_is_exchanged_again_when_its_credentials_expire(run, store, tmp_path):
    token, forms = tmp_path / "token", []

    def token_service(request, body):
        if request.headers["x-amz-security-token"] == "old":
            token.write_text("second")
            return 400, "<Error><Code>ExpiredToken</Code></Error>"
        if request.path != "/":
            return None
        forms.append(dict(urllib.parse.parse_qsl(body.decode())))
        session = "old" if len(forms) == 1 else ""  # the store accepts only sessions of its own
        return 200, (f"<Response><Result><Credentials><AccessKeyId>{KEY}</AccessKeyId><SecretAccessKey>{SECRET}"
                     f"</SecretAccessKey><SessionToken>{session}</SessionToken></Credentials></Result></Response>")

    token.write_text("first\n")
    with relay(store, token_service) as address:
        run("backup", "s3://backups/identity.db", address=address, AWS_ACCESS_KEY_ID="", AWS_ROLE_ARN="arn:a/b",
            AWS_WEB_IDENTITY_TOKEN_FILE=str(token))
    assert [(one["RoleArn"], one["WebIdentityToken"]) for one in forms] == [("arn:a/b", "first"), ("arn:a/b", "second")]


def test_text_stays_in_the_bucket(run, store):
    store.call("PUT", "/backups/text/secret", "-d", "a key")
    assert json.loads(run("backup", "s3://backups/text/secret", "--json"))["kept"].endswith("/secret.kept-text")
    assert store.call("GET", "/backups/text/secret.kept-text") == "a key"


@pytest.mark.parametrize("is_stored", [True, False])
def test_object_decides_after_the_last_answer_of_an_upload_is_lost(run, store, member, is_stored):
    fill(client.Client(member.endpoint))
    completions = []

    def lose_the_answer(request, body):
        if request.command != "POST" or "uploadId" not in request.path:
            return None
        completions.append(body)
        if len(completions) > 1:
            return 404, "<Error><Code>NoSuchUpload</Code></Error>"
        if is_stored:
            with contextlib.closing(http.client.HTTPConnection(store.address)) as link:
                link.request("POST", request.path, body, dict(request.headers))
                link.getresponse().read()
        return 504, ""

    with relay(store, lose_the_answer) as address:
        printed = run("backup", f"s3://backups/lost-{is_stored}.db", address=address, code=0 if is_stored else 1)
    assert len(completions) == 2 and ("NoSuchUpload" in printed) != is_stored


def test_backup_of_another_cluster_stays_in_the_bucket(run, store, make_cluster):
    url, other = "s3://backups/two/b.db", ("--endpoints", make_cluster(1).endpoints)
    run("put", "colour", "blue")
    reports = [json.loads(run("backup", url, "--json", *flags)) for flags in ((), (), other, other)]
    assert len(names(store, "two")) == 2 and run("get", "colour", "--from", reports[2]["kept"]) == "blue"

    def deny_reading(request, _):
        if request.command == "GET" and "?" not in request.path:
            return 403, "<Error><Code>AccessDenied</Code></Error>"
        return None

    with relay(store, deny_reading) as address:
        assert "grant s3:GetObject" in run("backup", url, address=address, code=1)
    assert len(names(store, "two")) == 2


@pytest.mark.parametrize("spoilt, whole, colour", [("b.db.new", "b.db", "old"), ("b.db", "b.db.new", "new")])
def test_bucket_has_a_verified_backup_while_an_object_is_replaced(run, store, spoilt, whole, colour):
    folder = f"/backups/replaced-{colour}"

    def store_other_bytes(request, _):
        if request.command != "PUT" or not request.path.endswith(spoilt):
            return None
        store.call("PUT", request.path, "-d", "other bytes")
        return 200, ""

    run("put", "colour", "old")
    run("backup", f"s3:/{folder}/b.db")
    run("put", "colour", "new")
    with relay(store, store_other_bytes) as address:
        assert "cannot be read back" in run("backup", f"s3:/{folder}/b.db", address=address, code=1)
    assert run("get", "colour", "--from", f"s3:/{folder}/{whole}") == colour
