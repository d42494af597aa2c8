"""The results of the parts of ./dev accept, kept in a file so that a later run can resume."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple


class Result(NamedTuple):
    commit: str
    sources: str  # a digest, which also covers uncommitted changes
    passed: bool
    minutes: float


class Record:
    """Has the last result of each part. A damaged file counts as empty, so its parts run again.

    Each use reads the file again, because another ./dev accept may have ended a part meanwhile.
    """

    def __init__(self, path: Path) -> None:
        self.path = path

    def results(self) -> dict[str, Result]:
        try:
            return {part: Result(**fields) for part, fields in json.loads(self.path.read_text()).items()}
        except (OSError, ValueError, TypeError, AttributeError):
            return {}

    def has_passed(self, part: str, sources: str) -> bool:
        result = self.results().get(part)
        return result is not None and result.passed and result.sources == sources

    def store(self, part: str, result: Result) -> None:
        results = self.results() | {part: result}
        self.path.parent.mkdir(exist_ok=True)
        self.path.write_text(json.dumps({name: each._asdict() for name, each in results.items()}, indent=1))

    def table(self, parts: Sequence[str]) -> str:
        lines = ["| part | commit | result | minutes |", "|---|---|---|--:|"]
        results = self.results()
        for part in parts:
            if result := results.get(part):
                verdict = "passed" if result.passed else "FAILED"
                lines.append(f"| {part} | {result.commit} | {verdict} | {result.minutes:.0f} |")
            else:
                lines.append(f"| {part} | | not run | |")
        return "\n".join(lines)
