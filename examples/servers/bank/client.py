"""Transfers money for eight seconds, and audits the accounts. Faults occur in the first half of the run."""

import os
import random
import sys
import time

import psycopg2
from antithesis.assertions import always, reachable

ACCOUNTS, TOTAL = 4, 400
start, connection = time.monotonic(), None


def transfer(cursor):
    source, target = random.sample(range(ACCOUNTS), 2)
    cursor.execute("select id, balance from accounts")
    balances = dict(cursor.fetchall())
    amount = random.randint(0, balances[source])
    for account, change in sorted([(source, -amount), (target, amount)]):
        cursor.execute("update accounts set balance = %s where id = %s", [balances[account] + change, account])


def audit(cursor):
    cursor.execute("select sum(balance) from accounts")
    (total,) = cursor.fetchone()
    always(total == TOTAL, "the balances add up to the initial total", {"total": total})


def attempt(transaction):
    """Returns whether a transaction is known to have committed."""
    global connection
    try:
        if connection is None or connection.closed:
            # Without keepalives, a client waits forever for a response from a server that has lost power.
            connection = psycopg2.connect(
                host="pg-0", dbname="postgres", connect_timeout=2, tcp_user_timeout=1000, keepalives_idle=1
            )
            connection.set_session(isolation_level=os.environ["ISOLATION"])
        with connection, connection.cursor() as cursor:
            transaction(cursor)
        return True
    except psycopg2.Error as error:
        print(repr(error), file=sys.stderr)
        return False
    finally:
        time.sleep(random.expovariate(10))


while time.monotonic() < start + 8:
    if attempt(transfer):
        reachable("a transfer commits", {})
    attempt(audit)

while not attempt(audit):
    assert time.monotonic() < start + 15, "the database has not recovered"
reachable("the final audit succeeds", {})
