"""Builds the programs in examples/, and checks that they continue after the failures from which they protect."""

import re
import signal
import subprocess

import pytest

import harness
import library_package

EXAMPLES = harness.REPOSITORY / "examples"
TIMEOUT_S = 30  # for lines that come after the end of a lease


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    """The directory of the built programs."""
    directory = tmp_path_factory.mktemp("library-examples")
    library_package.install(directory / "prefix")
    for name in ("configuration", "scheduler", "worker"):
        library_package.compile_program(directory / "prefix", EXAMPLES / f"{name}.cc", directory / name)
    return directory


@pytest.fixture
def start(programs):
    """start(program, *arguments) runs a program until the end of the test."""
    running = []

    def without_log(argv, **options):
        """The examples report an outage on standard error, at no fixed moment."""
        return subprocess.Popen(argv, **options | {"stderr": None})

    def start_program(name, *arguments):
        running.append(harness.RunningProcess([programs / name, *arguments], interactive=False, popen=without_log))
        return running[-1]

    yield start_program
    for each in running:
        each.process.kill()
        each.process.wait()


def rest(program):
    """Returns the lines until the end of the output."""
    return list(iter(program.line, None))


def jobs(lines):
    return [int(re.fullmatch(r"\w runs job (\d+)", line)[1]) for line in lines]


@pytest.mark.long
def test_all_examples_build_with_cmake(tmp_path, make_cluster):
    library_package.install(tmp_path / "prefix")
    library_package.build_project(tmp_path / "prefix", EXAMPLES, tmp_path / "build")
    with harness.RunningProcess([tmp_path / "build/configuration", make_cluster().endpoints]) as program:
        assert program.line() == "10 jobs per second"


def test_scheduler_continues_when_its_leader_is_killed(start, subject):
    first = start("scheduler", subject.endpoints, "a")
    first.read(2)
    second = start("scheduler", subject.endpoints, "b")
    first.read(2)
    first.process.kill()
    rest(first)
    second.read(2, TIMEOUT_S)
    second.process.send_signal(signal.SIGTERM)
    rest(second)
    assert second.process.wait() == 0
    done = jobs(first.lines + second.lines)
    assert done == sorted(set(done)), "a job ran twice"


def test_paused_leader_of_the_scheduler_repeats_no_job(start, subject):
    first = start("scheduler", subject.endpoints, "a")
    first.read(2)
    second = start("scheduler", subject.endpoints, "b")
    harness.pause(first.process)
    second.read(3, TIMEOUT_S)
    first.process.send_signal(signal.SIGCONT)
    second.read(3)
    second.process.send_signal(signal.SIGTERM)
    rest(second)
    first.read(2, TIMEOUT_S)
    first.process.send_signal(signal.SIGTERM)
    rest(first)
    done = jobs(first.lines + second.lines)
    assert len(done) == len(set(done)), "a job ran twice"


def wait_for_partitions(worker, expected):
    """Reads views until the worker serves exactly these partitions. Returns the number of the view."""
    while True:
        view, partitions = re.fullmatch(r"view (\d+):(.*)", worker.line(TIMEOUT_S)).groups()
        if [int(partition) for partition in partitions.split()] == expected:
            return int(view)


def test_workers_take_over_the_partitions_of_a_dead_one(start, subject):
    first = start("worker", subject.endpoints, "10.0.0.1:9000")
    wait_for_partitions(first, list(range(12)))
    second = start("worker", subject.endpoints, "10.0.0.2:9000")
    shared = wait_for_partitions(first, [0, 2, 4, 6, 8, 10])
    assert wait_for_partitions(second, [1, 3, 5, 7, 9, 11]) == shared
    first.process.kill()
    assert wait_for_partitions(second, list(range(12))) > shared


def test_worker_without_a_server_stops_before_its_lease_ends(start, make_cluster):
    cluster = make_cluster()
    worker = start("worker", cluster.endpoints, "10.0.0.1:9000")
    view = wait_for_partitions(worker, list(range(12)))
    cluster[0].pause()
    assert wait_for_partitions(worker, []) == view
    cluster[0].resume()
    assert wait_for_partitions(worker, list(range(12))) > view


def test_configuration_changes_at_once_and_survives_the_cluster(start, make_cluster):
    cluster = make_cluster()
    program = start("configuration", cluster.endpoints)
    assert program.line() == "10 jobs per second"
    harness.etcdctl(cluster.endpoints, "put", "/config/jobs-per-second", "20")
    assert program.line() == "20 jobs per second"
    harness.etcdctl(cluster.endpoints, "put", "/config/jobs-per-second", "many")
    assert program.line() == "10 jobs per second"
    cluster[0].pause()
    assert program.line(TIMEOUT_S) == "no server answers"
    cluster[0].resume()
    assert program.line(TIMEOUT_S) == "a server answers again"
    harness.etcdctl(cluster.endpoints, "put", "/config/jobs-per-second", "30")
    assert program.line() == "30 jobs per second"
