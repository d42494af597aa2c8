"""Runs Apache Curator's recipes against three members, also while the leader is killed.

The Java program in curator contains the checks; each line of its output is one check. In long runs the program
also runs against Debian's ZooKeeper, to verify the checks themselves.
"""

import re
import subprocess
import time

import pytest

import harness
import zookeeper_server
from foreign.curator_programs import JARS, JAVA, JAVAC, QUICK_START, QUICK_TOOL

SOURCES = sorted((harness.REPOSITORY / "tests/zookeeper/curator").glob("*.java"))
HOLD_S = 12
# Maximum time until the server removes containers without children and unused TTL nodes.
REAP_S = 15


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    """Compiles the Java program. Returns its command line without arguments."""
    absent = [str(path) for path in (JAVAC, *JARS) if not path.exists()]
    if absent:
        pytest.skip(f"Curator needs {', '.join(absent)}: run ./dev packages")
    classes = tmp_path_factory.mktemp("curator")
    jars = ":".join(map(str, JARS))
    compiled = subprocess.run(
        [str(JAVAC), *QUICK_TOOL, "-proc:none", "-Xlint:all,-try,-path,-classfile", "-Werror", "-d", str(classes),
         "-cp", jars, *map(str, SOURCES)], capture_output=True, text=True, timeout=120)
    assert compiled.returncode == 0, compiled.stdout + compiled.stderr
    return [JAVA, *QUICK_START, "-Xmx256m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
            "-cp", f"{classes}:{jars}", "CuratorChecks"]


@pytest.fixture
def make(tmp_path):
    """make(kind, size) starts a cluster that is deleted after the test. Failures show its last log lines."""
    clusters = []

    def start(kind, size):
        if kind == "zookeeper" and (absent := zookeeper_server.missing()):
            pytest.skip(f"Debian's ZooKeeper needs {absent}: run ./dev packages")
        options = zookeeper_server.Options(
            tick_ms=1000, container_check_ms=500)
        clusters.append(zookeeper_server.Cluster(kind, size, tmp_path, options))
        return clusters[-1].start()

    yield start
    for cluster in clusters:
        cluster.dispose()


class Run:
    """The running Java program."""

    def __init__(self, program, directory, *arguments):
        self._errors = open(directory / "curator-errors.txt", "w+", encoding="utf-8", errors="replace")
        self._process = subprocess.Popen([*program, *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                         stderr=self._errors)
        self._output = harness.OutputReader(self._process.stdout, directory / "curator.txt")

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        if self._process.poll() is None:
            self._process.kill()
            self._process.wait()
        self._errors.close()

    def wait_for(self, text, timeout_s):
        assert self._output.wait_for(text, timeout_s), f"there is no line '{text}':\n{self._all()}"

    def lines(self, timeout_s):
        """Waits for the end of the program and returns its output. Fails after the timeout or if a check failed."""
        try:
            status = self._process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            pytest.fail(f"not done within {timeout_s} s:\n{self._all()}")
        self._output.join(timeout_s)
        assert status == 0, self._all()
        lines = self._output.text().splitlines()
        assert lines[-1] == "all checks held", lines
        print("\n".join(lines))
        return lines

    def _all(self):
        self._errors.seek(0)
        return self._output.text() + self._errors.read()[-4000:]


def kinds():
    """Kinds of servers to test: the server under test, and in long runs also ZooKeeper itself."""
    if harness.subject_kind() != "witan":
        return ["zookeeper"]
    return ["witan", pytest.param("zookeeper", marks=[pytest.mark.long, pytest.mark.soak])]


@pytest.mark.parametrize("kind", kinds())
def test_curator_recipes(program, make, tmp_path, kind):
    cluster = make(kind, 3 if kind == "witan" else 1)
    further = ["--side-by-side"] if kind == "witan" else []
    with Run(program, tmp_path, "--reap", str(REAP_S), *further, cluster.hosts) as run:
        lines = run.lines(120)
    assert sum(line.startswith("ok ") for line in lines) >= 45


@pytest.mark.long
@pytest.mark.parametrize("kind", kinds())
def test_curator_recipes_while_the_leader_is_killed(program, make, tmp_path, kind):
    """No session is lost, no lock has two holders, and the caches equal the tree."""
    cluster = make(kind, 3)
    with Run(program, tmp_path, "--hold", str(HOLD_S), cluster.hosts) as run:
        run.wait_for("holding", 60)
        time.sleep(HOLD_S / 4)  # let the recipes run for a while
        cluster.leader().kill()
        lines = run.lines(HOLD_S + 90)
    sessions = next(line for line in lines if "sessions lost: 0" in line)
    suspended, again = map(int, re.search(r"(\d+) times suspended, (\d+) times connected again", sessions).groups())
    assert suspended > 0 and again == suspended, f"the leader must have had clients that all reconnected: {sessions}"
