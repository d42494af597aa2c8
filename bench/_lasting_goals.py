"""The cells of `failover.py --lasting`, the figures of a client's lines, and the goals for those figures."""

import dataclasses
import itertools
import statistics
from collections.abc import Iterable, Sequence

FAULTS = ("silent", "frozen", "cut", "large", "loss", "disk")
ROLES = ("leader", "follower")
SYSTEMS = ("witan", "etcd", "zookeeper", "consul")

ELECTION_TIMEOUT_S = 1
# The election timeouts for which the library and the agent may pause. The pause under "loss" has no goal.
OWN_PAUSE_GOALS = {"silent": 4, "frozen": 4, "cut": 4, "large": 8, "disk": 8}
# ZooKeeper's Java client sleeps for up to a second before it connects again, so equal servers differ by that much.
NOISE_S, NOISE_SHARE = 1.0, 0.1


@dataclasses.dataclass(frozen=True)
class Kind:
    """A kind of client, with its settings."""

    original: str | None  # the other system that the client runs on
    session_s: int
    interval_s: float  # from an acknowledgement to the next write
    is_own: bool = False
    # The client notices these faults only by a timeout that is longer than the rest of its session.
    excused: tuple[str, ...] = ()


KINDS = {
    "kube": Kind("etcd", 15, 0.5, excused=("silent", "frozen")),
    "go": Kind("etcd", 30, 0.5),
    "curator": Kind("zookeeper", 15, 0.5),
    "kazoo": Kind("zookeeper", 15, 0.5),
    "agent": Kind("consul", 15, 0.25, is_own=True),
    "library": Kind(None, 15, 0.25, is_own=True),
}


@dataclasses.dataclass(frozen=True)
class Cell:
    system: str
    fault: str
    role: str

    def __str__(self) -> str:
        return f"{self.system} {self.fault}:{self.role}"


@dataclasses.dataclass(frozen=True)
class Line:
    """A line of a client. _lasting_clients.py has the words."""

    time: float
    client: str
    word: str
    detail: str = ""


@dataclasses.dataclass(frozen=True)
class Times:
    began: float  # the fault
    healed: float
    ended: float  # the observation


@dataclasses.dataclass(frozen=True)
class Figures:
    """The results of all clients of one kind."""

    clients: int
    at_victim: int
    lost: int  # clients that lost a session
    pause_s: float  # of writes or of the watch
    write_pause_s: float
    write_share: float  # the writes during the fault, to those of clients that never wait


def longest_pause_s(moments: Sequence[float], times: Times) -> float:
    """Includes the pause that spans the fault's beginning, and one that has not ended with the observation."""
    last_before = max((moment for moment in moments if moment <= times.began), default=times.began)
    within = sorted(moment for moment in moments if times.began < moment < times.ended)
    return max(later - earlier for earlier, later in itertools.pairwise([last_before, *within, times.ended]))


def figures_of(lines: Sequence[Line], kind: Kind, times: Times, at_victim: int) -> Figures:
    clients = {line.client for line in lines}

    def longest(word: str) -> float:
        return max(longest_pause_s([line.time for line in lines if (line.client, line.word) == (client, word)], times)
                   for client in clients)

    lost = {line.client for line in lines if line.word == "lost" and times.began < line.time}
    writes = sum(line.word == "wrote" and times.began < line.time <= times.healed for line in lines)
    possible = len(clients) * (times.healed - times.began) / kind.interval_s
    return Figures(len(clients), at_victim, len(lost), max(longest("wrote"), longest("saw")), longest("wrote"),
                   writes / possible)


def combined(repeats: Sequence[Figures]) -> Figures:
    """Times and shares are medians. Counts are sums, because a median would hide a rare loss of a session."""
    return Figures(sum(one.clients for one in repeats), sum(one.at_victim for one in repeats),
                   sum(one.lost for one in repeats), statistics.median(one.pause_s for one in repeats),
                   statistics.median(one.write_pause_s for one in repeats),
                   statistics.median(one.write_share for one in repeats))


def pause_goal_s(kind: Kind, fault: str, original: Figures | None) -> float | None:
    if kind.is_own:
        return OWN_PAUSE_GOALS[fault] * ELECTION_TIMEOUT_S if fault in OWN_PAUSE_GOALS else None
    return original.pause_s * (1 + NOISE_SHARE) + NOISE_S if original else None


def verdict(kind: Kind, fault: str, ours: Figures | None, original: Figures | None) -> str:
    """Begins with "met", "MISSED" or "open"."""
    if ours is None:
        return "open"
    goal_s = pause_goal_s(kind, fault, original)
    misses = ["sessions"] if ours.lost and fault not in kind.excused else []
    misses += ["pause"] if goal_s is not None and ours.pause_s > goal_s else []
    if misses:
        return f"MISSED: {', '.join(misses)}"
    if original is None and not kind.is_own:
        return "open: no original"
    return "met, but for the client's timeouts" if ours.lost else "met"


def tally(verdicts: Iterable[str]) -> str:
    found = list(verdicts)
    return ", ".join(f"{sum(one.startswith(word) for one in found)} {word.lower()}"
                     for word in ("met", "MISSED", "open"))
