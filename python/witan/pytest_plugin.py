"""The fixtures that pytest finds after the installation of this package."""

from collections.abc import Iterator

import pytest

from witan.clients import Client
from witan.testing import Server


@pytest.fixture
def witan_server() -> Iterator[Server]:
    """A witan.testing.Server for one test."""
    with Server() as server:
        yield server


@pytest.fixture
def witan_client(witan_server: Server) -> Iterator[Client]:
    """A client of `witan_server`."""
    with Client(witan_server.endpoint) as client:
        yield client
