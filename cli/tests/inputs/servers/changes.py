"""Changes files with every system call that can, and asserts after a restart that each has a legal state.

Usage: changes.py SEED. Each file gets a few random changes, of which the last one gives it its name. The log has the
names of the files that lost even the first one, which shows that the last call has synced nothing.
"""

from __future__ import annotations

import ctypes, mmap, os, random, sys, time
from collections.abc import Callable, Iterator
from typing import NamedTuple

SECTOR, FILES_PER_CALL = 512, 4
KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE, FICLONE = 1, 2, 16, 0x40049409
AT_FDCWD, RENAME_EXCHANGE, SYS_CREAT, SYS_RENAMEAT2 = -100, 2, 85, 316
libc = ctypes.CDLL(None)


class Change(NamedTuple):
    """The arguments of a call. One that sets the size of the file uses `offset`."""

    call: str
    path: str
    offset: int
    data: bytes


def opened(change: Change, flags: int = 0) -> int:
    descriptor = os.open(change.path, os.O_RDWR | flags)
    os.lseek(descriptor, change.offset, os.SEEK_SET)
    return descriptor


def source(change: Change) -> int:
    """Returns a file on the same disk that has the data."""
    descriptor = os.open("source", os.O_RDWR | os.O_TRUNC)
    os.pwrite(descriptor, change.data, 0)
    return descriptor


def pipe(change: Change) -> int:
    reader, writer = os.pipe()
    os.write(writer, change.data)
    return reader


def fallocate(change: Change, mode: int) -> int:
    return libc.fallocate(opened(change), mode, ctypes.c_long(change.offset), ctypes.c_long(len(change.data)))


def fail(change: Change) -> None:
    assert fallocate(change, ZERO_RANGE) == -1
    assert libc.ioctl(opened(change), FICLONE, source(change)) == -1
    assert libc.copy_file_range(source(change), None, opened(change, os.O_APPEND), None, 9, 0) == -1
    assert libc.ftruncate(opened(change), ctypes.c_long(-1)) == -1


def store(change: Change) -> None:
    mmap.mmap(opened(change), 0)[:1] = change.data[:1]


# A copy asks for more than its source has, as `cp` does.
ALL = 1 << 30
Calls = dict[str, Callable[[Change], object]]
WRITES: Calls = {
    "write": lambda change: os.write(opened(change), change.data),
    "pwritev2": lambda change: os.pwritev(opened(change), [change.data], change.offset, os.RWF_HIPRI),
    "pwritev2_at_position": lambda change: os.pwritev(opened(change), [change.data], -1, os.RWF_HIPRI),
    "sendfile": lambda change: os.sendfile(opened(change), source(change), 0, ALL),
    "copy_file_range": lambda change: os.copy_file_range(source(change), opened(change), ALL),
    "copy_to_offset": lambda change: os.copy_file_range(
        source(change), opened(change._replace(offset=0)), ALL, 0, change.offset
    ),
    "splice": lambda change: libc.splice(pipe(change), None, opened(change), None, ctypes.c_long(ALL), 0),
}
DURABLE_WRITES: Calls = {
    "durable_pwritev2": lambda change: os.pwritev(opened(change), [change.data], change.offset, os.RWF_DSYNC),
    "durable_sendfile": lambda change: os.sendfile(opened(change, os.O_DSYNC), source(change), 0, ALL),
}
RESIZES: Calls = {
    "ftruncate": lambda change: os.ftruncate(opened(change), change.offset),
    "truncate": lambda change: os.truncate(change.path, change.offset),
}
EMPTYING: Calls = {
    "open": lambda change: opened(change, os.O_TRUNC),
    "reopen": lambda change: os.open(f"/proc/self/fd/{opened(change)}", os.O_WRONLY | os.O_TRUNC),
    "creat": lambda change: libc.syscall(SYS_CREAT, change.path.encode(), 0o600),
}
CALLS: Calls = {
    **WRITES,
    **DURABLE_WRITES,
    **RESIZES,
    **EMPTYING,
    "append": lambda change: os.pwritev(opened(change), [change.data], 0, 16),  # RWF_APPEND
    "fallocate": lambda change: fallocate(change, 0),
    "punch_hole": lambda change: fallocate(change, PUNCH_HOLE | KEEP_SIZE),
    "failure": fail,
    "mmap": store,
}


def resized(contents: bytes, size: int) -> bytes:
    return contents[:size].ljust(size, b"\0")


def written(contents: bytes, offset: int, data: bytes) -> bytes:
    return resized(contents, offset) + data + contents[offset + len(data) :] if data else contents


def stages(contents: bytes, change: Change) -> Iterator[bytes]:
    """Yields the states of a file after each sector of a change."""
    call, _, offset, data = change
    if call in RESIZES or call in EMPTYING:
        yield resized(contents, offset if call in RESIZES else 0)
    elif call == "fallocate":
        yield resized(contents, max(len(contents), offset + len(data)))
    elif call == "failure":
        yield contents
    elif call == "mmap":
        yield written(contents, 0, data[:1])
    else:
        if call == "append":
            offset = len(contents)
        if call == "punch_hole":
            data = bytes(len(contents[offset : offset + len(data)]))
        for length in [*range(-offset % SECTOR, len(data), SECTOR), len(data)]:
            yield written(contents, offset, data[:length])


def legal_states(base: bytes, changes: list[Change]) -> list[bytes]:
    """Returns the states that a power loss may leave. The last one has all changes."""
    states = [base]
    for change in changes:
        previous = states[-1]
        *torn, complete = stages(previous, change)
        if change.call in DURABLE_WRITES:
            states, torn = [], []
        elif change.call == "mmap":
            # The only page and the size persist independently.
            torn = [resized(base, len(complete)), complete[: len(base)] + base[len(complete) :]]
        elif change.call in ("fallocate", *RESIZES):
            # A new size can persist before the earlier writes.
            torn = [resized(state, len(complete)) for state in states]
        states += [*torn, complete]
    return states


def generate(rng: random.Random, path: str, last_call: str) -> list[Change]:
    """Returns a write, perhaps another change, and the last call."""
    others = [*WRITES, *RESIZES, "fallocate", "punch_hole"]
    calls = ["write", *rng.sample(others, rng.randrange(2)), last_call]
    return [Change(call, path, rng.randrange(1, 1500), rng.randbytes(rng.randrange(1, 1200))) for call in calls]


def create(path: str, contents: bytes) -> None:
    with open(path, "wb") as file:
        file.write(contents)


def read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()


rng = random.Random(int(sys.argv[1]))
files = {f"{call}.{index}": call for call in CALLS for index in range(FILES_PER_CALL)}
plans = {path: (rng.randbytes(rng.randrange(1, 2000)), generate(rng, path, call)) for path, call in files.items()}
if os.path.exists("source"):
    for path, (base, changes) in plans.items():
        assert read(path) in legal_states(base, changes), f"{path} has no state that its changes allow"
        *torn, _ = stages(base, changes[0])
        if read(path) in [base, *torn]:
            print(f"lost {files[path]};")
    assert {read("left"), read("right")} == {b"left", b"right"}
    if read("left") == b"left" and not os.path.exists("directory"):
        print("lost names;")
    print("verified")
else:
    for path in ["source", "left", "right"]:
        create(path, path.encode())
    for path, (base, _) in plans.items():
        create(path, base)
    os.sync()
    os.mkdir("directory")
    assert libc.syscall(SYS_RENAMEAT2, AT_FDCWD, b"left", AT_FDCWD, b"right", RENAME_EXCHANGE) == 0
    for path, (base, changes) in plans.items():
        for change in changes:
            CALLS[change.call](change)
            os.closerange(3, 32)
        assert read(path) == legal_states(base, changes)[-1], f"the changes of {path} had another effect"
time.sleep(99)
