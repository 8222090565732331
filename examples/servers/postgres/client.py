"""Executes list-append transactions on PostgreSQL, each on one of several connections."""

import json
import os
import queue
import sys
import threading
import time

import psycopg2

APPEND = "insert into lists values (%s, %s) on conflict (key) do update set elements = lists.elements || excluded.elements"
requests, output = queue.SimpleQueue(), threading.Lock()


def execute(connection, steps):
    with connection, connection.cursor() as cursor:
        for step in steps:
            kind, key, element = step
            if kind == "append":
                cursor.execute(APPEND, [key, [element]])
            else:
                cursor.execute("select elements from lists where key = %s", [key])
                step[2] = (cursor.fetchone() or [[]])[0]
    return {"type": "txn_ok", "txn": steps}


def connect():
    connection = psycopg2.connect(host="pg-0", dbname="postgres", connect_timeout=2, tcp_user_timeout=1000)
    connection.set_session(isolation_level=os.environ["ISOLATION"])
    return connection


def check(connection):
    """Returns the connection, or a new one if the server has restarted."""
    try:
        with connection, connection.cursor() as cursor:
            cursor.execute("select 1")
        return connection
    except psycopg2.Error:
        return connect()


def work():
    connection, last_use = None, 0
    while True:
        request = requests.get()
        try:
            if connection is None or time.monotonic() - last_use > 0.2:
                connection = check(connection) if connection else connect()
            response = execute(connection, request["txn"])
        except psycopg2.extensions.TransactionRollbackError:
            response = {"type": "error", "code": 30}
        except psycopg2.Error as error:
            print(repr(error), file=sys.stderr)
            connection, response = None, {"type": "error", "code": 0}
            time.sleep(0.1)
        last_use = time.monotonic()
        with output:
            print(json.dumps({**response, "in_reply_to": request["msg_id"]}))


for _ in range(10):
    threading.Thread(target=work, daemon=True).start()
for line in sys.stdin:
    requests.put(json.loads(line))
