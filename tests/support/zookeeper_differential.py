"""Implementation of test_zookeeper_differential.py: runs one script of steps on two servers and compares them.

A script is created from a seed alone (zookeeper_script.py). A step can therefore be removed without changing the other
steps, which is how the test shortens a failing script. Each step runs on both servers, and every reply, event and
closed connection is compared. Then all other clients send a sync, so that events which the step caused for them are
compared, too.

The two servers have different zxids, times and session ids. The comparison therefore checks these rules. zxids in Stats
map one to one and in the same order. The zxid in a reply header lies between the same two Stat zxids on both servers,
because only ZooKeeper assigns zxids to failed writes and ends of sessions. A time belongs to one zxid. Session ids map
one to one.
"""

import bisect
import time
from typing import NamedTuple

import zk_client as zk
import zookeeper_server
from foreign import originals
from zookeeper_script import Call, Point, Step

NAMES = ("the original", "the subject")
CLOCK_TOLERANCE_MS = 300_000


class Difference(AssertionError):
    """The two servers behaved differently."""


def _shown(item):
    text = str(item)
    return text if len(text) < 3000 else text[:3000] + "…"


# ------------------------------------------------------------------ values that differ between servers


class Zxids:
    """Maps the zxids of one server to those of the other, based on their replies."""

    def __init__(self):
        self._pairs = []  # from Stats: strictly increasing on both servers
        self._headers = []  # from reply headers: never decreasing on either server

    def stat(self, first, second):
        at = bisect.bisect_left(self._pairs, (first, second))
        near = self._pairs[max(0, at - 1):at + 1]
        if (first, second) in near:
            return
        for a, b in near:
            if (a < first) != (b < second) or a == first or b == second:
                raise Difference(f"zxid {first} corresponds to {second}, but {a} corresponded to {b}")
        at = bisect.bisect_left(self._headers, (first,))
        for a, b in self._headers[max(0, at - 1):at + 1]:
            if (a < first) != (b < second):
                raise Difference(f"zxid {first} corresponds to {second}, but earlier headers had {a} and {b}")
        bisect.insort(self._pairs, (first, second))

    def header(self, first, second):
        if first <= 0 or second <= 0:
            if first != second:
                raise Difference(f"the zxids in the reply headers are {first} and {second}")
            return
        here = bisect.bisect_right(self._pairs, (first, 1 << 63))
        there = bisect.bisect_right(self._pairs, second, key=lambda pair: pair[1])
        if here != there:
            raise Difference(f"a reply header has zxid {first}, after {here} known ones; the other has {second},"
                             f" after {there}: {self._pairs[max(0, min(here, there) - 1):max(here, there)]}")
        at = bisect.bisect_left(self._headers, (first, second))
        if self._headers[at:at + 1] == [(first, second)]:
            return
        for a, b in self._headers[max(0, at - 1):at + 1]:
            if (a - first) * (b - second) < 0 or (a == first and b != second):
                raise Difference(f"the zxids in the reply headers are {first} and {second}, after {a} and {b}")
        self._headers.insert(at, (first, second))


class Times:
    """The times of one server. Each zxid has one time, which is close to the clock of this machine."""

    def __init__(self, name):
        self._name = name
        self._of = {}

    def check(self, zxid, time_ms):
        if self._of.setdefault(zxid, time_ms) != time_ms:
            raise Difference(f"{self._name}: time {time_ms} for zxid {zxid}, which had {self._of[zxid]}")
        if zxid and abs(time.time() * 1000 - time_ms) > CLOCK_TOLERANCE_MS:
            raise Difference(f"{self._name}: time {time_ms} is far from the current time")


class Matcher:
    """Compares the values in the replies of the two servers."""

    def __init__(self):
        self.zxids = Zxids()
        self.sessions = {0: 0}
        self._times = [Times(name) for name in NAMES]

    def session(self, first, second):
        known = self.sessions.setdefault(first, second)
        if known != second or list(self.sessions.values()).count(second) != 1:
            raise Difference(f"session {first:#x} corresponds to {second:#x}; before it was {known:#x}")

    def owner(self, first, second):
        if self.sessions.get(first) != second:
            raise Difference(f"the owner is {first:#x} and {second:#x}; sessions: {self.sessions}")

    def match(self, first, second):
        if isinstance(first, zk.Stat) and isinstance(second, zk.Stat):
            self._stat(first, second)
        elif isinstance(first, list) and isinstance(second, list):
            self._list(first, second)
        elif isinstance(first, tuple) and isinstance(second, tuple) and len(first) == len(second):
            for a, b in zip(first, second):
                self.match(a, b)
        elif type(first) is not type(second) or first != second:
            raise Difference("the values differ")

    def _stat(self, first, second):
        for zxid in ("czxid", "mzxid", "pzxid"):
            self.zxids.stat(getattr(first, zxid), getattr(second, zxid))
        for times, stat in zip(self._times, (first, second)):
            times.check(stat.czxid, stat.ctime)
            times.check(stat.mzxid, stat.mtime)
        self.owner(first.ephemeral_owner, second.ephemeral_owner)
        for field in ("version", "cversion", "aversion", "data_length", "num_children"):
            if getattr(first, field) != getattr(second, field):
                raise Difference(f"{field} is {getattr(first, field)} and {getattr(second, field)}")

    def _list(self, first, second):
        """Compares lists in any order, because names, identities and expanded ids of `auth` come from hash sets."""
        if len(first) != len(second):
            raise Difference(f"the lists have {len(first)} and {len(second)} items")
        if _unordered(first):
            first, second = sorted(first, key=repr), sorted(second, key=repr)
        for a, b in zip(first, second):
            self.match(a, b)


def _unordered(items):
    if all(isinstance(item, zk.Acl) for item in items):
        return sum(item.scheme == "digest" for item in items) > 1
    return all(isinstance(item, str) or (type(item) is tuple and len(item) == 2) for item in items)


# ------------------------------------------------------------------ watches and events


class Watches:
    """Watches that a connection may have: path -> kinds "data", "child", "persistent" and "recursive".

    In 3.8 a path has one mode per connection, and a second mode replaces the first. Servers in which modes coexist
    behave differently, so the script never sets two modes for one path.
    """

    def __init__(self):
        self.kinds = {}

    def __contains__(self, path):
        return bool(self.kinds.get(path))

    def lasting(self, path):
        return bool(self.kinds.get(path, set()) & {"persistent", "recursive"})

    def can_arm(self, path, kind):
        there = self.kinds.get(path, set())
        if kind in ("persistent", "recursive"):
            return not there - {kind}
        return not self.lasting(path)

    def arm(self, path, kind):
        """Returns True if the watch cannot have been set before."""
        there = self.kinds.setdefault(path, set())
        new = kind not in there
        there.add(kind)
        return new

    def disarm(self, path, kind):
        self.kinds.get(path, set()).discard(kind)

    def told(self, event):
        if event.type != zk.CHILDREN_CHANGED:
            self.disarm(event.path, "data")
        if event.type in (zk.CHILDREN_CHANGED, zk.NODE_DELETED):
            self.disarm(event.path, "child")


class Heard(NamedTuple):
    """Messages of one connection: Replies and Events in order, and whether the connection was closed afterwards."""

    items: list
    closed: bool


class ClientPair:
    """One client of the script. It has a connection to each server, and a session that may outlive the connections."""

    def __init__(self, number):
        self.number = number
        self.connections = None
        self.answers = None  # the two ConnectReplies, or None without a session
        self.forget_connection()

    def forget_connection(self):
        for connection in self.connections or ():
            connection.close()
        self.connections = None
        self.watches = Watches()

    def forget_session(self):
        self.forget_connection()
        self.answers = None


def hear(connection, name, replies, timeout_s=None):
    """Reads until `replies` replies have arrived or the connection is closed. Raises Difference if neither happens."""
    items = []
    try:
        while replies:
            items.append(connection.next(timeout_s))
            replies -= isinstance(items[-1], zk.Reply)
        return Heard(items, False)
    except zk.Closed:
        return Heard(items, True)
    except TimeoutError as error:
        raise Difference(f"{name} sent nothing more ({error}) after {_shown(items)}") from None
    except zk.Undecodable as error:
        raise Difference(f"{name}: {error}, after {_shown(items)}") from None
    finally:
        connection.events.clear()


def without_missed_events(first, second):
    """Removes the events from the subject's messages that only 3.9 sends to persistent watchers after setWatches2.

    These events have a zxid. If such an event equals one that 3.8 sends to a one-shot watch, it is kept in its place.
    """
    kept = []
    news = []  # events since the last reply
    gaps = _news_before_set_watches(first)
    for item in second:
        if isinstance(item, zk.Event):
            news.append(item)
            continue
        if item.xid == zk.SET_WATCHES_XID:
            expected = next(gaps, [])
            if any(event.zxid > 0 for event in news):
                news = _in_the_order_of(expected, news)
        kept += [*news, item]
        news = []
    return kept + news


def _news_before_set_watches(items):
    news = []
    for item in items:
        if isinstance(item, zk.Event):
            news.append(item)
            continue
        if item.xid == zk.SET_WATCHES_XID:
            yield news
        news = []


def _in_the_order_of(expected, news):
    """Returns the events of `news` that are expected, in the expected order, and the events without a zxid."""
    left = list(news)
    found = []
    for event in expected:
        same = next((other for other in left if other[:3] == event[:3]), None)
        if same is not None:
            left.remove(same)
            found.append(same._replace(zxid=-1))
    return found + [event for event in left if event.zxid == -1]


# ------------------------------------------------------------------ one run


class Run:
    """Runs a script on two servers. `excuse` says whether the subject may differ where 3.9 differs from 3.8."""

    CLIENTS = 5  # the first client is a superuser and never loses its connection

    def __init__(self, endpoints, excuse):
        self.endpoints = endpoints
        self.excuse = excuse
        self.matcher = Matcher()
        self.pairs = [ClientPair(i) for i in range(self.CLIENTS)]
        self.points = [(0, 0)]  # zxids of both servers after each step
        self.trace = []
        self._now = (0, 0)

    def close(self):
        for pair in self.pairs:
            pair.forget_connection()

    def go(self, steps):
        self.connect(self.pairs[0])
        self.exchange(self.pairs[0], [Call("auth", ("digest", zookeeper_server.SUPER.encode()))])
        for step in steps:
            self.trace.append(step)
            getattr(self, "do_" + step.action)(self.pairs[step.client % self.CLIENTS], *step.args)
        self.trace.append(Step("compare everything", 0, ()))
        self.compare_everything()

    # -- connections

    def attached(self, pair):
        """Returns the client with a connection. Connects it if needed."""
        if pair.connections is None:
            self.connect(pair)
        return pair

    def connect(self, pair, ahead=0, wrong=False, **fields):
        """Connects with the old session, if there is one. `ahead` is added to the last zxid that the client reports."""
        old = pair.connections
        pair.connections, pair.watches = None, Watches()
        opened = [zk.Connection(endpoint) for endpoint in self.endpoints]
        answers = []
        for side, connection in enumerate(opened):
            session = {"last_zxid": self.points[-1][side] + ahead}
            if pair.answers:
                password = bytes(16) if wrong else pair.answers[side].password
                session |= {"session": pair.answers[side].session, "password": password}
            try:
                answers.append(connection.connect(**({"timeout_ms": 600_000} | session | fields)))
            except zk.Closed:
                answers.append(None)
        self.compare_answers(answers, known=bool(pair.answers) and not wrong)
        for side, connection in enumerate(old or ()):
            if answers[side] is not None:
                self.expect_end(connection, NAMES[side], may_stay=side == 0 or not self.excuse)
            connection.close()
        if answers[0] is None or not answers[0].session:
            if answers[0] is not None and not wrong:
                pair.answers = None  # the session has ended
            for side, connection in enumerate(opened):
                if answers[side] is not None:
                    self.expect_end(connection, NAMES[side])
                connection.close()
        else:
            pair.connections, pair.answers = opened, answers

    def compare_answers(self, answers, known):
        first, second = answers
        if (first is None) != (second is None):
            raise Difference(f"the replies to connect are {first} and {second}")
        if first is None:
            return
        for name, answer in zip(NAMES, answers):
            expected = zk.session_password(answer.session) if answer.session else zk.NO_PASSWORD
            if answer.password != expected:
                raise Difference(f"{name}: the password does not follow from the session id: {answer}")
        if known:
            self.matcher.owner(first.session, second.session)
        else:
            self.matcher.session(first.session, second.session)
        same = [answer._replace(session=0, password=b"") for answer in answers]
        if same[0] != same[1]:
            raise Difference(f"the replies to connect are {same[0]} and {same[1]}")

    @staticmethod
    def expect_end(connection, name, may_stay=False):
        """Reads until the end. 3.8 may keep the connection of a moved session if an earlier one has just broken."""
        try:
            heard = hear(connection, name, 1, 0.5 if may_stay else 5)
        except Difference:
            if may_stay:
                return
            raise
        if not heard.closed or any(isinstance(item, zk.Reply) for item in heard.items):
            raise Difference(f"{name}: {heard} instead of a closed connection")

    # -- requests

    def build(self, call, side):
        """Returns the Request of a Call for one of the servers."""
        if call.name in ("multi", "multi_read"):
            return getattr(zk, call.name)([self.build(part, side) for part in call.args])
        args = [self.points[-1 - arg.back % len(self.points)][side] if isinstance(arg, Point) else arg
                for arg in call.args]
        return getattr(zk, call.name)(*args)

    def exchange(self, pair, calls, sort=False):
        """Sends calls in one piece to both servers. Compares everything up to the last reply or the end."""
        for side, connection in enumerate(pair.connections):
            connection.send(*(self.build(call, side) for call in calls))
        return self.compare(pair, calls, self.hear_both(pair, len(calls)), sort)

    @staticmethod
    def hear_both(pair, replies):
        return [hear(c, name, replies) for c, name in zip(pair.connections, NAMES)]

    def compare(self, pair, calls, heard, sort=False):
        """Compares the received messages. Returns ZooKeeper's replies. Forgets a closed connection."""
        first, second = (h.items for h in heard)
        if sort:
            first, second = (sorted(i, key=lambda x: (isinstance(x, zk.Reply), x[:3])) for i in (first, second))
        if self.excuse:
            second = without_missed_events(first, second)
        context = f"\n--- {NAMES[0]}\n{_shown(heard[0])}\n--- {NAMES[1]}\n{_shown(heard[1])}"
        kinds = [[type(item) for item in items] for items in (first, second)]
        if kinds[0] != kinds[1] or heard[0].closed != heard[1].closed:
            raise Difference(f"client {pair.number} received different messages{context}")
        replies = []
        try:
            for a, b in zip(first, second):
                if isinstance(a, zk.Event):
                    self.compare_events(a, b)
                else:
                    call = calls[len(replies)]
                    if not self.is_left_over(pair, call, a, b):
                        self.compare_replies(call, a, b, len(replies) == len(calls) - 1)
                    replies.append(a)
        except Difference as difference:
            raise Difference(f"client {pair.number}: {difference}{context}") from None
        for event in (item for item in heard[0].items if isinstance(item, zk.Event)):
            pair.watches.told(event)
        if heard[0].closed:
            pair.forget_connection()
        return replies

    def is_left_over(self, pair, call, a, b):
        """Returns whether 3.8 reports a watch that was removed, or that belongs to another connection."""
        return (self.excuse and call.name == "check_watches" and call.args[0] not in pair.watches
                and (a.err, b.err) == (zk.OK, zk.NO_WATCHER))

    def compare_events(self, a, b):
        if a[:3] != b[:3]:
            raise Difference(f"the events are {a} and {b}")
        if originals.has_zookeeper_38() and (a.zxid != -1 or (not self.excuse and b.zxid != -1)):
            raise Difference(f"an event of 3.8 has no zxid: {a}, {b}")
        if b.zxid != -1 and b.zxid <= self.points[-1][1]:
            raise Difference(f"the zxid of an event is lower than an earlier one: {b}, earlier {self.points[-1][1]}")

    def compare_replies(self, call, a, b, last):
        if a.err != b.err:
            raise Difference(f"{call}: the errors are {a.err} and {b.err}")
        if a.err:
            # Clients ignore data after an error. 3.8 sometimes sends a part of a reply there.
            if b.body and self.excuse:
                raise Difference(f"{call}: there is data after error {b.err}")
            a, b = a._replace(value=None), b._replace(value=None)
        if last or a.zxid <= 0 or b.zxid <= 0:
            self.matcher.zxids.header(a.zxid, b.zxid)
        try:
            self.matcher.match(a.value, b.value)
        except Difference as difference:
            raise Difference(f"{call}: {difference}") from None

    # -- after a step

    def barrier(self, pair, sort=False):
        for connection in pair.connections:
            connection.send(zk.sync("/"))
        heard = self.hear_both(pair, 1)
        replies = self.compare(pair, [Call("sync", ("/",))], heard, sort)
        if replies:
            self._now = tuple(h.items[-1].zxid for h in heard)

    def finish(self, sort=False):
        """Ends a step: waits until every client has received the events of the step, and stores the current zxids."""
        for pair in self.pairs:
            if pair.connections:
                self.barrier(pair, sort)
        self.points.append(self._now)

    def superuser(self, name, *args):
        """Returns the superuser's reply to a call, which no ACL restricts."""
        return self.exchange(self.pairs[0], [Call(name, args)])[0]

    # -- the actions of a script

    def do_drop(self, pair):
        """Closes the client's connections without closing its session."""
        if pair.number:
            pair.forget_connection()

    def do_connect(self, pair, options):
        """Attaches the client to its session, whether the old connection is open or closed, or opens a first
        session."""
        if not pair.number:
            return
        if options.get("wrong") or options.get("ahead"):
            # 3.8 closes the session's open connection before it checks the password. The script avoids this difference.
            pair.forget_connection()
        self.connect(pair, **options)
        self.finish()

    def do_close(self, pair):
        """Closes the session. Its nodes are deleted in any order."""
        if pair.number and pair.answers:
            self.exchange(self.attached(pair), [Call("close_session", ())], sort=True)
            if pair.connections:
                self.expect_both_end(pair)
            pair.forget_session()
            self.finish(sort=True)

    def expect_both_end(self, pair):
        for connection, name in zip(pair.connections, NAMES):
            self.expect_end(connection, name)

    def do_stranger(self, _, options):
        """Sends an unusual connect packet on a separate connection."""
        stranger = ClientPair(self.CLIENTS)
        self.connect(stranger, **options)
        if stranger.connections:
            self.exchange(stranger, [Call("close_session", ())])
            stranger.forget_connection()

    def do_sweep(self, _, path):
        """The superuser deletes all nodes below a path."""
        children = self.superuser("get_children", path).value
        for child in sorted(children or ()):
            child = path.rstrip("/") + "/" + child
            if child not in ("/zookeeper", "/zookeeper/config", "/zookeeper/quota"):
                self.do_sweep(_, child)
                self.superuser("delete", child)
        self.finish()

    def do_packet(self, pair, payload):
        """Sends bytes as one packet that is not a valid request."""
        self.do_bytes(pair, zk.i32(len(payload)) + payload)

    def do_bytes(self, pair, data):
        """Sends bytes that need not form a packet."""
        if pair.number:
            self.raw(self.attached(pair), data, None)

    def do_mangled(self, pair, call, cut, patches, tail):
        """Sends a request whose body is truncated, changed or extended."""
        pair = self.attached(pair)
        request = self.build(call, 0)
        body = bytearray(request.body[:cut])
        for at, number in patches:
            if at + 4 <= len(body):
                body[at:at + 4] = zk.i32(number)
        self.raw(pair, zk.i32(8 + len(body) + len(tail)) + zk.i32(77) + zk.i32(request.op) + body + tail, request.op)

    def raw(self, pair, data, op):
        """Sends bytes, and compares whether a reply, nothing, or the end of the connection follows."""
        heard = []
        for connection, name in zip(pair.connections, NAMES):
            connection.unanswered.append((77, op))
            connection.send_bytes(data)
            if heard and not heard[0].items and not heard[0].closed:
                heard.append(Heard([], False))
                continue
            try:
                heard.append(hear(connection, name, 1, 5 if heard else 0.3))
            except Difference:
                if heard or connection._buffer:
                    raise
                heard.append(Heard([], False))
        if not heard[0].items and not heard[0].closed:
            for connection in pair.connections:
                connection.unanswered.pop()
        self.compare(pair, [Call(f"opcode {op}", (data,))], heard)
        self.finish()

    def do_call(self, pair, calls):
        pair = self.attached(pair)
        plan = Plan(self, pair, calls)
        if not plan.calls:
            return
        replies = []
        for part in _behind_each_set_acl(plan.calls):
            if pair.connections:
                replies += self.exchange(pair, part)
        plan.learn(replies)
        if pair.connections and any(reply.err in (zk.UNIMPLEMENTED, zk.AUTH_FAILED) for reply in replies):
            self.barrier(pair)
        if any(call.name not in _CHANGES_NOTHING for call in plan.calls):
            self.finish()

    def compare_everything(self, path="/"):
        """Compares the whole tree as the superuser sees it."""
        for name in ("get_data", "get_acl", "get_children2"):
            if path != "/zookeeper/config":
                reply = self.superuser(name, path)
        if path != "/zookeeper/config":
            for child in sorted(reply.value[0]):
                self.compare_everything(path.rstrip("/") + "/" + child)


_CHANGES_NOTHING = (
    "exists", "get_data", "get_acl", "get_children", "get_children2", "multi_read", "sync", "ping", "who_am_i",
    "check_watches", "remove_watches", "add_watch", "get_ephemerals", "get_all_children_number",
)
_WATCH_KIND = {"get_data": "data", "exists": "data", "get_children": "child", "get_children2": "child"}
_LASTING = {0: "persistent", 1: "recursive"}
_CHANGES_ACLS = ("create", "create2", "create_container", "create_ttl", "set_acl", "multi")


def _behind_each_set_acl(calls):
    """Calls right after a setACL in the same piece. ZooKeeper may check them by the old or the new ACL, because its
    PrepRequestProcessor does not track pending ACL changes."""
    parts = [[]]
    for call in calls:
        parts[-1].append(call)
        if call.name == "set_acl":
            parts.append([])
    return [part for part in parts if part]


class Plan:
    """The calls of one step, without calls for which the two servers are known to differ."""

    def __init__(self, run, pair, calls):
        self.run = run
        self.pair = pair
        self._armed = []  # per call: watches that it set and that were not set before
        self.calls = []
        for call in calls:
            if not pair.number and call.name in ("auth", "close_session"):
                continue
            call = self.allowed(call, calls)
            if call is not None:
                self.calls.append(call)

    def allowed(self, call, calls):
        armed = []
        watches = self.pair.watches
        if call.name == "exists" and self.run.excuse:
            call = self.readable_exists(call, calls)
        if call is None:
            return None
        if call.name in _WATCH_KIND and call.args[1]:
            kind = _WATCH_KIND[call.name]
            if not watches.can_arm(call.args[0], kind):
                call = call._replace(args=(call.args[0], False))
            elif watches.arm(call.args[0], kind):
                armed.append((call.args[0], kind))
        elif call.name == "add_watch" and call.args[1] in _LASTING:
            if not watches.can_arm(call.args[0], _LASTING[call.args[1]]):
                return None
            watches.arm(call.args[0], _LASTING[call.args[1]])
        elif call.name in ("check_watches", "remove_watches"):
            call = self.known_watches(call)
        elif call.name in ("set_watches", "set_watches2"):
            if self.run.excuse:
                call = self.readable_vectors(call, calls)
            call = self.armed_vectors(call)
        self._armed.append(armed)
        return call

    def readable_exists(self, call, calls):
        """3.8 answers `exists` for every client, but 3.9 requires READ (ZOOKEEPER-2590)."""
        if any(other.name in _CHANGES_ACLS for other in calls):
            return None
        probe = self.run.exchange(self.pair, [Call("get_data", (call.args[0], False))])
        return call if probe and probe[0].err != zk.NO_AUTH else None

    def known_watches(self, call):
        """3.8 has only kinds 1 to 3, and treats 1 and 2 as persistent watches, too.

        For checkWatches it also finds watches of other connections, and it may fail for a path without a slash.
        """
        path, kind = call.args
        if self.run.excuse and not str(path).startswith("/"):
            return None
        if self.pair.watches.lasting(path):
            call = call._replace(args=(path, 3))
        others = (t for t in self.run.pairs if t is not self.pair)
        if self.run.excuse and call.name == "check_watches" and any(path in t.watches for t in others):
            return None
        return call

    def readable_vectors(self, call, calls):
        """When watches are set again, 3.8 reports missed events also to clients that may not read the node."""
        zxid, *vectors = call.args
        one_shot = vectors[:3]
        if any(other.name in _CHANGES_ACLS for other in calls):
            one_shot = [()] * 3
        elif paths := sorted({path for vector in one_shot for path in vector}):
            probes = self.run.exchange(self.pair, [Call("get_data", (path, False)) for path in paths])
            readable = {path for path, probe in zip(paths, probes) if probe.err != zk.NO_AUTH}
            one_shot = [tuple(path for path in vector if path in readable) for vector in one_shot]
        return call._replace(args=(zxid, *one_shot, *vectors[3:]))

    def armed_vectors(self, call):
        kinds = ("data", "data", "child", "persistent", "recursive")
        vectors = []
        for kind, paths in zip(kinds, call.args[1:]):
            kept = [path for path in paths if self.pair.watches.can_arm(path, kind)]
            for path in kept:
                self.pair.watches.arm(path, kind)
            vectors.append(tuple(kept))
        return call._replace(args=(call.args[0], *vectors))

    def learn(self, replies):
        """Forgets watches that were not set because a call failed, and watches that were removed."""
        watches = self.pair.watches
        for call, reply, armed in zip(self.calls, replies, self._armed):
            if reply.err and not (call.name == "exists" and reply.err == zk.NO_NODE):
                for path, kind in armed:
                    watches.disarm(path, kind)
            if call.name == "remove_watches" and reply.err == zk.OK:
                self.forget(*call.args)

    def forget(self, path, kind):
        for name in {1: ("child",), 2: ("data",)}.get(kind, ("child", "data", "persistent", "recursive")):
            self.pair.watches.disarm(path, name)
