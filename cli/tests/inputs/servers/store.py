"""A set in a file, and its client. Usage: store.py sync|lazy|fragile|client"""

import _socket as socket, os, sys

mode, address = sys.argv[1], ("db-0", 7000)
if mode == "client":
    for request in map(eval, sys.stdin):
        connection = socket.socket()
        connection.settimeout(0.1)
        try:
            connection.connect(address)
            connection.send(b"%7d," % request["element"] if "element" in request else b"?")
            fields = connection.recv(9999).decode() or '"type": "error", "code": 0'
        except OSError as error:
            print(error, file=sys.stderr)
            fields = '"type": "error", "code": 0'
        print('{%s, "in_reply_to": %d}' % (fields, request["msg_id"]))

log = os.open("log", os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_EXCL * (mode == "fragile"))
listener = socket.socket()
listener.bind(address), listener.listen()
while True:
    connection = listener._accept()[0]
    record = os.read(connection, 8)
    if record == b"?":
        os.write(connection, b'"type": "read_ok", "value": [%s]' % os.pread(log, 9999, 0)[:-1])
    elif record:
        os.write(log, record)
        if mode == "sync":
            os.fsync(log)
        os.write(connection, b'"type": "add_ok"')
    os.close(connection)
