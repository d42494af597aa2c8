"""Checks the journal of the year. Each function returns its findings as texts.

A record has its kind `what`, its `host`, the span from `begun` to `ended`, and some of these fields:

  key          this key was written, and the write was acknowledged
  once         a value that no other record of the same kind may have, such as the id of a completed task
  held, share  the program certainly had this share of the named lock during the whole span
  token        the fencing token of that holding

`taken_back` has a span for each restore or recovery: from the start of the backup to the end of the old cluster.
"""

import collections
import itertools

# Allowed growth over the first sample. Pools of threads and connections vary with the work in progress, and a leak of
# one for each retry passes these margins in a single outage.
MARGINS = {"threads": 12, "descriptors": 24, "MiB": 16}
# A member also stores the data, and may have all clients after a restart of the others.
MEMBER_MARGINS = {"threads": 12, "descriptors": 150, "MiB": 128}
# These pools of the library keep the threads of their busiest moment, so they are judged by their limits, and do not
# count as "threads". A messenger with four methods has 8 threads for each, and two for its loop. A participant has
# `throttle` + 8 for its transitions, and 16 for the reads of data versions (data_versions.h).
POOL_LIMITS = {"witan-serve": 4 * 8 + 2, "witan-replicas": 10 + 8 + 16}


def is_taken_back(record, taken_back):
    return any(record["ended"] >= start and record["begun"] <= end for start, end in taken_back)


def lost_writes(records, stored_keys, taken_back):
    return [f"lost: {each}" for each in records
            if "key" in each and each["key"] not in stored_keys and not is_taken_back(each, taken_back)]


def repetitions(records, taken_back):
    """A value may return only if a restore lies between its two uses, and has taken back the first use."""
    findings, last_uses = [], {}
    for each in sorted((each for each in records if "once" in each), key=lambda each: each["begun"]):
        earlier = last_uses.get((each["what"], each["once"]))
        restores_until_then = [(start, end) for start, end in taken_back if end <= each["ended"]]
        if earlier and not is_taken_back(earlier, restores_until_then):
            findings.append(f"twice: {earlier} and {each}")
        last_uses[each["what"], each["once"]] = each
    return findings


def wrong_holders(records):
    """Holders must not overlap beyond their shares, and exclusive tokens must rise. A restore is no excuse."""
    holdings = collections.defaultdict(dict)
    for each in records:
        if "held" in each:
            holdings[each["held"]][each["begun"], each["host"]] = each  # a leader's later record prolongs its span
    findings = []
    for by_start in holdings.values():
        in_order, present = [by_start[start] for start in sorted(by_start)], []
        for each in in_order:
            present = [*(other for other in present if other["ended"] > each["begun"]), each]
            if sum(other["share"] for other in present) > 1:
                findings.append(f"overlap: {present}")
        exclusive = [each for each in in_order if each["share"] == 1 and "token" in each]
        findings += [f"token: {first} before {second}" for first, second in itertools.pairwise(exclusive)
                     if first["token"] >= second["token"]]
    return findings


def growth(name, first, now, margins):
    return [f"{name} has grown from {first[unit]} to {now[unit]} {unit}" for unit, margin in margins.items()
            if now[unit] > first[unit] + margin]


def overgrown_pools(name, now):
    return [f"{name} has {now[pool]} threads {pool}" for pool, limit in POOL_LIMITS.items() if now[pool] > limit]
