"""settings.md and command-line.md match the program. As a script, this file writes the table of settings."""

import re
import subprocess

import harness

SETTINGS = harness.REPOSITORY / "docs/reference/settings.md"
TABLE_HEAD = "| flag | environment variable | TOML key | default | meaning |\n|---|---|---|---|---|\n"


def help_of(*words):
    return subprocess.check_output([harness.require_witan(), *words, "--help"], text=True, env={})


def row_of(option):
    parts = re.fullmatch(r"([\w-]+)( \S+)?\s{2,}(.+) \(default:? (.+)\)", option)
    assert parts, f"the help must end with (default ...): --{option}"
    name, value, meaning, default = parts.groups("")
    variable = "WITAN_" + name.upper().replace("-", "_")
    cells = [f"`--{name}{value}`", f"`{variable}`", f"`{name}`", default, meaning.replace("*", r"\*")]
    return "| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |\n"


def settings_page():
    """Returns the page with a new table at its end."""
    options = help_of("serve").split("Options:\n")[1].split("\n\n")[0].split("\n  --")[1:]
    rows = [row_of(option) for option in options if not option.startswith("config ")]
    return SETTINGS.read_text().split(TABLE_HEAD)[0] + TABLE_HEAD + "".join(rows)


def test_settings_page_is_current():
    assert SETTINGS.read_text() == settings_page(), "outdated page: run /usr/bin/python3 tests/cluster/test_manual.py"


def test_command_line_page_has_every_command():
    page = (harness.REPOSITORY / "docs/reference/command-line.md").read_text()
    own = re.findall(r"^  (\w+)", help_of().split("Subcommands:\n")[1].split("\n\n")[0], re.MULTILINE)
    consul = re.findall(r"^  (\w+(?: \w+)?)", help_of("consul"), re.MULTILINE)
    assert "serve" in own and "kv get" in consul
    commands = [f"witan {name}" for name in own] + [f"consul {name}" for name in consul]

    def has_row(command):
        """A row may list further commands of its family by their last word."""
        family, _, last = command.rpartition(" ")
        return f"| `{command}" in page or re.search(rf"^\| `{family} [^|]*, `{last}\b", page, re.MULTILINE)

    assert [command for command in commands if not has_row(command)] == []


if __name__ == "__main__":
    SETTINGS.write_text(settings_page())
