import os
import subprocess
import sys
import textwrap

import pytest

import witan

os.environ.pop("LD_PRELOAD", None)  # the runtime of a sanitizer is for this process, and not for its servers


@pytest.fixture
def client(witan_client):
    return witan_client


@pytest.fixture
def own(witan_server):
    made = witan.AsyncClient(witan_server.endpoint)
    yield made
    made.close()


@pytest.fixture
def session(client):
    """Its TTL is longer than any test, so that only a release frees a lock."""
    return client.session(ttl=600)


@pytest.fixture
def script(witan_server, tmp_path):
    """Starts a Python program that has `client` and `session`. Later Pythons warn of each fork beside threads."""
    started = []

    def start(text):
        file = tmp_path / f"script{len(started)}.py"
        file.write_text(
            "import asyncio, ctypes, multiprocessing, os, sys, threading, time, witan\n"
            f"ENDPOINT = {witan_server.endpoint!r}\n"
            "client = witan.Client(ENDPOINT)\nsession = client.session(ttl=600)\n" + textwrap.dedent(text)
        )
        started.append(
            subprocess.Popen(
                [sys.executable, "-u", "-X", "dev", "-W", "ignore:This process:DeprecationWarning", file],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
            )
        )
        return started[-1]

    yield start
    for process in started:
        process.kill()
        process.wait()
