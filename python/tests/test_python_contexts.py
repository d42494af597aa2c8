"""Clients from contexts. The package calls witan::connect_with_context() of the C++ library."""

import asyncio

import pytest

import witan


def test_client_connects_with_a_file_a_name_or_the_selection(witan_server, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.delenv("WITAN_CONTEXT", raising=False)
    with pytest.raises(witan.NotFoundError, match="no context is selected"):
        witan.Client.from_context()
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
        witan.Client.from_context()
