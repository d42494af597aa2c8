"""The rules of ./dev tidy for comments: how a comment may begin, and that whatever a comment cites exists.

STYLE.md has the four rules for comments. A program can check only these parts of them.
"""

import ast
import io
import re
import tokenize
from dataclasses import dataclass
from functools import cache
from pathlib import PurePosixPath

import tidy_table as table
from tidy_rules import Problem, names_of_tests
from tidy_source import Source


@dataclass(frozen=True)
class Comment:
    """Consecutive comment lines, or one docstring, without the comment signs."""

    line: int
    text: str


@cache
def comments_of(path, text):
    """All comments of one file. A comment that continues on the next line is one Comment."""
    if path.endswith((".cc", ".h", ".proto")):
        return joined(Source(path, text).comments)
    if path.endswith(".py"):
        return [*joined(python_comments(text)), *docstrings(text)] if syntax_error(text) is None else []
    if path.endswith((".cmake", ".sh", "CMakeLists.txt")):
        lines = (re.search(r"(?:^|\s)#(?!!)(.*)", line) for line in text.split("\n"))
        return joined((number, match[1]) for number, match in enumerate(lines, 1) if match)
    return []


@cache
def syntax_error(text):
    """The error of the Python compiler, or None."""
    try:
        ast.parse(text)
    except SyntaxError as error:
        return error
    return None


def check_python(tree):
    """Every Python file can be parsed. The other rules skip files that cannot."""
    for path, text in tree.files.items():
        error = syntax_error(text) if path.endswith(".py") else None
        if error:
            yield Problem("syntax", path, error.lineno or 1, error.msg)


def joined(lines):
    """Comments from (line, text) of single comment lines: those on consecutive lines belong together."""
    comments, last = [], None
    for line, text in lines:
        if comments and last == line - 1:
            comments[-1] = Comment(comments[-1].line, f"{comments[-1].text}\n{text.strip()}")
        else:
            comments.append(Comment(line, text.strip()))
        last = line + text.count("\n")
    return comments


def python_comments(text):
    for token in tokenize.generate_tokens(io.StringIO(text).readline):
        if token.type == tokenize.COMMENT and not token.string.startswith("#!"):
            yield token.start[0], token.string.lstrip("#")


def docstrings(text):
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, (ast.Module, ast.ClassDef, ast.FunctionDef)) and ast.get_docstring(node):
            yield Comment(node.body[0].lineno, ast.get_docstring(node))


def checked_comments(tree):
    """(path, comment) for the directories in which the rules are switched on."""
    for path, text in tree.files.items():
        if path.startswith(table.COMMENTS_CHECKED) and not path.startswith("fuzz/corpus/"):
            for comment in comments_of(path, text):
                yield path, comment


_SEPARATOR = re.compile(r"-{2,} *")  # a heading: `// ---- Names ----`
# "of" in lower case continues the name of a field: `uint64_t term;  // of the leader`.
_OPENING = re.compile(r"(Of|[Ww]ho|[Ww]hoever|[Ww]hom|[Ww]hose|[Tt]hose|[Nn]obody|[Ww]hat|[Ww]hatever)\b(?!\()")


def check_openings(tree):
    """A comment begins with the thing that it describes, not with a pronoun."""
    for path, comment in checked_comments(tree):
        beginning = _SEPARATOR.sub("", comment.text, count=1)
        match = _OPENING.match(beginning)
        if match and not beginning.startswith("Of course"):
            text = f'a comment begins with "{match.group()}"; begin with the noun that the code uses (STYLE.md)'
            yield Problem("openings", path, comment.line, text)


_DOCUMENT = re.compile(r"[\w./-]*\w\.md\b")
_RULE = re.compile(r"\b[Cc]ore ([A-Z]\d+[a-z]?(?:(?:, | and | to )[A-Z]\d+[a-z]?)*)")
_TEST = re.compile(r"(?<![\w.:/])[A-Z]\w+\.[A-Z]\w+(?![\w/(]|\.\w)")
_PYTHON_TEST = re.compile(r"\btest_\w+\.py(?:::test_\w+)?")
_CONSTANT = re.compile(r"(?<![\w.:/])k[A-Z][a-z]\w*\b")
# Sections of a "reference" or "design" document. The repository has no document of that name.
_ELSEWHERE = re.compile(r"\b(?:reference|design) \d[\d.]*|\(reference\b[:,;]|\b(?:from|see) the (?:reference|design)\b"
                        r"|\bthe (?:reference|design) (?:page|document)\b")


def check_citations(tree):
    """Documents, rules of docs/internals/core.md, tests and constants that a comment cites exist in the repository."""
    known = Citable(tree)
    for path, comment in checked_comments(tree):
        for match, text in known.missing(comment.text):
            line = comment.line + comment.text.count("\n", 0, match.start())
            yield Problem("citations", path, line, text)


class Citable:
    """The names that comments may cite."""

    def __init__(self, tree):
        self.documents = {path for path in tree.files if path.endswith(".md")} | set(table.FOREIGN_DOCUMENTS)
        self.rules = set(re.findall(r"^\* \*\*([A-Z]\d+[a-z]?)\.", tree.files.get("docs/internals/core.md", ""),
                                    re.MULTILINE))
        self.tests = names_of_tests(tree)
        self.constants = {name for source in tree.cpp for name in re.findall(r"\bk[A-Z]\w*", source.code)}
        self.methods = set()  # of gRPC services, which look like tests: service.method
        for path, text in tree.files.items():
            if path.endswith(".proto"):
                for service, body in re.findall(r"^service (\w+) \{(.*?)^\}", text, re.MULTILINE | re.DOTALL):
                    self.methods.update(f"{service}.{method}" for method in re.findall(r"\brpc (\w+)", body))

    def missing(self, text):
        """(match, complaint) for every citation in `text` that names nothing."""
        for match in _DOCUMENT.finditer(text):
            name = match.group()
            if not any(name == path or path.endswith("/" + name) for path in self.documents):
                yield match, f"there is no document {name}"
        for match in _RULE.finditer(text):
            for rule in re.findall(r"[A-Z]\d+[a-z]?", match[1]):
                if rule not in self.rules:
                    yield match, f"docs/internals/core.md has no rule {rule}"
        for match in [*_TEST.finditer(text), *_PYTHON_TEST.finditer(text)]:
            if match.group() not in self.tests | self.methods:
                yield match, f"there is no test {match.group()}"
        for match in _CONSTANT.finditer(text):
            if match.group() not in self.constants:
                yield match, f"there is no constant {match.group()}"
        for match in _ELSEWHERE.finditer(text):
            yield match, f'"{match.group()}" names no document of this repository'


RULES = (check_python, check_openings, check_citations)
