"""The rules of ./dev tidy for pages: links and cited files exist, and the users' pages keep to today's product."""

import posixpath
import re
from collections.abc import Iterator
from fnmatch import fnmatchcase

from tidy_rules import Problem, Tree

_BLOCK = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
_CODE = re.compile(r"`[^`\n]*`")
_LINK = re.compile(r"\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]*))?\)")
# A path from the root, or the end of the path of a source or a page.
_ROOTS = "src|tests|tools|docs|bench|fuzz|cmake|deploy|examples"
_CITED = re.compile(rf"`((?:{_ROOTS})/[\w./*-]*|\w[\w/-]*\.(?:h|cc|md|py))`")
_FUZZERS = re.compile(r"\bfuzzers? ((?:`\w+`(?:, | and )?)+)")
_USERS_FOLDERS = ("docs/learn/", "docs/operate/", "docs/move/", "docs/reference/")
_PAGES_OF_RELEASES = ("docs/operate/upgrade.md",)
# Witan's releases are 0.N.0. The characters around the number exclude addresses and the names of the library.
_RELEASE = re.compile(r"(?<![\w.])0\.\d+\.0(?![\d+]|\.\d)|(?<=release )0\.\d+")
_TEST = re.compile(r"`(?:tests/[\w/.]+|test_\w+(?:\.py)?|\w+Test\.[\w*]+)`")


def without(pattern: re.Pattern[str], text: str) -> str:
    """Removes the matches, and keeps the numbers of the lines."""
    return pattern.sub(lambda match: "\n" * match[0].count("\n"), text)


def pages(tree: Tree) -> dict[str, str]:
    return {path: without(_BLOCK, text) for path, text in tree.files.items() if path.endswith(".md")}


def known_paths(tree: Tree) -> set[str]:
    """All files and folders."""
    names = {*tree.files, *tree.other_files}
    return names | {name[: slash.start()] for name in names for slash in re.finditer("/", name)}


def anchors(text: str) -> set[str]:
    """The anchors that GitHub makes of the headings."""
    headings = re.findall(r"^#+ (.*)", text, re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def problem_at(path: str, match: re.Match[str], text: str) -> Problem:
    return Problem("pages", path, match.string.count("\n", 0, match.start()) + 1, text)


def target_of(path: str, link: re.Match[str]) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(path), link[1])) if link[1] else path


def linked_paths(path: str, text: str) -> set[str]:
    """The files and folders of the project that the page links to."""
    return {target_of(path, link) for link in _LINK.finditer(without(_CODE, without(_BLOCK, text)))}


def check_links(tree: Tree) -> Iterator[Problem]:
    texts, known = pages(tree), known_paths(tree)
    for path, text in texts.items():
        for link in _LINK.finditer(without(_CODE, text)):
            target = target_of(path, link)
            if target not in known:
                yield problem_at(path, link, f"there is no {target}")
            elif link[2] and link[2] not in anchors(texts.get(target, "")):
                yield problem_at(path, link, f"{target} has no heading #{link[2]}")


def check_cited_files(tree: Tree) -> Iterator[Problem]:
    known = known_paths(tree)
    ends = known | {name[slash.end() :] for name in known for slash in re.finditer("/", name)}
    for path, text in pages(tree).items():
        for cited in _CITED.finditer(text):
            name = cited[1].rstrip("/")
            if name not in ends and not any(fnmatchcase(other, name) for other in known):
                yield problem_at(path, cited, f"there is no {name}")
        for cited in _FUZZERS.finditer(text):
            for name in re.findall(r"`(\w+)`", cited[1]):
                if f"fuzz/{name}_fuzz.cc" not in known:
                    yield problem_at(path, cited, f"there is no fuzzer {name}")


def check_users_pages(tree: Tree) -> Iterator[Problem]:
    for path, text in pages(tree).items():
        if not path.startswith(_USERS_FOLDERS):
            continue
        for test in _TEST.finditer(text):
            yield problem_at(path, test, f"users need no {test[0]}; name tests in docs/internals/")
        for release in [] if path in _PAGES_OF_RELEASES else _RELEASE.finditer(text):
            yield problem_at(path, release, f"move the remark on {release[0]} to {_PAGES_OF_RELEASES[0]}")


RULES = (check_links, check_cited_files, check_users_pages)
