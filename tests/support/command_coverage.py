"""A plugin of pytest: every command that talks to a cluster must succeed once on the recommended cluster.

The program names its commands, and the machines of recommended.py report their processes. With WITAN_ALL_COMMANDS in
the environment, the verdict is a further test after all others. `./dev test` sets the variable unless it selects tests.
"""

import functools
import os
import re
import shlex

import pytest

import harness
from clients.commands import witan

TEST_NAME = "test_every_command_has_run_on_the_recommended_cluster"

# Commands, or families of them, that need no run on the recommended cluster.
EXEMPT = {
    # These use only files.
    "cert", "check", "cluster", "completion", "context", "help", "import etcd", "import zookeeper", "key", "recover",
    "restore", "version", "consul keygen", "consul snapshot inspect", "consul tls", "consul validate", "consul version",
    # These start a server with the settings of an original.
    "etcd", "zookeeper", "consul agent",
    # Only `consul agent` allows these. Here, a context names the servers, and `witan member` changes them.
    "consul join", "consul operator raft remove-peer",
}

# The exit code of a success there, if it is not 0. ZooKeeper cannot keep the access control.
SUCCESS = {"export zookeeper": 3}

_started = []  # pairs of a command and its process, until the process has ended


@functools.cache
def all_commands():
    """Names such as "get", "auth user add" and "consul kv put"."""
    own = re.findall(r"^ +'witan ([^']+)'\) commands='' ", witan("completion", "bash"), re.MULTILINE)
    of_consul = re.findall(r"^  (\S+(?: \S+)*)  ", witan("consul", "-help"), re.MULTILINE)
    names = {"help" if name.startswith("help ") else name for name in own if name != "consul"}
    return names | {f"consul {name}" for name in of_consul}


def belongs_to(command, family):
    return f"{command} ".startswith(f"{family} ")


def command_of(words):
    """Returns the command whose success the exit code 0 of these words would prove, or None."""
    if words[:2] == ["bash", "-c"] and not re.search(r"[;&|`(#\n]", words[2]):
        words = shlex.split(words[2].removeprefix("exec "))
    program = str(harness.witan_binary())
    if words[:1] in (["env"], ["setsid"]) and program in words:
        words = words[words.index(program):]
    flags = {word.split("=")[0].lstrip("-") for word in words if word.startswith("-")}
    ignores_context = "endpoints" in flags and "context" not in flags
    if words[:1] not in (["witan"], [program]) or flags & {"h", "help"} or ignores_context:
        return None
    line = " ".join(words[1:5])
    return next((name for name in all_commands() if belongs_to(line, name)), None)


def note(words, process):
    if command := command_of([str(word) for word in words]):
        _started.append((command, process))


def missing(succeeded):
    return sorted(name for name in all_commands() - succeeded if not any(belongs_to(name, one) for one in EXEMPT))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    """Adds the commands to the report, because pytest-xdist passes reports to its first process."""
    report = (yield).get_result()
    report.commands = sorted({name for name, process in _started if process.returncode == SUCCESS.get(name, 0)})
    _started[:] = [(command, process) for command, process in _started if process.returncode is None]


def pytest_configure(config):
    if "WITAN_ALL_COMMANDS" in os.environ and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Verdict())


class Verdict:
    def __init__(self):
        self._succeeded = set()

    def pytest_runtest_logreport(self, report):
        self._succeeded.update(getattr(report, "commands", ()))

    def _outcome(self):
        if not self._succeeded:
            return "skipped", (__file__, 0, "no recommended cluster has run; it needs root")
        if names := missing(self._succeeded):
            return "failed", "these commands never ended with 0 on the recommended cluster:\n  " + "\n  ".join(names)
        return "passed", None

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtestloop(self, session):
        interruption = (yield).excinfo
        if interruption:
            return
        file = "support/command_coverage.py"
        for phase, outcome in (("call", self._outcome()), ("teardown", ("passed", None))):
            report = pytest.TestReport(f"{file}::{TEST_NAME}", (file, 0, TEST_NAME), {}, *outcome, phase)
            session.config.hook.pytest_runtest_logreport(report=report)
