"""Tries each way to address a Unix socket. The test listens in /scenario."""

import ctypes
import errno
import mmap
import os
import socket
import struct
import sys
import time


def sendmmsg(sender, path):
    """Sends two messages, of which only the second goes to `path`."""
    family = struct.pack("H", socket.AF_UNIX)
    names = [ctypes.create_string_buffer(family + it.encode()) for it in ["/run/datagram", path]]
    headers = [struct.pack("PI52x", ctypes.addressof(it), len(it)) for it in names]
    buffer = ctypes.create_string_buffer(b"".join(headers))
    if ctypes.CDLL(None, use_errno=True).sendmmsg(sender.fileno(), buffer, 2, 0) < 0:
        raise OSError(ctypes.get_errno(), path)


KINDS = {"stream": socket.SOCK_STREAM, "datagram": socket.SOCK_DGRAM}
CALLS = [
    ("stream", socket.socket.connect),
    ("datagram", socket.socket.connect),
    ("datagram", lambda sender, path: sender.sendto(b"x", path)),
    ("datagram", lambda sender, path: sender.sendto(b"x", socket.MSG_DONTWAIT, path)),
    ("datagram", lambda sender, path: sender.sendmsg([b"x"], [], 0, path)),
    ("datagram", sendmmsg),
]


def spellings(path):
    link = "link" + path.replace("/", "-")
    if not os.path.islink(link):
        os.symlink(path, link)
    descriptor = os.open(path, os.O_PATH)
    return [path, ".." + path, link, f"/proc/self/fd/{descriptor}", path.rjust(107, "/")]


def error_of(call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        return error.errno


def check():
    own = {name: socket.socket(socket.AF_UNIX, kind) for name, kind in KINDS.items()}
    for name, receiver in own.items():
        receiver.bind(f"/run/{name}")
    own["stream"].listen()
    for directory, expected in [("/run", None), ("/scenario", errno.ECONNREFUSED)]:
        for name, call in CALLS:
            for path in spellings(f"{directory}/{name}"):
                actual = error_of(call, socket.socket(socket.AF_UNIX, KINDS[name]), path)
                assert actual == expected, (call, path, actual)
                while error_of(own["datagram"].recv, 1, socket.MSG_DONTWAIT) is None:
                    pass
    assert error_of(socket.socket(socket.AF_UNIX).connect, "/run/missing") == errno.ENOENT
    page = mmap.mmap(-1, 4096, flags=mmap.MAP_PRIVATE, prot=mmap.PROT_WRITE)
    page.write(struct.pack("H", socket.AF_UNIX) + b"/scenario/stream")
    sender = socket.socket(socket.AF_UNIX)
    address = ctypes.byref(ctypes.c_char.from_buffer(page))
    assert ctypes.CDLL(None).connect(sender.fileno(), address, 110) < 0
    assert error_of(os.open, "../proc/self/oom_score_adj", os.O_WRONLY) == errno.EROFS
    os.write(os.open(f"/proc/self/task/{os.getpid()}/comm", os.O_RDWR), b"name")
    print("all checks passed", file=sys.stderr, flush=True)


if sys.argv[1] == "check":
    check()
time.sleep(1000)
