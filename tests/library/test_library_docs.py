"""Follows the documentation of the client library: compiles and runs its programs, and compares what they print."""

import re

import pytest

import harness
import library_package
from pages.page_commands import Page

PAGES = sorted((harness.REPOSITORY / "docs/learn/library").glob("*.md"))
BLOCK = re.compile(r"^```(\w*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def programs(pages):
    """Each program with its output, which is the next block without a language on the page."""
    for page in pages:
        blocks = BLOCK.findall(page.read_text())
        marks = []  # the short tests have the first program of each page
        for number, (language, source) in enumerate(blocks):
            if language == "cpp":
                printed = next(text for language, text in blocks[number:] if not language)
                yield pytest.param(page, source, printed, id=f"{page.stem}-{number}", marks=marks)
                marks = [pytest.mark.long]


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    prefix = tmp_path_factory.mktemp("library-docs") / "witan"
    library_package.install(prefix)
    return prefix


@pytest.mark.parametrize("page, source, printed", list(programs(PAGES)))
def test_program_prints_what_the_page_says(prefix, recommended, page, source, printed):
    app = Page(page).application(recommended)
    (app.folder / "program.cc").write_text(source)
    library_package.compile_program(prefix, app.folder / "program.cc", app.folder / "program")
    assert app.execute("./program").stdout == printed


@pytest.mark.parametrize("page, source, printed", list(programs([harness.REPOSITORY / "README.md"])))
def test_program_for_a_trial_server_prints_what_the_page_says(prefix, subject, tmp_path, page, source, printed):
    assert "127.0.0.1:2379" in source, page
    (tmp_path / "program.cc").write_text(source.replace("127.0.0.1:2379", subject.endpoints))
    library_package.compile_program(prefix, tmp_path / "program.cc", tmp_path / "program")
    assert library_package.run(tmp_path / "program") == printed


def test_commands_of_the_first_page_build_its_program(prefix, recommended):
    page = Page("learn/library/start.md")
    app = page.application(recommended)
    blocks = dict(reversed(BLOCK.findall(page.text.partition("## The first program")[2])))  # the first of each language
    (app.folder / "witan").symlink_to(prefix)
    (app.folder / "program.cc").write_text(blocks["cpp"])
    (app.folder / "CMakeLists.txt").write_text(blocks["cmake"])
    (cmake,) = re.findall("`(cmake -B .*)`", page.text)
    for commands in (blocks["sh"], f"{cmake} && build/program"):
        assert app.execute("bash", "-ec", commands, timeout_s=300).stdout.endswith("hello\nchanged\n")


def test_every_page_has_a_program():
    for page in (harness.REPOSITORY / "README.md", *PAGES):
        assert "```cpp\n" in page.read_text(), page
