"""A plugin of pytest. With -q, it prints an occasional line of progress, and the name of each failed test at once.

pytest's own row of dots names no failure before the end, and mixes with the lines of a build that runs meanwhile.
"""

import time

import pytest

EVERY_S = 15


def pytest_sessionstart(session):
    is_worker = hasattr(session.config, "workerinput")  # pytest-xdist passes the workers' reports to its first process
    if session.config.option.verbose < 0 and not is_worker:
        session.config.pluginmanager.register(ProgressLines(session))


class ProgressLines:
    def __init__(self, session):
        self._session = session
        self._terminal = session.config.pluginmanager.get_plugin("terminalreporter")
        self._done = 0
        self._printed_at = time.monotonic()

    @pytest.hookimpl(hookwrapper=True)
    def pytest_report_teststatus(self):
        """Removes the letter that pytest prints for each test."""
        outcome = yield
        category, _, word = outcome.get_result()
        outcome.force_result((category, "", word))

    def pytest_runtest_logreport(self, report):
        if report.failed:
            self._print(f"failed: {report.nodeid}")

    def pytest_runtest_logfinish(self):
        self._done += 1
        if time.monotonic() - self._printed_at >= EVERY_S:
            self._printed_at = time.monotonic()
            self._print(f"{self._done} of {self._session.testscollected} black-box tests done")

    def _print(self, line):
        self._terminal.write(f"{line}\n", flush=True)
