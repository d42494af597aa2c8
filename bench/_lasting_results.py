"""The kept runs of `failover.py --lasting`, and their table."""

import dataclasses
import hashlib
import json
import pathlib
import uuid
from collections.abc import Iterator, Sequence
from typing import Any

from _lasting_goals import KINDS, Cell, Figures, combined, pause_goal_s, tally, verdict

METHOD = 1  # increase this number with each change that makes earlier runs incomparable

# One run of a cell, as _lasting_cell.py prints it.
Run = dict[str, Any]


def fingerprint(*programs: pathlib.Path) -> str:
    return hashlib.sha256(b"".join(program.read_bytes() for program in programs)).hexdigest()[:12]


class Results:
    """A file for each run, in a folder for each system's release and each length of the faults."""

    def __init__(self, folder: pathlib.Path, releases: dict[str, str], seconds: int) -> None:
        self.folder, self.releases, self.seconds = folder, releases, seconds

    def _folder_of(self, cell: Cell) -> pathlib.Path:
        return self.folder / f"{cell.system}-{self.releases[cell.system]}-{self.seconds}s-method{METHOD}"

    def runs(self, cell: Cell) -> list[Run]:
        files = sorted(self._folder_of(cell).glob(f"{cell.fault}-{cell.role}-*.json"))
        return [json.loads(file.read_text()) for file in files]

    def new_name(self, cell: Cell) -> pathlib.Path:
        """Returns a path without a suffix, for the result and the logs of a further run."""
        self._folder_of(cell).mkdir(parents=True, exist_ok=True)
        return self._folder_of(cell) / f"{cell.fault}-{cell.role}-{uuid.uuid4().hex[:8]}"

    def keep(self, name: pathlib.Path, run: Run) -> None:
        """An interrupted call leaves no result."""
        name.with_suffix(".part").write_text(json.dumps(run))
        name.with_suffix(".part").rename(name.with_suffix(".json"))

    def missing(self, cells: Sequence[Cell], repeats: int) -> list[Cell]:
        """Has a cell once for each run that the cell lacks. The first runs of all cells come first."""
        kept = {cell: len(self.runs(cell)) for cell in cells}
        return [cell for number in range(repeats) for cell in cells if kept[cell] <= number]

    def figures(self, cell: Cell, kind: str) -> Figures | None:
        repeats = [Figures(**run["kinds"][kind]) for run in self.runs(cell)]
        return combined(repeats) if repeats else None


@dataclasses.dataclass(frozen=True)
class Row:
    fault: str
    role: str
    client: str
    runs: int  # of Witan
    witan: Figures | None
    original_runs: int
    original: Figures | None
    goal_s: float | None
    verdict: str


def rows(results: Results, cases: Sequence[tuple[str, str]]) -> Iterator[Row]:
    """`cases` are faults and roles."""
    for fault, role in cases:
        for name, kind in KINDS.items():
            own_cell, other_cell = Cell("witan", fault, role), Cell(kind.original or "", fault, role)
            ours = results.figures(own_cell, name)
            original = results.figures(other_cell, name) if kind.original else None
            yield Row(fault, role, name, len(results.runs(own_cell)), ours,
                      len(results.runs(other_cell)) if original else 0, original,
                      pause_goal_s(kind, fault, original), verdict(kind, fault, ours, original))


def _columns(figures: Figures | None) -> list[str]:
    if figures is None:
        return [""] * 3
    return [f"{figures.lost} of {figures.clients} ({figures.at_victim})",
            f"{figures.pause_s:.1f} ({figures.write_pause_s:.1f})", f"{figures.write_share:.0%}"]


def table(found: Sequence[Row]) -> str:
    lines = ["| fault | client | runs | Witan: lost (at the victim) | pause (of writes), s | writes "
             "| original: lost | pause | writes | goal, s | verdict |", f"|---|---|{'--:|' * 8}---|"]
    for row in found:
        columns = [f"{row.fault}:{row.role}", row.client, f"{row.runs}, {row.original_runs}", *_columns(row.witan),
                   *_columns(row.original), "" if row.goal_s is None else f"{row.goal_s:.1f}", row.verdict]
        lines.append(f"| {' | '.join(columns)} |")
    return "\n".join([*lines, "", f"Goals: {tally(row.verdict for row in found)}."])
