"""Walk: random commands of an operator on two clusters, and the oracles that judge each of them.

  sound      a command neither crashes nor fails without a word, and with --json it prints JSON
  unchanged  a command that fails or only reads changes nothing
  scope      a command changes only what its arguments name
  kept       an acknowledged write goes only by a command that says so; no mirror writes to a promoted copy
  effect     after the exit code 0, the effect is there
  rights     each context has exactly the rights of a model
  shown      whatever a list names can be shown

The arguments come from small pools, so that commands meet the results of earlier ones.
"""

import json
import random
import shlex
from typing import NamedTuple

RECORDS = "/witan/mirrors/"
SHOWN_BY = {"queues": "task list", "placements": "placement show", "configurations": "config status"}
MIRROR_MODES = ("--once", "--once", "--once --overwrite", "--once --overwrite", "--verify", "--verify --repair",
                "--promote", "--demote", "--demote --overwrite")


class Command(NamedTuple):
    line: str
    side: str  # the cluster that the command may change
    scope: str = None  # the prefix of the keys, or the name of the grant; None: the command only reads
    on_success: object = None  # checks the effect, and updates the model; its argument is the output, if that is whole


class Walk:
    def __init__(self, operator, contexts, seed):
        """`contexts` has the file of an administrator for each of the sides "a" and "b"."""
        self.operator, self.contexts, self.rng, self.log = operator, contexts, random.Random(seed), []
        self.root, self.names = f"/s{seed}", [f"shop{seed}", f"web{seed}"]
        self.prefixes = [self.root + each for each in ("/a/", "/a/", "/a", "/a/b/", "/ab/")]
        self.keys = [self.root + each for each in ("/a/x", "/a/b/x", "/a/b/y", "/ab/x")]
        self.things = [self.root + each for each in ("/a", "/a/b", "/ab")]
        self.rights = {}  # by side and name: the prefixes with "r" or "rw"
        self.promoted, self.demoted = {}, {}  # by side and prefix: the number of the step
        self.put_keys, self.past = set(), {}
        self.state = self.snapshot()
        self.after = self.state

    def witan(self, side, line, code=0):
        return self.operator.execute("witan", *shlex.split(line), "--context", self.contexts[side], code=code)

    def rows(self, side, line):
        return [json.loads(each) for each in self.witan(side, line + " --json", None).stdout.splitlines()]

    def snapshot(self, *, with_access=True):
        """Returns the values by side and key. The keys of users and roles begin with a colon."""
        state = {} if with_access else {place: value for place, value in self.state.items() if place[1][0] == ":"}
        for side in self.contexts:
            keys = self.rows(side, "get --prefix /")
            state |= {(side, each["key"]): each["value"] for each in keys if not each["key"].startswith(RECORDS)}
            for kind in ("user", "role") if with_access else ():
                for name in self.names:
                    shown = self.witan(side, f"auth {kind} show {name}", None)
                    state |= {(side, f":{name}:{kind}"): shown.stdout} if shown.returncode == 0 else {}
        return state

    def below(self, state, side, prefix):
        return {key[len(prefix):]: value for (at, key), value in state.items() if at == side and key.startswith(prefix)}

    # ---- The commands

    def put(self, side):
        key, value = self.rng.choice(self.keys), f"v{len(self.log)}"

        def check(output):
            assert self.after[side, key] == value
            self.put_keys.add((side, key))
            self.past[side, json.loads(output)["revision"]] = self.after

        return Command(f"put {key} {value} --json", side, key, check)

    def delete(self, side):
        prefix = self.rng.choice(self.prefixes + self.keys)

        def check(_):
            assert not self.below(self.after, side, prefix)

        return Command(f"delete --prefix {prefix}", side, prefix, check)

    def undo(self, side):
        prefix, revisions = self.rng.choice(self.prefixes), [at for where, at in self.past if where == side]
        revision = self.rng.choice(revisions[-4:] or [1 << 40])

        def check(_):
            for key in (each for each in self.keys if each.startswith(prefix)):
                assert self.after.get((side, key)) == self.past[side, revision].get((side, key)), key

        return Command(f"undo {prefix} --to {revision} --yes", side, prefix, check)

    def recipe(self, side):
        thing, task = self.rng.choice(self.things), self.rng.choice(("t1", "t2"))
        line, proof = self.rng.choice((
            (f"task submit {thing} x --id {task}", f"task show {thing} {task}"),
            (f"task cancel {thing} {task}", f"task show {thing} {task}"),
            (f"task purge {thing} --state cancelled", None),
            (f"config push --create {thing} /dev/null --allow-empty", f"config get {thing}"),
            (f"config rollback {thing}", f"config get {thing}"),
            (f"placement ensure {thing} --partitions 2", f"placement show {thing}"),
            (f"placement delete {thing}", None)))

        def check(_):
            assert all(self.after.get(place) == self.state.get(place) for place in self.put_keys), "kept"
            assert proof is None or self.witan(side, proof)

        return Command(line + " --json", side, thing + "/", check)

    def listing(self, side):
        kind = self.rng.choice(list(SHOWN_BY))

        def check(output):
            for name in (json.loads(each)["name"] for each in output.splitlines()):
                assert self.witan(side, f"{SHOWN_BY[kind]} {name}", None).returncode in (0, 3), f"shown: {name}"

        return Command(f"list {kind} {self.root} --json", side, None, check)

    def mirror(self, side):
        source, prefix, mode = "ab".replace(side, ""), self.rng.choice(self.prefixes), self.rng.choice(MIRROR_MODES)

        def last_promotion(where):
            return max((step for (at, other), step in self.promoted.items()
                        if at == where and (other.startswith(prefix) or prefix.startswith(other))), default=0)

        def check(output):
            if mode == "--promote":
                self.promoted[side, prefix] = len(self.log)
                return
            is_equal = self.below(self.after, side, prefix) == self.below(self.state, source, prefix)
            assert is_equal == (output is not None), "effect"
            if "--demote" in mode and ("--overwrite" in mode or last_promotion(source) > last_promotion(side)):
                self.demoted[side, prefix] = len(self.log)
                self.promoted.pop((side, prefix), None)
            for (at, other), step in self.promoted.items():
                is_protected = at == side and step > self.demoted.get((side, prefix), 0)
                is_kept = self.below(self.after, at, other) == self.below(self.state, at, other)
                assert is_kept or not is_protected, f"kept: the mirror has written to the promoted {other}"

        line = f"mirror {prefix} {mode} --to-context {self.contexts[side]}"
        return Command(line, side, None if mode == "--verify" else prefix, check)

    def grant(self, side):
        name, prefix = self.rng.choice(self.names), self.rng.choice(self.prefixes)
        flags = self.rng.choice((f"--read {prefix}", f"--write {prefix}", f"--read {prefix} --renew", "--revoke",
                                 f"--write {prefix} --certificate missing", f"--write {prefix} --file no/folder"))
        file = f"{side}-{name}.context"
        self.operator.run(f"cp {file} former.context", None)

        def check(_):
            if (side, name) in self.rights and flags.endswith(("--renew", "--revoke")):
                assert self.access_of("former.context", prefix) == "", "rights: the old context still works"
            if flags == "--revoke":
                del self.rights[side, name]
                return
            held = self.rights.setdefault((side, name), {})
            held[prefix] = "rw" if "--write" in flags else held.get(prefix, "r")
            key = self.rng.choice(self.keys)
            wanted = max((right for covered, right in held.items() if key.startswith(covered.rstrip("/") + "/")),
                         default="")
            assert self.access_of(file, key) == wanted, f"rights: {key} with {held}"

        named = "" if "--file" in flags or flags == "--revoke" else f"--file {file}"
        return Command(f"grant {name} {flags} {named}", side, f":{name}:", check)

    def access_of(self, context, key):
        """The key of the probes never exists, so the exit code is 4 with the right."""
        def is_allowed(verb):
            return self.operator.execute("witan", verb, key + "?", "--context", context, code=None).returncode == 4

        return "r" * is_allowed("get") + "w" * is_allowed("delete")

    # ---- One step

    def step(self, kinds):
        command = self.rng.choice(kinds)(self, self.rng.choice("ab"))
        is_mirror = command.line.startswith("mirror")
        done = self.witan("ab".replace(command.side, "") if is_mirror else command.side, command.line, None)
        self.log.append(f"{command.side}: witan {command.line} -> {done.returncode} {done.stderr.strip()[-200:]}")
        assert done.returncode in (0, 1, 3, 4) and (done.returncode != 1 or done.stderr), "sound"
        assert "--json" not in command.line or all(json.loads(each) for each in done.stdout.splitlines()), "sound"
        self.after = self.snapshot(with_access=command.line.startswith("grant") or len(self.log) % 20 == 0)
        changed = {place for place in self.state | self.after if self.state.get(place) != self.after.get(place)}
        # `mirror --once` copies the changes of the source before it finds the writes of other clients.
        has_copied = "other clients have changed the copy" in done.stderr
        has_acted = done.returncode == 0 or has_copied or (done.returncode == 3 and command.scope is not None)
        assert not changed or (has_acted and command.scope is not None), f"unchanged: {changed}"
        assert all(side == command.side and key.startswith(command.scope) for side, key in changed), f"scope: {changed}"
        if done.returncode == 0 or (has_acted and is_mirror):
            command.on_success(None if has_copied else done.stdout)
        self.state = self.after

    def run(self, kinds, steps):
        try:
            for _ in range(steps):
                self.step(kinds)
        except AssertionError as error:
            raise AssertionError("\n".join([*self.log, str(error)])) from error
        for side in self.contexts:
            for prefix in (self.root, RECORDS):
                self.witan(side, f"delete --prefix {prefix}", None)
        for side, name in self.rights:
            self.witan(side, f"grant {name} --revoke")


MIXES = ((Walk.put, Walk.put, Walk.mirror, Walk.mirror, Walk.mirror),
         (Walk.put, Walk.delete, Walk.undo, Walk.recipe, Walk.recipe, Walk.listing),
         (Walk.put, Walk.delete, Walk.undo, Walk.recipe, Walk.listing, Walk.mirror, Walk.mirror, Walk.grant))
