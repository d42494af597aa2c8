"""Runs every command of five pages of the manual, and compares the output with the page."""


import pytest

import harness
from page_terminal import Terminal, read_page


@pytest.fixture
def terminal(tmp_path):
    terminal = Terminal(tmp_path)
    yield terminal
    terminal.close()


@pytest.mark.parametrize(
    ("page", "members", "commands"),
    [("operate/operations.md", 3, 40), ("learn/registry.md", 1, 10), ("operate/agent.md", 2, 10),
     ("learn/tutorial.md", 1, 20), ("operate/recovery.md", 1, 8)],
)
def test_commands_of_the_page(terminal, page, members, commands):
    files, steps = read_page((harness.REPOSITORY / "docs" / page).read_text("utf-8"))
    assert len(files) == members and len(steps) > commands
    for name, contents in files.items():
        (terminal.directory / name).write_text(terminal.real(contents))
    for step in steps:
        if step.section == "Run it on real machines":  # test_machines.py has the machines
            continue
        step.command = step.command.replace("--end-sessions", "--end-sessions --hold-writes 100ms")
        terminal.run(step)
