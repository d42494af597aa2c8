"""Puts each function that the package accepts through each mishap of docs/reference/callbacks.md."""

import ast
import contextlib
import pathlib
import re
import signal
import threading

import pytest

import witan
from waiting import eventually

MISHAP = "the mishap"


class Stage:
    """The objects of one row. `hook` stands for the user's function, and runs `first_call` once."""

    def __init__(self, server, client, stack, first_call):
        self.server, self.client, self.stack, self.first_call = server, client, stack, first_call
        self.session, self.calls = client.session(ttl=600), 0
        self.kept, self.seen, self.threads = [], [], []
        self.failure = lambda: self.seen  # shows the exception of a handler

    def hook(self, result=None):
        def function(*_):
            self.calls += 1
            if self.calls == 1:
                self.first_call()
            return result

        return function

    def keep(self, handle):
        self.kept.append(handle)
        return handle

    def run(self, call):
        """Makes a call that waits, on a thread. `seen` gets its error."""
        def record():
            try:
                call()
            except witan.Error as error:
                self.seen.append(error)

        self.threads.append(threading.Thread(target=record, daemon=True))
        self.threads[-1].start()

    def join_calls(self):
        """A participant needs its server to stop. Without it, the participant dials the port for a whole TTL."""
        for thread in self.threads:
            thread.join(60)
            assert not thread.is_alive(), "a call or a Runner has not ended"

    def start(self, runner):
        self.run(self.keep(runner).run)
        self.stack.callback(runner.stop)
        return runner

    def queue(self, data=b"", id="t", **options):
        queue = self.keep(self.session.queue("/q"))
        queue.submit(data, id=id, max_attempts=1, **options)
        self.failure = lambda: (self.seen, queue.get(id).error)
        return queue

    def hanging(self):
        end = threading.Event()
        self.stack.callback(end.set)
        return lambda *_: end.wait(600) and None

    def placement(self, strict=False, **fields):
        placement = self.keep(self.client.placement("/p"))
        placement.ensure(witan.PlacementSpec(partitions=1, **fields), strict=strict)
        self.failure = lambda: (self.seen, placement.status())
        return placement

    def participant(self, id="a", **options):
        return self.keep(self.session.participant("/p", id=id, hand_over=0, **options))

    def primary(self, **options):
        """Returns the participant, and its route."""
        participant = self.participant()
        self.start(participant.transitions(**options)(lambda _: None))
        return participant, self.client.router("/p").find("key", 60)

    def messenger(self):
        messenger = self.keep(self.session.messenger("/g", id="a"))
        messenger.start(60)
        return messenger

    def config(self, parser):
        admin = self.keep(self.client.config_admin("/c"))
        admin.push("1")
        self.failure = admin.status
        return self.keep(self.session.config("/c", parser, parse_timeout=600, timeout=None))


def parser(s):
    hook = s.hook()
    s.config(lambda data: data == b"2" and hook())
    s.failure = lambda: s.seen
    s.run(lambda: s.client.config_admin("/c").push("2", timeout=600))


def lose_a_lock(s):
    lock = s.keep(s.client.session(ttl=2).lock("/lock"))
    lock.on_loss(s.hook())
    s.client.delete(lock.key)


def lose_a_lease(s):
    session = s.keep(s.client.session(ttl=2))
    session.on_loss(s.hook())
    eventually(lambda: session.remaining)
    s.server.cut_off()
    eventually(lambda: not session.remaining)
    s.server.reconnect()


def end_a_runner(s):
    runner = s.queue().worker()(lambda _: None)
    runner.on_end(s.hook())
    s.start(runner).stop()


def answer_a_call(s):
    messenger = s.messenger()
    messenger.handler("m")(s.hook())
    s.run(lambda: messenger.call("m", to="a", timeout=600))


def answer_a_router(s):
    s.placement()
    (participant, _), messenger = s.primary(), s.messenger()
    participant.handler(messenger, "m")(s.hook())
    s.run(lambda: s.client.router("/p").call(messenger, "key", "m", timeout=600))


def run_a_function(s, function, on_hang=None, **options):
    queue = s.queue('{"function": "f"}', **options)
    queue.task(name="f")(function)
    s.start(queue.function_worker(on_hang=on_hang))


def work_at_the_primary(s, handler, on_hang=None, **options):
    s.placement()
    participant, _ = s.primary()
    s.start(participant.worker(s.queue(id=witan.partition_task_id(0, "t"), **options), on_hang=on_hang)(handler))


def lead(s):
    s.start(s.session.election("/e").candidate()(s.hook()))
    s.failure = lambda: s.calls > 1 and MISHAP  # a new term has begun


def report_a_version(s):
    s.placement(strict=True).versions().enable()
    with s.participant().transitions(storage="disk", version=lambda _: (0, 0))(lambda _: None):
        s.client.router("/p").find("key", 60)
    s.start(s.participant().transitions(storage="disk", version=s.hook((0, 0)))(lambda _: None))
    s.failure = lambda: s.calls > 1 and MISHAP  # the question is repeated


def replicate(s):
    placement = s.placement(strict=True, replicas=2)
    holders = placement.holders(0, s.primary(storage="disk")[1].fencing_token)

    def copy(transition):
        if transition.origin == "copy" and not s.calls:
            holders.admit(transition.ticket)

    s.start(s.participant("b").transitions(storage="other")(copy))
    eventually(lambda: len(holders.read().holders) == 2)
    s.run(lambda: holders.replicate(s.hook()))
    s.failure = lambda: len(holders.read().holders) == 1 and MISHAP


def failing_planner(s):
    """Each call raises, because the next plan would remove the problem."""
    hook = s.hook()

    def planner(*_):
        hook()
        raise RuntimeError(MISHAP)

    return planner


def plan_alone(s):
    s.start(s.placement(own_planner=True).controller(s.session, planner=failing_planner(s)))
    s.start(s.participant(controls=False).transitions()(lambda _: None))


def plan_as_participant(s):
    s.placement(own_planner=True)
    s.start(s.participant(planner=failing_planner(s)).transitions()(lambda _: None))


HANDLERS = {
    "Config.on_change function": lambda s: s.config(bytes).on_change(s.hook()),
    "Session.config parser": parser,
    "Election.candidate": lead,
    "Messenger.handler": answer_a_call,
    "TaskQueue.worker": lambda s: s.start(s.queue().worker()(s.hook())),
    "TaskQueue.worker rule": lambda s: s.start(s.queue().worker(rule=s.hook(0))(lambda _: None)),
    "TaskQueue.task function": lambda s: run_a_function(s, s.hook()),
    "Participant.transitions": lambda s: (s.placement(), s.start(s.participant().transitions()(s.hook()))),
    "Participant.transitions version": report_a_version,
    "Participant.handler": answer_a_router,
    "Participant.worker": lambda s: work_at_the_primary(s, s.hook()),
    "HolderSet.replicate send": replicate,
    "Placement.controller planner": plan_alone,
    "Session.participant planner": plan_as_participant,
}
CALLBACKS = {
    "Holding.on_loss function": lose_a_lock,
    "Session.on_loss function": lose_a_lease,
    "Runner.on_end function": end_a_runner,
    "PushOptions.on_progress": lambda s: s.run(lambda: s.client.config_admin("/c").push("1", on_progress=s.hook())),
    "TaskQueue.worker on_hang": lambda s: s.start(s.queue(timeout=0.01).worker(on_hang=s.hook())(s.hanging())),
    "TaskQueue.function_worker on_hang": lambda s: run_a_function(s, s.hanging(), s.hook(), timeout=0.01),
    "Participant.worker on_hang": lambda s: work_at_the_primary(s, s.hanging(), s.hook(), timeout=0.5),
}
ROWS = HANDLERS | CALLBACKS


def accepted_functions():
    """Yields the parameters, fields and decorators of the public classes whose annotations name a function."""
    sources = [file.read_text() for file in pathlib.Path(witan.__file__).parent.glob("[a-z]*.py")]
    aliases = re.findall(r"^(\w+) = .*\bCallable\[", "".join(sources), re.MULTILINE)
    function = re.compile(rf"\b({'|'.join(['Callable', *aliases])})\b")

    def is_function(annotation):
        return annotation is not None and function.search(ast.unparse(annotation))

    for kind in (node for source in sources for node in ast.parse(source).body if isinstance(node, ast.ClassDef)):
        for node in kind.body:
            if isinstance(node, ast.AnnAssign) and is_function(node.annotation):
                yield f"{kind.name}.{ast.unparse(node.target)}"
            if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and not node.name.startswith("_"):
                parameters = [*node.args.posonlyargs, *node.args.args, *node.args.kwonlyargs]
                names = [each.arg for each in parameters if is_function(each.annotation)]
                yield from (f"{kind.name}.{node.name} {name}" for name in names)
                if is_function(node.returns) and "function" not in names:
                    yield f"{kind.name}.{node.name}"


def test_table_has_each_function_that_the_package_accepts():
    assert {place for place in accepted_functions() if "._" not in place} == set(ROWS)


@pytest.mark.filterwarnings("error::pytest.PytestUnhandledThreadExceptionWarning")
@pytest.mark.parametrize("outlives_owner", [False, True], ids=["raises", "outlives"])
@pytest.mark.parametrize("place", ROWS)
def test_function_survives_each_mishap(witan_server, client, caplog, place, outlives_owner):
    entered, released, ended, facts = threading.Event(), threading.Event(), threading.Event(), {}

    def first_call():
        facts["blocks faults"] = signal.SIGSEGV in signal.pthread_sigmask(signal.SIG_BLOCK, [])
        facts["has called"] = eventually(lambda: client.put("/from-the-function", "") > 0, ignoring=witan.Error)
        entered.set()
        released.wait(600)
        ended.set()
        if not outlives_owner:
            raise RuntimeError(MISHAP)

    with contextlib.ExitStack() as stack:
        stage = Stage(witan_server, client, stack, first_call)
        stack.callback(stage.join_calls)
        stack.callback(released.set)
        ROWS[place](stage)
        assert entered.wait(60) and facts == {"blocks faults": False, "has called": True}
        client.session().lock("/other", 60)  # needs a new lease
        if outlives_owner:
            stage.kept.clear()
            client.close()
        released.set()
        assert ended.wait(60)
        if not outlives_owner:
            eventually(lambda: MISHAP in caplog.text, 60, "the exception is not logged")
            eventually(lambda: place in CALLBACKS or MISHAP in repr(stage.failure()), 60, "the work has not failed")
