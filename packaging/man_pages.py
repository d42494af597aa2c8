"""Writes the man pages from the program's own help: man_pages.py PROGRAM VERSION FOLDER.

witan(1) lists the commands. Each of them has a page, such as witan-task(1), with a section for each subcommand.
"""

import json
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Help = dict[str, Any]  # the object of `witan help --json`

# These commands have the syntax of other programs, and their help exists only as text.
FOREIGN_COMMANDS = ("check", "consul", "etcd", "proxy")


def escaped(text: str) -> str:
    """Keeps roff from reading a line as a request, and from replacing the characters that a shell needs."""
    replacements = {"\\": r"\e", "-": r"\-", "'": r"\(aq", "`": r"\(ga", "~": r"\(ti", "^": r"\(ha", '"': r"\(dq"}
    letters = (replacements.get(each, each if each.isascii() else rf"\[u{ord(each):04X}]") for each in text)
    return r"\&" + "".join(letters)


def rows(listed: list[dict[str, str]]) -> Iterator[str]:
    for row in listed:
        yield from (".TP", rf"\fB{escaped(row['term'])}\fR", escaped(row["text"]))


def notes(text: str) -> Iterator[str]:
    """In the notes, an example is indented by two or three spaces, and its explanation by more."""
    previous_indent = None
    for line in text.splitlines():
        indent = len(line) - len(line.lstrip()) if line else None
        if indent in (2, 3):
            yield from (".TP", rf"\fB{escaped(line.strip())}\fR", r"\&\c")
        elif indent == 0 and (previous_indent != 0 or line == "Examples:"):
            yield from (".PP", escaped(line))
        elif line:
            yield escaped(line.strip())
        previous_indent = indent


class Pages:
    def __init__(self, program: str, version: str) -> None:
        self.program, self.version = program, version

    def output(self, *words: str) -> str:
        return subprocess.run([self.program, "help", *words], capture_output=True, encoding="utf-8", check=True).stdout

    def help_of(self, *words: str) -> Help:
        found: Help = json.loads(self.output(*words, "--json"))
        return found

    def head(self, name: str, summary: str) -> list[str]:
        return [f'.TH {name.upper()} 1 "" "Witan {self.version}" "Witan Manual"', ".nh", ".ad l", ".SH NAME",
                rf"{name} \- {escaped(summary)}"]

    def body(self, command: Help, heading: str) -> Iterator[str]:
        """`heading` is the request for the titles of the parts."""
        for section in command["sections"]:
            yield from (f"{heading} {section['title']}", *rows(section["rows"]))
        if command["notes"]:
            yield from (f"{heading} Notes", *notes(command["notes"]))
        if command["exit_codes"]:
            yield from (f"{heading} Exit codes", *rows(command["exit_codes"]))

    def subcommands(self, words: list[str], family: Help) -> Iterator[str]:
        for part in family["commands"]:
            path = [*words, part["name"]]
            command = self.help_of(*path)
            if command["commands"]:
                yield from self.subcommands(path, command)
                continue
            yield from (f".SH {escaped(command['usage'])}", escaped(command["summary"]), *self.body(command, ".SS"))

    def of_command(self, name: str, summary: str) -> list[str]:
        lines = self.head(f"witan-{name}", summary)
        if name in FOREIGN_COMMANDS:
            lines += [".SH DESCRIPTION", ".nf", *map(escaped, self.output(name).splitlines()), ".fi"]
        else:
            command = self.help_of(name)
            lines += [".SH SYNOPSIS", escaped(command["usage"]), ".SH DESCRIPTION", escaped(summary)]
            lines += [*self.body(command, ".SS"), *self.subcommands([name], command)]
        return [*lines, ".SH SEE ALSO", ".BR witan (1)"]

    def by_name(self) -> dict[str, list[str]]:
        top = self.help_of()
        pages = {f"witan-{each['name']}": self.of_command(each["name"], each["summary"]) for each in top["commands"]}
        others = [f".BR {name} (1)" for name in sorted(pages)]
        lines = self.head("witan", top["summary"].removeprefix("Witan: "))
        lines += [".SH SYNOPSIS", escaped(top["usage"]), ".SH COMMANDS", *self.body(top, ".SS")]
        return pages | {"witan": [*lines, ".SH SEE ALSO", *others]}


def main() -> None:
    program, version, folder = sys.argv[1:]
    pages = Pages(program, version).by_name()
    shutil.rmtree(folder, ignore_errors=True)
    Path(folder).mkdir()
    for name, lines in pages.items():
        Path(folder, f"{name}.1").write_text("\n".join(lines) + "\n", "ascii")


if __name__ == "__main__":
    main()
