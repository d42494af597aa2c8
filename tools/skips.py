"""In CI, a skipped, disabled or expectedly failing test is a failure, unless ALLOWED lists the test."""

import os
from typing import NamedTuple
from xml.etree.ElementTree import Element


class Allowance(NamedTuple):
    message: str  # a part of the message of the skip, so that a skip for another cause still fails
    reason: str


# The keys are names as in the summary of ./dev test.
ALLOWED = {
    "consul.test_consul_clients.test_prometheus_discovers_a_service": Allowance(
        message="built without Consul's discovery",
        reason="Debian 12 removes this feature from Prometheus, and CI takes Prometheus from Debian",
    ),
}


def in_ci() -> bool:
    return os.environ.get("CI", "").lower() not in ("", "0", "false")


def problem(name: str, case: Element) -> str | None:
    """The text of the failure for a JUnit test case that did not run, or None if the skip is allowed."""
    skipped = case.find("skipped")
    message = "disabled" if skipped is None else " ".join((skipped.text or skipped.get("message") or "").split())
    if not in_ci() or (name in ALLOWED and ALLOWED[name].message in message):
        return None
    return f"skipped in CI ({message}); make the test run, or allow the skip with a reason in tools/skips.py"
