"""Random log entries of every kind that a feature level allows, with failing commands, quotas and large leases.

tests/released/ has the digests of the logs of some seeds. So a change must not alter the commands of a released level.
"""

import random

import protos
from earlier import random_access

pb = protos.compile_file(protos.REPOSITORY / "src/core/store/command.proto")

PATHS = [b"/", b"/a", b"/a/b", b"/a/b/c", b"/a/d", b"/e", b"/e/f", b"/a/", b"k", b"/zookeeper/config", b"/zookeeper/x"]
QUOTA = b"/zookeeper/quota/a"
ACLS = [b"", b"", b"", b"\x1f\x06digest\x03u:h", b"\x01\x05world\x06anyone"]
LARGE_LEASE = 9


class Commands:
    def __init__(self, seed, level):
        self.rng, self.level = random.Random(seed), level
        self.generations = {}  # of the sessions; wrong after a failed attach, which then causes further failures
        self.access = random_access.Access(self.rng, level)

    def rarely(self, one_in=8):
        return self.rng.randrange(one_in) == 0

    def range(self):
        key = self.rng.choice(PATHS)
        return {"begin": key, "end": key + b"b"} if self.rarely(3) else {"begin": key, "single": True}

    def put(self):
        put = {"key": self.rng.choice(PATHS), "value": b"v%d" % self.rng.randrange(50)}
        if self.rarely(3):
            put |= {"lease": self.rng.randint(1, 4), "lease_kind": self.lease_kind()}
        return put | {"ignore_value": self.rarely(), "ignore_lease": self.rarely()}

    def lease_kind(self):
        return pb.CONSUL if self.level >= 4 and self.rarely(3) else pb.ETCD

    def operation(self, depth=2):
        rng = self.rng
        if depth and self.rarely(3):
            compare = {"range": self.range(), "target": rng.randrange(5), "relation": rng.randrange(4)}
            compare |= {"number": rng.randrange(4), "value": b"v25"}
            branches = {n: [self.operation(depth - 1) for _ in range(rng.randrange(4))] for n in ("success", "failure")}
            return {"txn": {"compares": [compare], **branches}}
        if self.rarely():
            return {"range": {"range": self.range(), "revision": rng.choice([0, 2, 10**6])}}
        return {"delete_range": {"range": self.range()}} if self.rarely(4) else {"put": self.put()}

    def znode_operation(self):
        rng = self.rng
        path, value = rng.choice(PATHS), b"x" * rng.randrange(9)
        target = {"path": path, "expected": rng.randrange(3) if self.rarely(4) else -1}
        limits = b"count=1,bytes=-1=;byteHardLimit=%d;countHardLimit=%d" % (rng.randint(-1, 60), rng.randint(-1, 8))
        kind = rng.choice([{}, {}, {"ephemeral": True}, {"sequential": True}, {"kind": 1}, {"kind": 2, "ttl_ms": 20}])
        return rng.choice([
            *[{"create": {"path": path, "value": value, "acl": rng.choice(ACLS), **kind}}] * 4,
            *[{"delete": {**target, "only_if_idle": self.rarely(4)}}] * 2,
            *[{"set": {**target, "value": value, "null_value": not value}}] * 2,
            {"set": {"path": QUOTA + b"/zookeeper_limits", "value": limits, "expected": -1}},
            {"set_acl": {**target, "acl": rng.choice(ACLS)}},
            {"refuse": {"reason": 16}} if self.rarely() else {"check": target},
        ])

    def znode_txn(self):
        rng = self.rng
        session = rng.choice([0, *self.generations])
        return {
            "znode_txn": {"operations": [self.znode_operation() for _ in range(rng.choice([1, 1, 1, 3]))]},
            "session": session,
            "attach_generation": self.generations.get(session, 0),
            "principals": rng.sample([b"super:", b"digest:u:h", b"ip:10.0.0.1"], 2),
        }

    def session_change(self):
        session = self.rng.randint(5, 7)
        if session not in self.generations:
            self.generations[session] = 1
            return {"lease_grant": {"id": session, "kind": pb.ZOOKEEPER, "ttl_ms": 5000}}
        if self.rarely(2):
            self.generations[session] += 1
            return {"session_attach": {"id": session, "ttl_ms": self.rng.randrange(9000)}}
        generation = self.rng.choice([0, self.generations.pop(session)])
        return {"lease_revoke": {"id": session, "kind": pb.ZOOKEEPER, "generation": generation}}

    def housekeeping(self):
        rng = self.rng
        lease, ttl_ms = rng.randrange(5), rng.choice([-1, 500, 9000, 2**62])
        settings = {"memory_quota_bytes": rng.choice([-1, 1000]), "min_lease_ttl_ms": rng.randrange(3000)}
        settings |= {"enforce_znode_quotas": rng.randint(-1, 1)}
        if self.level >= 3:
            settings["lease_keys_at_once"] = rng.choice([0, 300, 1000])
        return rng.choice([
            *[{"lease_grant": {"id": lease, "kind": self.lease_kind(), "ttl_ms": ttl_ms}}] * 2,
            {"lease_revoke": {"id": lease, "kind": self.lease_kind()}},
            {"lease_checkpoint": {"items": [{"id": lease, "remaining_ms": ttl_ms}]}},
            {"session_open": {"member_number": rng.randint(1, 254), "salt": 7, "ttl_ms": ttl_ms}},
            {"settings_change": settings},
            {"compact": {"revision": rng.randrange(50)}},  # low, so that the history keeps nearly all changes
            {"lease_cleanup": {"id": LARGE_LEASE}} if self.level >= 3 else {"compact": {"revision": 10**6}},
        ])

    def reverted_key(self, key, expected):
        """A key of an undo, which is skipped unless it has the mod revision `expected`; 0 means absent."""
        rng = self.rng
        lengths = [at for at in range(2, len(key)) if key[at:].startswith(b"/")]
        parents = [{"length": length, "acl": rng.choice(ACLS), "sequence": rng.randrange(99)} for length in lengths]
        item = {"key": key, "expected": expected, "expected_acl": int(self.rarely()), "deletes": self.rarely(4)}
        item |= {"value": b"undone%d" % expected, "null_value": self.rarely(), "acl": rng.choice(ACLS)}
        if self.rarely():
            item |= {"companion": b"companion", "companion_value": rng.choice([b"", b"c"])}
        if self.level >= 11:
            item["sets_acl"] = self.rarely(4)
        kind = rng.choice([{}, {}, {"kind": 1}, {"kind": 2, "ttl_ms": 20}])
        return item | kind | {"sequence": rng.randrange(99), "parents": parents}

    def some_paths(self):
        return sorted(self.rng.sample(PATHS[1:-2], self.rng.randint(1, 3)))

    def quota_change(self):
        limits = {"max_bytes": self.rng.randint(-1, 200), "max_keys": self.rng.randint(-1, 9)}
        if self.level >= 11 and self.rarely(2):
            limits |= {"limits_memory": True, "max_memory": self.rng.randrange(30_000)}
        return {"quota_change": {"prefix": self.rng.choice(PATHS[1:]), **limits}}

    def reverts_of_present_keys(self):
        """Writes keys into an empty state and undoes the writes, under changing quotas and rights.

        An undo must name the mod revision of its keys. So each step takes exactly one revision: its command also
        creates a marker key, and a second command creates the marker if the first command was refused.
        """

        def unless_present(marker):
            absent = {"range": {"begin": marker, "single": True}}  # the default comparison is "version = 0"
            return {"txn": {"compares": [absent], "success": [{"put": {"key": marker}}]}}

        for revision in range(2, 300, 2):
            if self.rarely(5):
                yield self.access.change() if self.rarely(2) else self.quota_change()
            paths, written, undone = self.some_paths(), b"/written%d" % revision, b"/reverted%d" % revision
            writes = [{"put": {"key": path, "value": b"v"}} for path in paths]
            if self.rarely(4):  # resets the versions of the access lists, which an undo must name, too
                writes = [{"delete_range": {"range": {"begin": b"/a", "end": b"/f"}}}]
            yield {"txn": {"success": [*writes, {"put": {"key": written}}]}}
            yield unless_present(written)
            keys = [{"key": undone}, *(self.reverted_key(path, revision) for path in paths)]
            revert = {"revert": {"keys": sorted(keys, key=lambda item: item["key"])}}
            yield self.access.with_caller(revert) if self.rarely(3) else revert
            yield unless_present(undone)

    def with_newer_fields(self, command):
        """Adds the fields of the levels from 5 on to some commands, and replaces a few by commands of those levels."""
        if self.level < 6:
            return command
        if self.rarely(30):
            return self.access.change()
        if self.level >= 8 and self.rarely(100):
            return self.quota_change()
        if self.level >= 9 and self.rarely(100):
            histories = {"history": self.rng.randrange(3), "new_history": self.rng.randrange(3)}
            note = {**histories, "covered_ms": self.rng.randrange(9000)}
            return {"backup_note": note | ({"is_download": self.rarely(2)} if self.level >= 13 else {})}
        if self.level >= 9 and self.rarely(15):
            command = {"revert": {"keys": [self.reverted_key(path, 0) for path in self.some_paths()]}}
        if "txn" in command:
            command["txn"]["despite_quota"] = self.rarely(2)
        if "txn" in command and self.level >= 11:
            command["txn"]["despite_prefixes"] = self.rarely(3)
        if "txn" in command and self.level >= 14:
            command["txn"]["despite_hold"] = self.rarely(3)
        if self.level >= 14 and self.rarely(300):
            command = {"restore_step": {"kind": 3, "key": self.rng.choice(PATHS)}}  # a promotion
        if "revert" in command and self.level >= 11:
            command["revert"]["memory_ceiling"] = self.rng.choice([0, 1000, 10**9])
        if "lease_grant" in command:
            command["lease_grant"] |= {"despite_quota": self.rarely(2), "max_owned": self.rng.randrange(3)}
        if "session_attach" in command:
            command["session_attach"]["proven"] = not self.rarely()
        return self.access.with_caller(command) if self.rarely(2) else command

    def some(self, count):
        makers = [self.operation, self.znode_txn, self.housekeeping, self.session_change]
        return [self.with_newer_fields(make()) for make in self.rng.choices(makers, [8, 10, 4, 1], k=count)]

    def round(self):
        puts = [{"put": {"key": b"/large/%d" % i, "lease": LARGE_LEASE}} for i in range(self.rng.randint(995, 1100))]
        yield {"lease_grant": {"id": LARGE_LEASE, "ttl_ms": 9000}}
        yield {"txn": {"success": puts}}
        yield {"lease_revoke": {"id": LARGE_LEASE}}
        for alarm in (pb.AlarmChange.NO_SPACE, pb.AlarmChange.CORRUPT):
            yield from self.some(600)
            yield {"alarm_change": {"member": 1, "kind": alarm, "active": True}}
            yield from self.some(100)
            yield {"alarm_change": {"member": 1}}
        if self.level >= 11:
            # A jump (kind 0) is rare, because it drops the history, which shows the effect of each command.
            kind = self.rng.choices([0, 1, 2], [1, 15, 4])[0]
            yield {"restore_step": {"kind": kind, "above": self.rng.choice([5, 10**6, 2 * 10**15])}}

    def encoded(self, rounds=4):
        quota = [{"create": {"path": QUOTA + name}} for name in (b"", b"/zookeeper_limits", b"/zookeeper_stats")]
        commands = list(self.reverts_of_present_keys()) if self.level >= 9 else []
        commands.append({"znode_txn": {"operations": quota}})
        for _ in range(rounds):
            commands += self.round()
        if self.level >= 5:
            commands.insert(0, {"nothing": {}})  # the mark of the level
        header = {"format": 1, "feature_level": self.level, "origin_member": 0, "origin_incarnation": 0}
        return [
            pb.Command(**(header | command), origin_request=0, stamp_ms=1000 + number).SerializeToString()
            for number, command in enumerate(commands)
        ]
