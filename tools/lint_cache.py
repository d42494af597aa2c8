"""Remembers the units that passed clang-tidy, with hashes of the files that they read, for all checkouts."""

import contextlib
import hashlib
import json
import os
import re
import tempfile
from collections.abc import Collection
from pathlib import Path


def default_folder() -> Path:
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "witan-lint"


class LintCache:
    """`checked` are the files of `root` whose findings count. A `key` has the tool, its settings and a unit's flags."""

    def __init__(self, folder: Path, root: Path, checked: Collection[str]) -> None:
        self._folder, self._root, self._checked = folder, root, set(checked)
        self._states: dict[str, str] = {}
        for name in checked:
            self._state(name)  # before the run, so that an edit during the run is checked the next time

    def has_passed(self, key: str) -> bool:
        try:
            states = json.loads(self._entry(key).read_text())
        except (OSError, ValueError):
            return False
        return all(self._state(name) == state for name, state in states.items())

    def add(self, key: str, rule: str, unit_file: Path | None) -> None:
        """`rule` is the compiler's list of dependencies, in the syntax of make. `unit_file` was generated."""
        words = re.findall(r"(?:\\.|\S)+", rule.replace("\\\n", " ").partition(": ")[2])
        paths = {Path(word.replace("\\ ", " ")).resolve() for word in words} - {unit_file}
        names = [str(path.relative_to(self._root) if path.is_relative_to(self._root) else path) for path in paths]
        states = {name: self._state(name) for name in names}
        if not states or "" in states.values():
            return
        with contextlib.suppress(OSError):  # lint also works without a home
            self._folder.mkdir(parents=True, exist_ok=True)
            with tempfile.NamedTemporaryFile("w", dir=self._folder, delete=False) as part:
                json.dump(states, part)
            os.replace(part.name, self._entry(key))

    def _entry(self, key: str) -> Path:
        return self._folder / hashlib.sha256(key.replace(str(self._root), "").encode()).hexdigest()

    def _state(self, name: str) -> str:
        """Empty for a file that cannot be read."""
        if name not in self._states:
            try:
                digest = hashlib.sha256((self._root / name).read_bytes()).hexdigest()
            except OSError:
                return ""
            self._states[name] = digest + (" checked" if name in self._checked else "")
        return self._states[name]
