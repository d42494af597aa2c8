"""The help of the commands, and the man pages that are made from it."""

import re
import shlex
import subprocess
import sys

import pytest

import harness
from clients.commands import witan
from generated_pages import help_of_all


def text_of(*words, columns):
    return witan(*words, "--help", env={"COLUMNS": str(columns)})


@pytest.fixture(scope="module")
def commands():
    return help_of_all()


def test_each_command_and_each_setting_has_a_group(commands):
    for words, title_of_the_rest in (((), "Commands"), (("serve",), "Options")):
        titles = [section["title"] for section in commands[words]["sections"]]
        assert len(titles) > 6 and title_of_the_rest not in titles, "add the name to help_groups.cc"
    assert [row["term"] for row in commands[()]["sections"][0]["rows"][:2]] == ["init", "serve"]


def test_help_fits_80_columns_and_loses_no_word(commands):
    for words, page in commands.items():
        text = witan(*words, "--help", env={})
        assert [line for line in text.splitlines() if len(line) > 80 and len(line.split()) > 1] == [], words
        rows = [row for section in page["sections"] for row in section["rows"]] + page["exit_codes"]
        whole = " ".join(text.replace(" \\\n", " ").split())
        for part in (page["notes"], *(f"{row['term']} {row['text']}" for row in rows)):
            assert " ".join(part.replace(" \\\n", " ").split()) in whole, words


@pytest.mark.parametrize("columns, widest", [(50, 50), (100, 100), (500, 120), (1, 40), ("-3", 80), ("wide", 80)])
def test_help_follows_the_width(columns, widest):
    """Several settings have a text of more than 120 columns, so their lines reach every limit."""
    lines = [line for line in text_of("serve", columns=columns).splitlines() if len(line.split()) > 1]
    assert widest - 8 <= max(map(len, lines)) <= widest


def test_help_follows_the_width_of_the_terminal():
    script = f"stty cols 60; {shlex.quote(str(harness.require_witan()))} serve --help | cat"
    text = subprocess.check_output(["script", "-qec", script, "/dev/null"], stdin=subprocess.DEVNULL, env={}, text=True)
    assert 55 <= max(map(len, text.splitlines())) <= 60


def test_wrapped_example_is_the_same_command():
    def examples(columns):
        text = text_of("lock", columns=columns).replace("\\\n", "")
        return [shlex.split(line) for line in re.findall(r"^  witan .*", text, re.MULTILINE)]

    assert "\\\n" in text_of("lock", columns=40)
    assert examples(40) == examples(120) != []


def test_command_shows_only_its_own_exit_codes(commands):
    def codes(*words):
        return " ".join(row["term"] for row in commands[words]["exit_codes"])

    assert codes("init") == codes("task", "list") == "0 1 2"
    assert codes("status") == "0 1 2 3 4" and "healthy" in commands[("status",)]["exit_codes"][0]["text"]
    assert codes("lock") == "0 1 2 124 125 126 127 128+N other"
    assert codes("task", "wait") == "0 1 2 4 124"


@pytest.mark.parametrize("typed, meant", [("stauts", "status"), ("task sumbit", "submit"), ("auth user ad", "add"),
                                          ("help grnat", "grant"), ("help task sumbit", "submit")])
def test_mistyped_command_gets_a_suggestion(typed, meant):
    error = witan(*typed.split(), code=2)
    assert error.endswith(f"; is {meant} meant?\n") and "placement" not in error


@pytest.mark.parametrize("typed, meant, code", [("membres", "members", 127), ("kv gte colour", "kv get", 1)])
def test_mistyped_command_of_consul_gets_a_suggestion(typed, meant, code):
    assert witan("consul", *typed.split(), code=code).endswith(f"; is `consul {meant}` meant?\n")


def test_man_pages_have_the_help_of_every_command(commands, tmp_path):
    script = harness.REPOSITORY / "packaging/man_pages.py"
    subprocess.run([sys.executable, script, harness.require_witan(), "1.0", tmp_path / "man1"], check=True)
    shown = {}
    for file in (tmp_path / "man1").iterdir():
        done = subprocess.run(["groff", "-man", "-ww", "-Tutf8", "-P-cbou", "-rLL=9999n", file], capture_output=True,
                              text=True, check=True)
        assert done.stderr == "", file.name
        shown[file.stem] = " ".join(done.stdout.split())
    assert "kv get" in shown["witan-consul"]
    for words, page in commands.items():
        if len(words) > 1 and page["commands"]:
            continue  # a group such as `auth user` has only the sections of its commands
        text = shown["-".join(("witan", *words[:1]))]
        rows = [row for section in page["sections"] for row in section["rows"]] + page["exit_codes"]
        for part in (page["usage"], page["notes"], *(f"{row['term']} {row['text']}" for row in rows)):
            assert " ".join(part.split()) in text, words
