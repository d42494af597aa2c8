"""The rules of ./dev tidy for pages: their links lead somewhere, and the files that they cite exist."""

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


RULES = (check_links, check_cited_files)
