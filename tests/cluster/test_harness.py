"""Tests of the harness itself, because an error in it would look like an error of the server."""

import os
import subprocess
import sys

RUN_BESIDE_THE_MAIN_THREAD = """
import sys, threading, pytest
ended = []
thread = threading.Thread(target=lambda: ended.append(pytest.main(sys.argv[1:])))
thread.start()
thread.join()
sys.exit(ended[0])
"""


def test_servers_start_when_the_tests_do_not_run_in_the_main_thread():
    """pytest-xdist sometimes runs the tests in another thread."""
    test = f"{os.path.dirname(__file__)}/../etcd/test_http.py::test_probes_of_a_healthy_member"
    run = subprocess.run(
        [sys.executable, "-c", RUN_BESIDE_THE_MAIN_THREAD, "-p", "no:cacheprovider", "-q", test],
        capture_output=True, text=True, timeout=120,
    )
    assert run.returncode == 0, run.stdout + run.stderr
