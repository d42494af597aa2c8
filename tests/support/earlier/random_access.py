"""Random changes of the tables of access control, and random callers, for log entries (formats/access.md)."""

from earlier.replay import varint

NAMES = [b"a", b"b", b"c"]
CREDENTIALS = [b"x", b"y"]
RANGES = [(b"/", b"0"), (b"/a", b"/b"), (b"/a/b", b""), (b"/e", b"\0"), (b"k", b"")]


def message(*fields):
    """Encodes the fields 1, 2 and so on in protobuf's wire format. A field is a number, bytes, or a list of bytes."""
    encoded = b""
    for number, value in enumerate(fields, start=1):
        for item in value if isinstance(value, list) else filter(None, [value]):
            if isinstance(item, bytes):
                encoded += varint(number << 3 | 2) + varint(len(item)) + item
            else:
                encoded += varint(number << 3) + varint(item)
    return encoded


class Access:
    def __init__(self, rng, level):
        self.rng, self.level = rng, level
        self.revision = 1  # of the tables

    def some_names(self):
        return sorted(self.rng.sample(NAMES, self.rng.randrange(3)))

    def change(self):
        """A command of the member itself that replaces one record of each table."""
        rng, name, created = self.rng, self.rng.choice(NAMES), self.revision + 1
        is_trial = self.level >= 7 and rng.randrange(6) == 0
        settings = message(not is_trial and rng.randrange(4) > 0, rng.randrange(2), 0, b"secret", b"", is_trial)
        user = message(name, b"", self.some_names() or [b"root"], created, created)
        if self.level >= 12 and rng.randrange(2):
            roles = self.some_names() + sorted(rng.sample([b"witan:backup", b"witan:compact"], rng.randrange(3)))
            user = message(name, b"", roles, created, created, bytes(16), rng.choice(CREDENTIALS), rng.choice(NAMES))
        grants = [message(*keys, rng.randrange(3)) for keys in sorted(rng.sample(RANGES, 3))]
        role = message(rng.choice([*NAMES, b"anonymous"]), b"", b"", grants, message(self.some_names()))
        rules = [message(resource, rng.choice(NAMES), rng.randrange(2), rng.randrange(4)) for resource in range(1, 5)]
        if self.level >= 11 and rng.randrange(3) == 0:
            rules.append(message(8, b"", 0, 2))  # acl = "write", beside which the denials count
        policy = message(name, name, b"", b"", rules)
        expires_ms = rng.choice([0, 0, 4000])
        has_logins = self.level >= 10
        templates = [message(b"builtin/node", message(name), rng.sample(rules, 1))] if has_logins else []
        roles, links = self.some_names(), message(self.some_names(), [], [], templates)
        token = message(name, name, b"", roles, links, 0, 0, expires_ms, created, 0, name if has_logins else b"")
        records = [user, role, policy, token]
        if has_logins:  # an auth method and its binding rule
            records += [message(name, b"", b"{}", created, created), message(name, name, b"{}", created, created)]
        tables = message(self.revision, settings, *records)
        removed = [self.some_names() if rng.randrange(8) == 0 else [] for _ in records]
        self.revision += 1
        return {"access_change": {"change": message(tables, *removed)}}

    def with_caller(self, command):
        """The same command, sent by a client."""
        rng, name = self.rng, self.rng.choice(NAMES)
        subjects = rng.choice([[], [b"user:0:" + name], [b"user:%d:%s" % (self.revision, name)], [b"token:" + name]])
        if self.level >= 12 and rng.randrange(5) == 0:
            subjects = [b"user:1#%s:%s" % (rng.choice(CREDENTIALS), name)]  # proven by an issued certificate
        command = command | {"origin_member": 1, "principals": command.get("principals", [])[:1] + subjects}
        if self.level >= 7:
            command["remote"] = b"127.0.0.1:%d" % rng.randint(1, 3)
        if command.keys() & {"txn", "lease_grant"} and rng.randrange(3) == 0:
            command["needs"] = [{"resource": rng.randint(1, 4), "verb": rng.randrange(3), "name": rng.choice(NAMES)}]
        return command
