"""A call that its caller has given up does not arrive later."""

import subprocess
import sys

import pytest

PROGRAM = """
import subprocess, witan, witan.testing
def run(line):
    return subprocess.check_output(line, shell=True, text=True)
run("ip link set lo up")
with witan.testing.Server() as server, witan.Client(server.endpoint) as client:
    member = client.session().messenger("/g", id="m", listen="127.0.0.1:7555")
    member.handler("set")(lambda request: "ok")
    member.start()
    caller = client.session().messenger("/g")
    caller.call("set", "first", to="m")
    run("nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; }'")
    run("nft add rule ip cut in tcp dport 7555 drop")
    try:
        caller.call("set", "late", to="m", timeout=60)
    except witan.UnknownError:
        print("sockets that still send:", run("ss --tcp --no-header dport = :7555").split())
"""


@pytest.mark.accept
def test_broken_connection_leaves_no_call_in_the_kernel():
    output = subprocess.check_output(["unshare", "--net", sys.executable, "-c", PROGRAM], text=True, timeout=120)
    assert output == "sockets that still send: []\n"
