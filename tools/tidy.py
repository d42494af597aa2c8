"""./dev tidy: checks the rules of STYLE.md that a program can check in seconds, in all files of the project.

tidy_exceptions.txt lists exceptions with their reason. An exception that matches no problem is reported as a
problem, so that the list stays short.
"""

import sys
from dataclasses import dataclass
from fnmatch import fnmatchcase

import project
import tidy_comments
import tidy_pages
import tidy_rules
from project import ROOT, Failed
from tidy_rules import Problem, Tree

EXCEPTIONS = "tools/tidy_exceptions.txt"
TEXT = (".cc", ".h", ".proto", ".py", ".sh", ".cmake", ".md", ".txt", ".json", ".toml", ".golden")


@dataclass(frozen=True)
class Exemption:
    """One line `rule | path | part of the message | reason`. The path may have wildcards, and the part may be empty."""

    line: int
    rule: str
    path: str
    part: str

    def covers(self, problem):
        return problem.rule == self.rule and fnmatchcase(problem.path, self.path) and self.part in problem.text


def read_exceptions(text):
    """Returns the exemptions, and problems in the list itself."""
    exemptions, wrong = [], []
    for number, line in enumerate(text.split("\n"), 1):
        if not line.strip() or line.startswith("#"):
            continue
        fields = [field.strip() for field in line.split("|")]
        if len(fields) != 4 or not fields[3]:
            wrong.append(Problem("exceptions", EXCEPTIONS, number, "use: rule | path | part of the message | reason"))
        else:
            exemptions.append(Exemption(number, *fields[:3]))
    return exemptions, wrong


def judge(tree, exceptions):
    """Problems of `tree` that are not exempt, and exemptions that match no problem."""
    exemptions, problems = read_exceptions(exceptions)
    used = set()
    for rule in (*tidy_rules.RULES, *tidy_comments.RULES, *tidy_pages.RULES):
        for problem in rule(tree):
            covering = [exemption for exemption in exemptions if exemption.covers(problem)]
            used.update(covering)
            if not covering:
                problems.append(problem)
    for exemption in exemptions:
        if exemption not in used:
            problems.append(Problem("exceptions", EXCEPTIONS, exemption.line, "matches no problem; remove the line"))
    return problems


def read_tree():
    names = project.sources(*TEXT)
    texts = {name: (ROOT / name).read_text(encoding="utf-8", errors="replace") for name in names}
    return Tree(texts, set(project.sources("")) - set(names))


def problems():
    """All problems of the project's files on disk, one line each."""
    exceptions = ROOT / EXCEPTIONS
    found = judge(read_tree(), exceptions.read_text() if exceptions.exists() else "")
    return [str(problem) for problem in sorted(found, key=lambda problem: (problem.path, problem.line))]


def require_clean():
    found = problems()
    print("\n".join(found), file=sys.stderr, end="\n" if found else "")
    if found:
        raise Failed(f"tidy: {len(found)} problems; list exceptions with their reason in {EXCEPTIONS}")
