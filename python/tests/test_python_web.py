"""The examples of docs/learn/python-web.md in the real servers."""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

import harness
import python_package
import virtual_environments
from helpers import unpack_page
from waiting import eventually

# The servers give up a worker that starts slowly, as it can beside other tests.
PATIENCE = {"uvicorn": "--timeout-worker-healthcheck=120", "gunicorn": "--timeout=120"}


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    is_debians = sys.prefix == "/usr"  # other Pythons are temporary
    folder = python_package.BUILD / "web" if is_debians else tmp_path_factory.mktemp("web")
    return virtual_environments.with_packages(folder, pathlib.Path(__file__).with_name("web_requirements.txt"))


@contextlib.contextmanager
def serving(words, folder):
    server = subprocess.Popen(words, cwd=folder, start_new_session=True, env=os.environ | {"HOME": str(folder)})
    try:
        yield server
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(server.pid, signal.SIGKILL)
        server.wait()


def fetch(port, path, body=None):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"http://{port.address}{path}", body, timeout=60) as response:
        return json.load(response)


def workers_of(client):
    return {int(instance.id.removeprefix("web-")) for instance in client.service("web").instances}


def await_workers(client, old):
    return eventually(lambda: len(new := workers_of(client)) == 2 and not new & old and new, 120)


def check_push(client, port, workers, limit):
    admin, answered = client.config_admin("/config/limit"), set()

    def have_all_answered():
        with ThreadPoolExecutor(8) as pool:
            answers = list(pool.map(lambda _: fetch(port, "/limit"), range(8)))
        assert {answer["limit"] for answer in answers} == {limit}
        answered.update(answer["worker"] for answer in answers)
        return answered == workers

    admin.push(str(limit))
    eventually(have_all_answered, 60, ignoring=urllib.error.URLError)


@pytest.mark.parametrize("rounds", [1, pytest.param(50, marks=pytest.mark.accept)])
@pytest.mark.parametrize("name", PATIENCE)
def test_reloads_and_shutdowns_leave_nothing(client, witan_server, programs, tmp_path, name, rounds):
    """The TTL is longer than any wait, so only a release can free a lock or an instance."""
    port = harness.Port()
    places = {"127.0.0.1:2379": witan_server.endpoint, "8000": str(port.number), "ttl=10": "ttl=3600"}
    [words] = [line.split() for line in unpack_page("python-web.md", tmp_path, places) if line.startswith(name)]
    for number in range(rounds):
        with serving([programs / name, *words[1:], PATIENCE[name]], tmp_path) as server:
            workers = await_workers(client, set())
            check_push(client, port, workers, 2 * number)
            server.send_signal(signal.SIGHUP)
            check_push(client, port, await_workers(client, workers), 2 * number + 1)
            eventually(lambda: len(client.list("/locks/")) == 2)
            if name == "uvicorn":
                fetch(port, "/users/new", b"")
                eventually(lambda: client.pop("/welcomed/new"))
            server.terminate()
            server.wait(120)
        assert client.list("/locks/") == [] and workers_of(client) == set()
        assert client.config_admin("/config/limit").status().followers == []
