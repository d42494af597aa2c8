"""The examples of docs/learn/python-web.md in the real servers."""

import contextlib
import json
import os
import pathlib
import signal
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

import python_package
import virtual_environments
from helpers import application_of
from pages.page_commands import Page
from waiting import eventually

# The servers give up a worker that starts slowly, as it can beside other tests.
PATIENCE = {"uvicorn": "--timeout-worker-healthcheck=120", "gunicorn": "--timeout=120"}


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    is_debians = sys.prefix == "/usr"  # other Pythons are temporary
    folder = python_package.BUILD / "web" if is_debians else tmp_path_factory.mktemp("web")
    return virtual_environments.with_packages(folder, pathlib.Path(__file__).with_name("web_requirements.txt"))


@pytest.fixture
def page():
    """The TTL is longer than any wait, so only a release can free a lock or an instance."""
    page = Page("learn/python-web.md")
    page.text = page.text.replace("ttl=10", "ttl=3600")
    return page


@pytest.fixture
def deployment(page, tmp_path):
    with application_of(page, tmp_path) as both:
        yield both


@contextlib.contextmanager
def serving(app, words):
    server = app.popen(words, start_new_session=True)
    try:
        yield server
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(server.pid, signal.SIGKILL)
        server.wait()


def fetch(app, path, body=None):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with app.inside(), direct.open(f"http://127.0.0.1:8000{path}", body, timeout=60) as response:
        return json.load(response)


def workers_of(client):
    return {int(instance.id.removeprefix("web-")) for instance in client.service("web").instances}


def await_workers(client, old):
    return eventually(lambda: len(new := workers_of(client)) == 2 and not new & old and new, 120)


def check_push(client, app, workers, limit):
    admin, answered = client.config_admin("/config/limit"), set()

    def have_all_answered():
        with ThreadPoolExecutor(8) as pool:
            answers = list(pool.map(lambda _: fetch(app, "/limit"), range(8)))
        assert {answer["limit"] for answer in answers} == {limit}
        answered.update(answer["worker"] for answer in answers)
        return answered == workers

    admin.push(str(limit))
    eventually(have_all_answered, 60, ignoring=urllib.error.URLError)


@pytest.mark.parametrize("rounds", [1, pytest.param(50, marks=pytest.mark.accept)])
@pytest.mark.parametrize("name", PATIENCE)
def test_reloads_and_shutdowns_leave_nothing(programs, page, deployment, name, rounds):
    (app, client), words = deployment, page.command(name).split()
    for number in range(rounds):
        with serving(app, [programs / name, *words[1:], PATIENCE[name]]) as server:
            workers = await_workers(client, set())
            check_push(client, app, workers, 2 * number)
            server.send_signal(signal.SIGHUP)
            check_push(client, app, await_workers(client, workers), 2 * number + 1)
            eventually(lambda: len(client.list("/locks/")) == 2)
            if name == "uvicorn":
                fetch(app, "/users/new", b"")
                eventually(lambda: client.pop("/welcomed/new"))
            server.terminate()
            server.wait(120)
        assert client.list("/locks/") == [] and workers_of(client) == set()
        assert client.config_admin("/config/limit").status().followers == []


@pytest.mark.accept
@pytest.mark.parametrize("name", PATIENCE)
def test_workers_start_in_an_outage_and_take_a_lost_lock_again(programs, tmp_path, name):
    page = Page("learn/python-web.md")
    with application_of(page, tmp_path) as (app, client):
        [member] = app.cluster.members
        member.stop()
        with serving(app, [programs / name, *page.command(name).split()[1:], PATIENCE[name]]):
            assert eventually(lambda: fetch(app, "/limit"), 120, ignoring=OSError)["limit"] == 10
            with pytest.raises(urllib.error.HTTPError, match="503"):
                fetch(app, "/orders")
            app.cluster.start()
            await_workers(client, set())
            eventually(lambda: len(client.list("/locks/")) == 2, 60)
            client.transaction().delete_all("/locks/").commit()
            eventually(lambda: len(client.list("/locks/")) == 2, 60)
            eventually(lambda: fetch(app, "/orders"), 60, ignoring=urllib.error.HTTPError)
