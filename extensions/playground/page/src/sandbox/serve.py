"""Connects a host to `worker.ts`, which provides `sources` and `ask`. The result is the function for requests."""

import signal
import sys

from pyodide.ffi import to_js

bootstrap = {"__name__": "bootstrap"}
exec(sources["_bootstrap"], bootstrap)
sys.meta_path.insert(0, bootstrap["Importer"](list(sources.items())))
sys.dont_write_bytecode = True

from stormglass._host import Fatal, Host


def interrupt(_, frame):
    raise Fatal("Python was busy for longer than `busy_timeout`; look for an endless loop", frame)


signal.signal(signal.SIGINT, interrupt)
host = Host(lambda question: ask(to_js(question)).to_bytes())
lambda request: to_js(host.call(request.to_bytes()))
