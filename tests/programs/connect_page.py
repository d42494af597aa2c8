"""Reads the grants, settings and restarts of docs/operate/connect.md."""

import re

import harness

TEXT = (harness.REPOSITORY / "docs/operate/connect.md").read_text()
SECTIONS = dict(part.split("\n", 1) for part in TEXT.split("\n## ")[1:])
RULES = "Rules for any program"
RESTARTS = "When a program needs a restart"
CREDENTIALS = "/etc/credentials"


def blocks(title):
    return re.findall(r"^```\w+\n(.*?)\n```$", SECTIONS[title], re.MULTILINE | re.DOTALL)


def programs():
    return [title for title in SECTIONS if any(block.startswith("witan grant") for block in blocks(title))]


def rotation():
    """Returns {program: {step: action}}."""
    head, *rows = (line.split(" | ") for line in re.findall(r"^\| (.*) \|$", SECTIONS[RESTARTS], re.MULTILINE))
    steps = [cell.split("`")[1] for cell in head[1:]]
    return {program: dict(zip(steps, actions, strict=True)) for program, *actions in rows}
