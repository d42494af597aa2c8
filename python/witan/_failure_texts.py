"""The text of a handler's exception, which the cluster stores or a caller receives.

The text has these parts in the order of their importance, because the cluster cuts a long text: the exception, a line
for each cause and for each member of an exception group, and the innermost frames of the traceback.
"""

import itertools
import os
import traceback
from collections.abc import Iterator

_STORED_BYTES = 1200  # kMaxError of src/recipes/tasks/records.h
_MOST_FRAMES = 5
_MOST_RELATIVES = 8  # with more, each line would be too short to read
_SEARCHED_RELATIVES = 1000
_OWN_FOLDER = os.path.dirname(__file__) + "/"
_CUT = b"..."


def describe(error: BaseException) -> bytes:
    """Returns UTF-8. An exception without relatives is never cut here, because a caller may get the whole text."""
    parts = [_bytes_of("".join(traceback.format_exception_only(error)).rstrip())]
    if relatives := _lines_of_relatives(error):
        parts = _shortened([*parts, *relatives], _STORED_BYTES - len(relatives))
    summary = b"\n".join(parts)
    frames = [_bytes_of(frame) for frame in traceback.format_list(_frames_of(error)[-_MOST_FRAMES:])]
    for first in range(len(frames)):
        whole = b"".join([summary, b"\nTraceback (most recent call last):\n", *frames[first:]]).rstrip()
        if len(whole) <= _STORED_BYTES:
            return whole
    return summary


def _bytes_of(text: str) -> bytes:
    return text.encode("utf-8", "backslashreplace")


def _frames_of(error: BaseException) -> list[traceback.FrameSummary]:
    frames = traceback.extract_tb(error.__traceback__)
    return [frame for frame in frames if not frame.filename.startswith(_OWN_FOLDER)]


def _relatives_of(error: BaseException) -> Iterator[tuple[str, BaseException]]:
    """Yields each exception once with its relation, depth first. A chain can be a cycle."""
    seen, pending = {id(error)}, _direct_relatives_of(error)[::-1]
    while pending:
        relation, relative = pending.pop()
        if id(relative) not in seen:
            seen.add(id(relative))
            yield relation, relative
            pending += _direct_relatives_of(relative)[::-1]


def _direct_relatives_of(error: BaseException) -> list[tuple[str, BaseException]]:
    found = [("contains", member) for member in error.exceptions] if isinstance(error, BaseExceptionGroup) else []
    if error.__cause__ is not None:
        found.append(("caused by", error.__cause__))
    elif error.__context__ is not None and not error.__suppress_context__:
        found.append(("while handling", error.__context__))
    return found


def _lines_of_relatives(error: BaseException) -> list[bytes]:
    """Omits repeated lines. Of too many lines the last one stays, because a chain ends with the root cause."""
    relatives = itertools.islice(_relatives_of(error), _SEARCHED_RELATIVES)
    lines = list(dict.fromkeys(itertools.starmap(_line_of, relatives)))
    if len(lines) > _MOST_RELATIVES:
        omitted = lines[_MOST_RELATIVES - 2 : -1]
        lines[_MOST_RELATIVES - 2 : -1] = [f"({len(omitted)} more exceptions)"]
    return [_bytes_of(line) for line in lines]


def _line_of(relation: str, error: BaseException) -> str:
    line = f"{relation} {' '.join(''.join(traceback.format_exception_only(error)).split())}"
    if frames := _frames_of(error):
        line += f" ({os.path.basename(frames[-1].filename)}:{frames[-1].lineno} in {frames[-1].name})"
    return line


def _shortened(parts: list[bytes], room: int) -> list[bytes]:
    """Cuts the longest parts to the same length, so that all parts together have at most `room` bytes."""
    for done, length in enumerate(sorted(map(len, parts))):
        share = room // (len(parts) - done)
        if length > share:
            return [part if len(part) <= share else _cut(part, share) for part in parts]
        room -= length
    return parts


def _cut(part: bytes, length: int) -> bytes:
    return part[: length - len(_CUT)].decode("utf-8", "ignore").encode() + _CUT
