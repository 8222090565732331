"""Two threads increment a counter in a file. Usage: race.py locked|unlocked"""

import sys, threading

shared = threading.Lock()


def increment():
    for _ in range(20):
        with shared if sys.argv[1] == "locked" else threading.Lock(), open("counter", "r+") as file:
            count = int(file.read())
            file.seek(0)
            file.write(f"{count + 1:9}")


open("counter", "w").write("0")
threads = [threading.Thread(target=increment) for _ in range(2)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
assert int(open("counter").read()) == 40, "an increment was lost"
