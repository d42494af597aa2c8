"""Shared by the tests of the package."""

import contextlib
import os
import re

import witan
from clusters import machines
from clusters.recommended import Recommended


def ends_quietly(process, code=0):
    output, errors = process.communicate(timeout=60)
    assert (process.returncode, errors) == (code, ""), errors
    return output


def with_package(machine):
    """Lets the programs of the machine import the package under test."""
    machine.variables |= {name: value for name, value in os.environ.items() if name.startswith(("PYTHON", "WITAN_BIN"))}
    return machine


@contextlib.contextmanager
def application_of(page, folder):
    """Yields a machine of a new recommended cluster with the grant of a page, and a client of the operator.

    The machine has each example whose first line names a file. The test runs on the operator's machine.
    """
    with machines.network_in(folder) as network:
        cluster = Recommended(network)
        app = with_package(page.application(cluster))
        for file, code in re.findall(r"```python\n# (\S+)\n(.*?)```", page.text, re.S):
            (app.folder / file).write_text(code)
        with cluster.operator.inside(), witan.Client.from_context(cluster.operator.context) as operator:
            yield app, operator
