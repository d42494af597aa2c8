"""Files that people write are read alike in the forms that editors save, or refused with file, line and cause."""

import json
import pathlib
import subprocess

import pytest

import harness
import secure_etcd
from clients.commands import run_witan
from waiting import eventually

FORMS = {
    "windows": lambda text: "\ufeff" + text.replace("\n", "\r\n"),
    "cr": lambda text: text.replace("\n", "\r"),
    "blank-lines": lambda text: "\n" + text.replace("\n", "\n \t\n\n"),
    "joined-with-cat": lambda text: text.rstrip().replace("\n", "\n\ufeff"),
}
KEY = "0123456789abcdef" * 4


@pytest.fixture(autouse=True)
def _in_own_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(name, contents):
    path = pathlib.Path(name)
    path.touch(0o600)
    path.write_bytes(contents.encode() if isinstance(contents, str) else contents)
    return name


@pytest.fixture(params=FORMS)
def save(request):
    return lambda name, text: write(name, FORMS[request.param](text))


def isolated(*words):
    """A server that starts by mistake uses no default port."""
    env = {f"WITAN_{api}_LISTEN": "off" for api in ("ETCD", "ZOOKEEPER", "DNS")}
    port = harness.Port()
    env |= {"WITAN_CONSUL_LISTEN": "127.0.0.1:0", "WITAN_PEER_LISTEN": port.address, "CONSUL_HTTP_ADDR": port.address}
    return run_witan(*words, env=env)


def refusal(*words):
    done = isolated(*words)
    assert done.returncode in (1, 2), done
    return done.stderr


def test_settings_definitions_and_input_of_commands(save, make_consul):
    def service(name):
        return save(name + ".json", json.dumps({"service": {"name": name}}, indent=1) + "\n")

    save("w.toml", f"# [a.b] 'c\nconsul-datacenter = '''east'''\n'consul-definitions' = \"{service('wéb')}\" # ä\n")
    server = make_consul(1, "--config=w.toml")[0]
    address = f"-http-addr={server.consul_listen}"
    assert server.get("/v1/catalog/datacenters").json == ["east"]
    assert isolated("consul", "services", "register", address, service("db")).returncode == 0
    eventually(lambda: {"wéb", "db"} <= set(server.get("/v1/catalog/services").json))
    entries = save("kv.json", '[\n{"key": "a", "value": "eA=="}\n]\n')
    assert isolated("consul", "kv", "import", address, "@" + entries).stdout == "Imported: a\n"
    isolated("consul", "kv", "put", address, "raw", "@" + entries)
    assert server.get("/v1/kv/raw?raw").body == pathlib.Path(entries).read_bytes()


def test_hcl_with_comments_and_a_heredoc(save):
    text = '/* a\n*/ data_dir = "d" // b\nbind_addr = "127.0.0.1"\nui_dir = <<-END\n  a\n  END\nserver = true\n'
    done = isolated("consul", "validate", save("a.hcl", text))
    assert done.stdout == "Configuration is valid!\n", done


def test_files_of_zookeeper_and_its_script(save):
    client, peer = harness.Port(), harness.Port()
    save("zoo.cfg", "dataDir=.\n# a\ninitLimit=5\nsyncLimit=2\nstandaloneEnabled=false\ndynamicConfigFile=servers\n")
    save("servers", f"server.7={peer.address}:1;{client.address}\n")
    save("myid", "7\n")
    save("jaas", 'Server { // a\norg.apache.zookeeper.server.auth.DigestLoginModule required\nuser_a="b";\n};\n')
    argv = [harness.require_witan(), "zookeeper", "zoo.cfg", "-Djava.security.auth.login.config=jaas"]
    with harness.RunningProcess(argv) as server:
        while "ready to serve" not in server.line(harness.READY_TIMEOUT_S):
            pass
        assert "member 7 in ./witan" in server.lines[0]
        assert "ACLs cannot name SASL users" in server.lines[1]
        script = harness.REPOSITORY / "src/program/main/zkServer.sh"
        assert "Mode: " in subprocess.check_output(["bash", script, "status", "./zoo.cfg"], text=True)


def test_first_and_last_sasl_user_have_the_same_name(save):
    users = save("users", "alice:1\n  # comment\nalice:2\n")
    assert "the user alice exists twice" in refusal("serve", "--zookeeper-sasl-users", users)


def test_members_agree_on_a_key_in_all_forms(make_cluster):
    members = make_cluster(len(FORMS), start=False)
    for member, (name, form) in zip(members.servers, FORMS.items(), strict=True):
        member.options = harness.Options(extra=("--cluster-key-file", write(name, form(f"# a\n{KEY}\n"))))
    for member in members.start().servers:
        assert harness.etcdctl(member.endpoint, "put", "a", "1").out == "OK\n"


@pytest.mark.parametrize("before", [KEY, KEY + "\n", KEY + "\n# comment"], ids=["open", "ended", "comment"])
def test_appended_key_gets_its_own_line(before):
    with open(write("key", before), "a") as file:
        subprocess.run([harness.require_witan(), "key"], stdout=file, check=True)
    *old, new = pathlib.Path("key").read_text().splitlines()
    assert (old, len(new)) == (before.splitlines(), 64)


def test_joined_keys_are_one_key_with_a_warning(make_cluster):
    member = make_cluster(1, extra=("--cluster-key-file", write("key", KEY * 2)))[0]
    assert "line 1 is used as one key of 128 digits" in member.output.text()


def test_certificates_and_private_keys(tmp_path):
    with secure_etcd.running(tmp_path) as server:
        certificate, key = server.certificate.read_text(), server.key.read_text()
        for name, form in FORMS.items():
            write(name, form(certificate.rstrip() + certificate + key))
            files = [f"--{flag}={name}" for flag in ("cacert", "cert", "key")]
            done = isolated("put", "a", "1", "--endpoints", server.address, "--user", server.user, *files)
            assert done.returncode == 0, done
        write("wide", certificate.encode("utf-16"))
        assert "UTF-16" in refusal("get", "a", "--endpoints", server.address, "--cacert=wide")


JSON_READERS = ["serve --consul-definitions {}", "consul agent -dev -config-file {}", "consul services register {}"]
READERS = [
    *JSON_READERS,
    "serve --config {}",
    "serve --zookeeper-sasl-users {}",
    "serve --cluster-key-file {}",
    "zookeeper {}",
]
IMPORT = "consul kv import @{}"


@pytest.mark.parametrize("command", [*READERS, IMPORT])
def test_other_encodings_are_refused(command):
    for encoding in ("utf-16", "utf-16-be", "utf-32"):
        text = refusal(*command.format(write("wide", "# a\n".encode(encoding))).split())
        assert "wide" in text and "line 1" in text and "UTF-16" in text


@pytest.mark.parametrize("command", [
    *JSON_READERS, IMPORT, "serve --config {}", "serve --zookeeper-sasl-users {}", "serve --cluster {}",
    "etcd --config-file {}", "get a --context ./{}", "consul acl policy create -name p -rules @{}",
    "consul acl bootstrap {}", "consul acl set-agent-token agent @{}", "consul config write {}",
    "consul intention create -file {}", "consul connect ca set-config -config-file {}", "consul members -token-file {}",
])
def test_invalid_utf8_is_rejected_with_file_and_line(command):
    text = refusal(*command.format(write("ansi", "# a\r\n\r\n# Gehälter\r\n".encode("cp1252"))).split())
    assert "ansi" in text and "line 3 is not valid UTF-8" in text


def test_empty_file_does_not_replace_the_rules_of_a_policy():
    assert "-rules is empty" in refusal("consul", "acl", "policy", "create", "-name=p", "-rules=@" + write("e", "\n"))


def test_only_the_properties_of_zookeeper_may_be_latin1():
    write("zoo.cfg", "# Gehälter\ndataDir=data\nclientPort=2181\n".encode("latin-1"))
    assert isolated("check", "zookeeper", "zoo.cfg").returncode == 0
    write("jaas.conf", 'Server {\n M required user_a="ä";\n};'.encode("latin-1"))
    done = isolated("check", "zookeeper", "-Djava.security.auth.login.config=jaas.conf", "zoo.cfg")
    assert "jaas.conf: line 2 is not valid UTF-8" in done.stdout + done.stderr


def test_policies_and_passwords_are_not_stored_with_other_characters(recommended):
    operator = recommended.operator
    body = '{"Name": "p",\n"Rules": "key \\"gehälter\\" { policy = \\"deny\\" }"}'.encode("cp1252")
    rejected = operator.consul("PUT", "/v1/acl/policy", body)
    assert (rejected.status, "line 2 is not valid UTF-8" in rejected.text) == (400, True)
    (operator.folder / "password").write_bytes("pässword\n".encode("cp1252"))
    assert "password: line 1 is not valid UTF-8" in operator.run("witan auth user add ann --password-file password", 1)


@pytest.mark.parametrize("command", READERS)
def test_size_is_limited(command):
    with open(write("large", ""), "w") as file:
        file.truncate((16 << 20) + 1)
    assert "larger than 16 MiB" in refusal(*command.format("large").split())


def test_directory_is_not_an_empty_file():
    assert "Is a directory" in refusal("serve", "--config", ".")


@pytest.mark.parametrize("command", [*JSON_READERS, IMPORT])
def test_json_errors_name_file_and_line(command):
    for contents in ('{\r\n"service": {\r\n"name": "web",}\r\n}', "\n\n" + "[" * 100_000, "{\n}\n}\n"):
        text = refusal(*command.format(write("bad.json", contents)).split())
        assert "bad.json" in text and "line 3" in text


@pytest.mark.parametrize("command", JSON_READERS)
def test_invalid_definition_names_its_file_and_line(command):
    for name, contents in ("a.json", '{\r\n"service": {"port": 1}}'), ("a.hcl", "\ufeff# a\r\nservice { port = 1 }"):
        assert f"{name}, line 2: Missing service name" in refusal(*command.format(write(name, contents)).split())


DEEP = "a." * 100_000 + "a"


@pytest.mark.parametrize(
    "line",
    [DEEP + "=1", f"[{DEEP}]", f"a={{{DEEP}=1}}", "[=", "a=[}]", '"ä"=1', "a" * (8 << 20) + "=1", r'data-dir="\u0000"'],
    ids=lambda line: line[:8],
)
def test_malformed_toml_is_refused(line):
    assert "w.toml, line 2" in refusal("serve", "--config", write("w.toml", 'name = """a""""\n' + line))


def test_long_files_of_zookeeper_are_refused_quickly():
    assert "line 10001: at most 10000 settings" in refusal("zookeeper", write("zoo.cfg", "a\n" * 20_000))
    assert "dataDir is missing" in refusal("zookeeper", write("zoo.cfg", "a=" + "\\\\\\\n" * 1_000_000))


def test_spaces_and_comments_in_values_cause_warnings():
    write("zoo.cfg", "dataDir=data # comment\nclientPort=1\n")
    write("snapshot.1", "")  # ends the start after the warnings
    text = refusal("zookeeper", "zoo.cfg", "--data-dir=.", "--zookeeper-sasl-users", write("users", "alice:secret \n"))
    assert "line 1: the text from # on is part of dataDir" in text
    assert "spaces around the name or the password of 'alice'" in text and "secret" not in text


def test_brackets_in_an_argument_are_not_parsed():
    assert "witan lock a -- [[b,c]] d" in refusal("lock", "a", "[[b,c]]", "d")
