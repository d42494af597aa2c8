"""Follows the documentation of the client library: compiles and runs its programs, and compares what they print."""

import os
import re

import pytest

import harness
import library_package

PAGES = [harness.REPOSITORY / "README.md", *sorted((harness.REPOSITORY / "docs/learn/library").glob("*.md"))]
BLOCK = re.compile(r"^```(\w*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def programs():
    """Each program with its output, which is the next block without a language on the page."""
    for page in PAGES:
        blocks = BLOCK.findall(page.read_text())
        marks = []  # the short tests have the first program of each page
        for number, (language, source) in enumerate(blocks):
            if language == "cpp":
                printed = next(text for language, text in blocks[number:] if not language)
                yield pytest.param(source, printed, id=f"{page.stem}-{number}", marks=marks)
                marks = [pytest.mark.long]


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    prefix = tmp_path_factory.mktemp("library-docs") / "witan"
    library_package.install(prefix)
    return prefix


@pytest.mark.parametrize("source, printed", programs())
def test_program_prints_what_the_page_says(prefix, subject, tmp_path, source, printed):
    assert "127.0.0.1:2379" in source
    (tmp_path / "program.cc").write_text(source.replace("127.0.0.1:2379", subject.endpoints))
    library_package.compile_program(prefix, tmp_path / "program.cc", tmp_path / "program")
    assert library_package.run(tmp_path / "program") == printed


def test_commands_of_the_first_page_build_its_program(prefix, subject, tmp_path):
    page = (harness.REPOSITORY / "docs/learn/library/start.md").read_text()
    blocks = dict(reversed(BLOCK.findall(page)))  # the first one of each language
    (tmp_path / "program.cc").write_text(blocks["cpp"].replace("127.0.0.1:2379", subject.endpoints))
    (tmp_path / "CMakeLists.txt").write_text(blocks["cmake"])
    (cmake,) = re.findall("`(cmake -B .*)`", page)
    for commands in (blocks["sh"], f"{cmake} && build/program"):
        printed = library_package.run("bash", "-ec", commands, cwd=tmp_path, env=os.environ | {"HOME": prefix.parent})
        assert printed.endswith("hello\nchanged\n")


def test_every_page_has_a_program():
    for page in PAGES:
        assert "```cpp\n" in page.read_text(), page
