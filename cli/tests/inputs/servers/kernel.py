"""Checks the behavior of system calls. The same checks pass on real Linux and on a simulated machine.

Usage: kernel.py native | kernel.py serve | kernel.py HOST
"""

import ctypes, errno, os, select, signal, socket, struct, sys, threading, time

libc = ctypes.CDLL(None)
DATA = bytes(range(251)) * 2_000


def start(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def error_of(function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def serve(host, port):
    """Echoes datagrams, and each stream after its end. A stream that starts with `!` is closed unread."""
    tcp, udp = socket.create_server((host, port)), socket.socket(type=socket.SOCK_DGRAM)
    udp.bind((host, port))

    def streams():
        while True:
            with tcp.accept()[0] as connection:
                if connection.recv(1, socket.MSG_PEEK) != b"!":
                    connection.sendall(connection.makefile("rb").read())

    def datagrams():
        while True:
            udp.sendto(*udp.recvfrom(100))

    start(streams), start(datagrams)
    return tcp.getsockname()[1], udp.getsockname()[1]


def check_network(host, tcp_port, udp_port):
    address = socket.gethostbyname(host)
    with socket.create_connection((host, tcp_port)) as stream:
        assert stream.getpeername() == (address, tcp_port)
        assert stream.send(DATA) == len(DATA)
        stream.shutdown(socket.SHUT_WR)
        assert stream.recv(300_000, socket.MSG_WAITALL) == DATA[:300_000]
        assert stream.makefile("rb").read() == DATA[300_000:]
    with socket.create_connection((host, tcp_port)) as stream:
        stream.send(b"!")
        assert error_of(stream.recv, 1) == "ECONNRESET"
        assert error_of(stream.send, b"x") == "EPIPE"
    with socket.create_connection((host, tcp_port)) as stream:
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("qq", 0, 10_000))
        assert error_of(stream.recv, 1) == "EAGAIN"
    for timeout in None, 60:
        assert error_of(socket.create_connection, (host, 1), timeout) == "ECONNREFUSED"
    with socket.socket() as stream:
        assert [error_of(stream.connect, (host, port)) for port in (1, tcp_port)] == ["ECONNREFUSED", None]
        for _ in range(400):
            stream.send(b"x", socket.MSG_DONTWAIT)
        stream.shutdown(socket.SHUT_WR)
        assert len(stream.makefile("rb").read()) == 400
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.sendto(b"hello", (host, udp_port))
        assert udp.recvfrom(9, socket.MSG_PEEK) == (b"hello", (address, udp_port))
        assert udp.recvmsg(2)[:3] == (b"he", [], socket.MSG_TRUNC)
        assert error_of(udp.recv, 1, socket.MSG_DONTWAIT) == "EAGAIN"


def check_backpressure():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        assert error_of(socket.socket().bind, listener.getsockname()) == "EADDRINUSE"
        stream = socket.create_connection(listener.getsockname())
        for _ in range(1_000):
            if not select.select([], [stream], [], 0.05)[1]:
                return
            stream.send(DATA, socket.MSG_DONTWAIT)
        raise AssertionError("the peer does not read, but the socket stays writable")


def check_signals_and_timers():
    signal.signal(signal.SIGALRM, lambda *_: os.close(-1))
    for call in socket.create_server(("127.0.0.1", 0)).accept, lambda: time.sleep(99), threading.Event().wait:
        assert error_of(lambda: (signal.setitimer(signal.ITIMER_REAL, 0.05), call())) == "EBADF"
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
    timer, signals = libc.timerfd_create(time.CLOCK_MONOTONIC, 0), libc.signalfd(-1, struct.pack("Q120x", 1 << 13), 0)
    began = time.monotonic()
    libc.timerfd_settime(timer, 0, struct.pack("4q", 0, 0, 0, 50_000_000), None)
    assert os.read(timer, 8) == struct.pack("Q", 1) and time.monotonic() - began >= 0.05
    epoll = select.epoll()
    epoll.register(signals, select.EPOLLIN)
    signal.setitimer(signal.ITIMER_REAL, 0.01)
    assert epoll.poll() == [(signals, select.EPOLLIN)]
    assert signal.sigwait([signal.SIGALRM]) == signal.SIGALRM
    signal.setitimer(signal.ITIMER_REAL, 0.01)
    assert os.read(signals, 128)[0] == signal.SIGALRM
    for number in signal.SIGKILL, signal.SIGTERM:
        child = os.fork() or time.sleep(99)
        os.setpgid(child, 0)
        os.killpg(child, number)
        assert os.waitpid(child, 0) == (child, number)


def check_files():
    open("old", "w").close()
    assert abs(os.stat("old").st_mtime - time.time()) < 60
    os.utime("old", (5, 7))
    assert os.stat("old").st_mtime == 7
    pair = socket.socketpair()
    assert sum(pair[0].send(b"x") for _ in range(100)) == 100


def check_spin_loop():
    # This is how MariaDB measures the resolution of its clocks.
    for clock in lambda: time.time_ns() // 1_000_000, lambda: os.times().elapsed:
        while clock() == clock():
            pass
    lock = ctypes.byref(ctypes.c_int())
    libc.pthread_spin_init(lock, 0), libc.pthread_spin_lock(lock)
    start(lambda: time.sleep(0.05) or libc.pthread_spin_unlock(lock))
    libc.pthread_spin_lock(lock)


if sys.argv[1] == "serve":
    serve("", 7000)
    time.sleep(999)
check_signals_and_timers()
check_files()
check_spin_loop()
check_backpressure()
check_network("localhost", *serve("127.0.0.1", 0))
if sys.argv[1] != "native":
    check_network(sys.argv[1], 7000, 7000)
    assert error_of(socket.create_connection, ("192.0.2.1", 80)) == "ENETUNREACH"
    assert error_of(open, "/scenario/file", "w") == "EROFS"
    # The fingerprint covers datagrams, so these values must be the same in every run.
    values = open("file", "w").write("x"), os.stat("file"), os.getpid(), time.time_ns(), os.urandom(8), open("/proc/meminfo").read()
    socket.socket(type=socket.SOCK_DGRAM).sendto(repr(values).encode(), (sys.argv[1], 9))
    print("all checks passed", file=sys.stderr)
    time.sleep(999)
