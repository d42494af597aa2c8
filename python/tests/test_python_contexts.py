"""Clients from contexts. The package calls witan::connect_with_context() of the C++ library."""

import asyncio
import re
import sys

import pytest

import witan
from clusters import machines
from clusters.recommended import Recommended
from helpers import with_package


def test_client_connects_with_a_file_a_name_or_the_selection(witan_server, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.delenv("WITAN_CONTEXT", raising=False)
    with pytest.raises(witan.IoError, match="no context is selected"):
        witan.Client.from_context().get("/a")
    file = tmp_path / "witan/test.context"
    file.parent.mkdir()
    file.write_text(f'format = "witan-context 1"\nendpoints = "{witan_server.endpoint}"\nend\n')
    (tmp_path / "witan/selected").write_text("test\n")
    witan.Client.from_context(file).put("/a", "1")
    assert witan.Client.from_context("test").get("/a").value == b"1"

    async def read():
        return await witan.AsyncClient.from_context().get("/a")

    assert asyncio.run(read()).value == b"1"
    file.write_text('format = "witan-context 1"\n')
    with pytest.raises(witan.InvalidError, match="copy the file again"):
        witan.Client.from_context().get("/a")


def test_functions_are_declared_without_a_context_and_submitted_when_it_exists(witan_server, tmp_path):
    file = tmp_path / "app.context"
    with witan.Client.from_context(file, keep_trying=True) as client:
        queue = client.queue("/q")
        twice = queue.task(name="twice")(lambda number: 2 * number)
        assert twice(1) == 2 and twice.spec(1).data
        for use in (lambda: twice.submit(1), client.session, queue.function_worker().run):
            with pytest.raises(witan.IoError, match="app.context"):
                use()
        file.write_text(f'format = "witan-context 1"\nendpoints = "{witan_server.endpoint}"\nend\n')
        with queue.function_worker():
            assert twice.submit(2).result(60) == 4
    with witan.Client.from_context(tmp_path / "absent.context") as unused:
        queue = unused.queue("/q")
    pytest.raises(witan.ClosedError, queue.submit)


RENEWAL = """
import os, pathlib, witan
file = pathlib.Path("shop.context")
client = witan.Client.from_context(file)
new = pathlib.Path("new.context").read_text()
for text in (new[:-9], new.replace("example.net", "example.org"), new.replace('"shop"', '"other"')):
    file.write_text(text)
    try:
        client.put("/shop/a", "wrong")
    except witan.Error as error:
        print(error, flush=True)
file.write_text(new)
child = os.fork()
client.put("/shop/parent" if child else "/shop/child", "1")
if child:
    os.waitpid(child, 0)
"""


def test_client_and_its_child_take_only_a_whole_context_of_their_cluster_and_user(tmp_path):
    with machines.network_in(tmp_path) as network:
        cluster = Recommended(network)
        app = with_package(cluster.grant("shop", "--write", "/shop/"))
        cluster.operator.witan("grant", "shop", "--renew", "--file", app.folder / "new.context")
        output = app.execute(sys.executable, "-c", RENEWAL).stdout
        assert re.search("copy the file again.*other endpoints.*another user", output, re.S), output
        assert app.witan("get", "/shop/child") == app.witan("get", "/shop/parent") == "1"
