"""Lets a program apply given commands as its log, and returns the whole state that results."""

import hashlib
import struct
from compression import zstd

import crc32c

from earlier import releases
from waiting import eventually


def varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def append_committed(segment, commands):
    """Writes the second record of a new log, whose first record has the membership (docs/internals/formats/wal.md)."""
    hard_state = b"\1" + varint(1) + varint(0) + varint(1 + len(commands))
    entries = b"".join(b"\1\0" + varint(len(command) + 1) + command for command in commands)
    payload = hard_state + varint(len(commands)) + varint(2) + entries
    padded = payload + bytes(-len(payload) % 8)
    with segment.open("r+b") as file:
        file.seek(96)
        generation, _, length = struct.unpack("<QQI", file.read(20))
        header = struct.pack("<QQIII", generation, 2, len(payload), 0, crc32c.crc32c(padded))
        file.seek(96 + 32 + length + -length % 8)
        file.write(header + struct.pack("<I", crc32c.crc32c(header)) + padded)


def state_in(snapshot):
    """The uncompressed content of a snapshot file (docs/internals/formats/snapshot-file.md)."""
    data, state = snapshot.read_bytes(), b""
    at = 20 + struct.unpack_from("<I", data, 12)[0]
    while (lengths := struct.unpack_from("<II", data, at))[0]:
        state += zstd.decompress(data[at + 12 : at + 12 + lengths[0]])
        at += 12 + lengths[0]
    return state


def state_after(commands, directory, release, *flags):
    """Runs one of two members, so that no leader adds entries. Its snapshot has all tables, history and the digest."""
    with releases.members(2, directory) as cluster:
        member = cluster[0].run(release)
        eventually((member.data_dir / "identity").exists)
        member.kill()
        (member.data_dir / "applied").unlink(missing_ok=True)
        append_committed(member.data_dir / "log" / "0000000000000001.log", commands)
        member.run(release, "--snapshot-entries", 1 + len(commands), *flags)
        (snapshot,) = eventually(lambda: list(member.data_dir.glob("snapshots/*.snap")))
        return state_in(snapshot)


def digests(commands, directory, release):
    """The SHA-256 of the log and of the state that results from it. The two would take about 100 KB when compressed."""
    log = b"".join(varint(len(command)) + command for command in commands)
    state = state_after(commands, directory, release)
    return {"log": hashlib.sha256(log).hexdigest(), "state": hashlib.sha256(state).hexdigest()}
