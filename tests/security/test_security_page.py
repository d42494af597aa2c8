"""The commands of by-hand.md give three secured members, on which a right for a prefix suffices for recipes."""

import os
import re
import subprocess
import sys

import pytest

import harness

PAGE = (harness.REPOSITORY / "docs/operate/by-hand.md").read_text()
# The page has fixed ports, so it runs in a network of its own. The members end with the script.
UNSHARE = ["unshare", "--net", "--pid", "--fork", "--kill-child"]

CHECKS = r"""
denied() { if "$@" > refusal 2>&1; then echo "not denied: $*"; exit 1; fi; grep -qi 'denied' refusal || ! cat refusal; }
APP="--endpoints 127.0.0.1:2379 --cacert certs/ca.pem --cert certs/app.pem --key certs/app.key"
"$PYTHON" - <<'END'
import kazoo.client, kazoo.exceptions, pytest
client = kazoo.client.KazooClient("127.0.0.1:2181", use_ssl=True, ca="certs/ca.pem", certfile="certs/app.pem",
                                  keyfile="certs/app.key")
client.start()
with client.Lock("/app/locks/a"), pytest.raises(kazoo.exceptions.NoAuthError):
    client.create("/other")
END
witan put /app/a 1 $APP
witan put /other secret $ROOT
test "$(witan get /app/a $APP)" = 1
denied witan get /other $APP
denied witan put /other 2 $APP
denied witan auth user list $APP
denied witan auth check app read /other $ROOT
until witan status $ROOT; do sleep 0.2; done
echo secret | witan auth user add viewer $ROOT
until witan status --user viewer:secret $APP; do sleep 0.2; done
witan status --token "$(echo secret | witan auth login viewer $APP)" $APP
if witan status --user viewer:wrong $APP 2> refusal; then exit 1; fi; grep -q 'invalid user ID or password' refusal
https() { curl -s -o /dev/null -w '%{http_code}' --cacert certs/ca.pem "$@" https://127.0.0.1:8500/v1/kv/a || true; }
test "$(https)" = 000
test "$(https --cert certs/app.pem --key certs/app.key)" = 403
test "$(https --cert certs/root.pem --key certs/root.key)" = 404
AS_APP="-s --cacert certs/ca.pem --cert certs/app.pem --key certs/app.key"
test "$(curl $AS_APP -X PUT -d 1 https://127.0.0.1:8500/v1/kv/app/a)" = true
test "$(curl $AS_APP https://127.0.0.2:8500/v1/kv/app/a?raw)" = 1
grep -q '"caller":"user app".*"target":"/other","outcome":"denied"' n1-audit.log

denied witan lock /recipe $APP -- true
witan auth role grant app readwrite /recipe/ --prefix $ROOT
witan lock /recipe $APP -- true
witan elect /recipe $APP -- true
witan task submit /recipe work $APP
witan config push --create /recipe /dev/null --allow-empty $APP
witan cert client stranger
if witan status ${APP//app./stranger.} 2> refusal; then exit 1; fi; grep -q 'needs a user' refusal
mv certs/app.pem replaced.pem
witan cert revoke replaced.pem
while witan get /app/a ${APP/certs?app.pem/replaced.pem} --timeout 1s; do sleep 0.2; done
echo all checks passed
"""


def commands():
    return re.search(r"## Three secured members.*?```sh\n(.*?)```", PAGE, re.S)[1]


def test_the_page_needs_at_most_ten_commands():
    assert len(commands().replace("\\\n", "").splitlines()) <= 10


def test_the_commands_of_the_page_secure_three_members(tmp_path):
    if subprocess.run([*UNSHARE, "true"], check=False).returncode != 0:
        pytest.skip("needs root, with the permission to create namespaces")
    (tmp_path / "witan").symlink_to(harness.require_witan())
    script = "ip link set lo up\n" + commands() + CHECKS
    environment = {"PATH": f"{tmp_path}:{os.defpath}:/usr/sbin", "PYTHON": sys.executable}
    done = subprocess.run([*UNSHARE, "bash", "-exc", script], cwd=tmp_path, env=environment, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=120, check=False)
    logs = "".join(path.read_text() for path in tmp_path.glob("n?.log"))
    assert done.stdout.endswith("all checks passed\n"), done.stdout + done.stderr + logs
