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
PAGE, MAP_FIXED, MS_SYNC, READ_WRITE = 4096, 16, 4, mmap.PROT_READ | mmap.PROT_WRITE
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p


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


def map_pages(path: str, protection: int, address: int = 0, offset: int = 0, pages: int = 1) -> int:
    """Maps pages of a file, at `address` unless that is 0."""
    flags = mmap.MAP_SHARED | (MAP_FIXED if address else 0)
    start = ctypes.c_void_p(address)
    return libc.mmap(start, pages * PAGE, protection, flags, os.open(path, os.O_RDWR), ctypes.c_long(offset))


def store_after_mprotect(change: Change) -> None:
    address = map_pages(change.path, mmap.PROT_READ)
    assert libc.mprotect(ctypes.c_void_p(address), PAGE, READ_WRITE) == 0
    ctypes.memmove(address, change.data, 1)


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
STORES: Calls = {"mmap": store, "mprotect": store_after_mprotect}
CALLS: Calls = {
    **WRITES,
    **DURABLE_WRITES,
    **RESIZES,
    **EMPTYING,
    "append": lambda change: os.pwritev(opened(change), [change.data], 0, 16),  # RWF_APPEND
    "fallocate": lambda change: fallocate(change, 0),
    "punch_hole": lambda change: fallocate(change, PUNCH_HOLE | KEEP_SIZE),
    "failure": fail,
    **STORES,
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
    elif call in STORES:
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
        elif change.call in STORES:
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


def store_in_mappings(far: int) -> None:
    """Changes three pages of a large file and one of a small file, and syncs two adjacent ones."""
    start = map_pages("large", READ_WRITE, offset=far, pages=4)
    map_pages("small", READ_WRITE, start + 3 * PAGE)
    ctypes.memset(start, 1, 3 * PAGE + 1)
    assert libc.msync(ctypes.c_void_p(start + 2 * PAGE), 2 * PAGE, MS_SYNC) == 0


def verify_mappings(far: int) -> None:
    pages = os.pread(os.open("large", os.O_RDONLY), 3 * PAGE, far)
    assert pages[2 * PAGE :] == b"\1" * PAGE and read("small") == b"\1mall", "msync has not synced its range"
    assert pages[:PAGE] in (bytes(PAGE), b"\1" * PAGE)
    if pages[:PAGE] == bytes(PAGE):
        print("lost large;")


# Each operation on a name or an attribute, with a test of whether it has persisted.
OPERATIONS: dict[str, tuple[Callable[[], object], Callable[[], bool]]] = {
    "mkdir": (lambda: os.mkdir("directory"), lambda: os.path.exists("directory")),
    "exchange": (
        lambda: libc.syscall(SYS_RENAMEAT2, AT_FDCWD, b"left", AT_FDCWD, b"right", RENAME_EXCHANGE),
        lambda: (read("left"), read("right")) == (b"right", b"left"),
    ),
    "mknod": (lambda: os.mkfifo("fifo"), lambda: os.path.exists("fifo")),
    "unlink_fifo": (lambda: os.unlink("old_fifo"), lambda: not os.path.exists("old_fifo")),
    "dangling": (lambda: create("link", b""), lambda: os.path.exists("target")),
    "chmod": (lambda: os.chmod("by_path", 0o400), lambda: os.stat("by_path").st_mode & 0o777 == 0o400),
    "fchmod": (
        lambda: os.fchmod(os.open("by_descriptor", os.O_RDONLY), 0o400),
        lambda: os.stat("by_descriptor").st_mode & 0o777 == 0o400,
    ),
    "utime": (lambda: os.utime("timed", (7, 7)), lambda: os.stat("timed").st_mtime == 7),
}

rng = random.Random(int(sys.argv[1]))
operations = rng.sample(sorted(OPERATIONS), len(OPERATIONS))
far = rng.randrange(1 << 15, 1 << 20) * PAGE
files = {f"{call}.{index}": call for call in CALLS for index in range(FILES_PER_CALL)}
plans = {path: (rng.randbytes(rng.randrange(1, 2000)), generate(rng, path, call)) for path, call in files.items()}
if os.path.exists("source"):
    for path, (base, changes) in plans.items():
        assert read(path) in legal_states(base, changes), f"{path} has no state that its changes allow"
        *torn, _ = stages(base, changes[0])
        if read(path) in [base, *torn]:
            print(f"lost {files[path]};")
    assert {read("left"), read("right")} == {b"left", b"right"}
    persisted = [OPERATIONS[name][1]() for name in operations]
    assert persisted == sorted(persisted, reverse=True), f"{operations} did not persist in order: {persisted}"
    print(*(f"lost {name};" for name in operations[sum(persisted) :]))
    verify_mappings(far)
    print("verified")
else:
    for path in ["source", "left", "right", "by_path", "by_descriptor", "timed", "small", "large"]:
        create(path, path.encode())
    os.truncate("large", far + 4 * PAGE)
    os.mkfifo("old_fifo")
    os.symlink("target", "link")
    for path, (base, _) in plans.items():
        create(path, base)
    os.sync()
    for name in operations:
        change_entry, has_persisted = OPERATIONS[name]
        change_entry()
        assert has_persisted(), f"{name} had no effect"
    for path, (base, changes) in plans.items():
        for change in changes:
            CALLS[change.call](change)
            os.closerange(3, 32)
        assert read(path) == legal_states(base, changes)[-1], f"the changes of {path} had another effect"
    store_in_mappings(far)
time.sleep(99)
