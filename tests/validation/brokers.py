"""Runs random experiments on RabbitMQ and Mosquitto, and compares the results with the recordings in `recordings`.

`protocols/messaging/tests/brokers.rs` replays the recordings against `Queue` and `Topics`. See docs/results.md.

A recording has one experiment per line: its name, the equivalent protocol settings, and its steps, separated by tabs.
Steps are separated by spaces and have the form `operation>outcome`. Messages are numbered in publishing order.

  P,exchange,key,priority,size,headers,mandatory    Publish to RabbitMQ. Trailing empty fields are omitted.
  P,topic  R,topic                                  Publish to Mosquitto, without or with the retain flag.
  S,node,filter  U,node,filter                      Subscribe, unsubscribe.
  A,node  N,node                                    Acknowledge or reject the node's oldest unacknowledged message.
  G,node                                            Poll with `basic.get`.
  D,node  C,node                                    Close the node's socket. Close it if it is open, and connect again.
  W                                                 Wait for the next multiple of `TICK`.
  E                                                 End. The outcome lists the messages that remain in each queue.

An outcome has `+` or `-` for a publisher confirm, then the deliveries as `node:message`. For RabbitMQ, it ends with `/`
and the number of ready messages in each queue, if any of these numbers changed.
"""

import argparse
import collections
import contextlib
import itertools
import os
import random
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pika.frame
from pika import spec

RECORDINGS = Path(__file__).resolve().parent / "recordings"
HOST = "127.0.0.1"

# Operations run at the start of a tick and must finish within `WINDOW`. All TTLs and their sums end in one of the other
# three quarters of a tick, so an expiry never races with an operation. Both values are in seconds.
TICK, WINDOW = 2, 0.35
TTLS_MS, RETRY_TTLS_MS = [1000, 3000], [500, 2500]
# Interval between the starts of experiments with a TTL, in seconds. It keeps their operations from coinciding.
STAGGER = 0.9
MAX_RUNS = 12


class Late(Exception):
    """An experiment missed its schedule, so its result depends on the load of the machine."""


def free_port():
    with socket.create_server((HOST, 0)) as listener:
        return listener.getsockname()[1]


def connect(port):
    connection = socket.create_connection((HOST, port), timeout=60)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


@contextlib.contextmanager
def run_server(command, port, **options):
    """Starts a server and waits until it accepts connections. Kills its process group on exit."""
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    with subprocess.Popen(command, start_new_session=True, **quiet, **options) as process:
        try:
            deadline = time.monotonic() + 180
            while True:
                with contextlib.suppress(ConnectionRefusedError), connect(port):
                    break
                if process.poll() is not None or time.monotonic() > deadline:
                    raise RuntimeError(f"{command[0]} did not start")
                time.sleep(0.02)
            yield
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


class Keyword(str):
    """A string that RON writes without quotes."""


def ron(value):
    """Formats settings as RON. Omits the fields that are `None` or empty lists."""
    if isinstance(value, dict):
        return "(" + ",".join(f"{name}:{ron(it)}" for name, it in value.items() if it not in (None, [])) + ")"
    if isinstance(value, list):
        return "[" + ",".join(map(ron, value)) + "]"
    if isinstance(value, bool):
        return str(value).lower()
    return f'"{value}"' if type(value) is str else str(value)


def format_deliveries(deliveries):
    """Formats (node, message) pairs by node. The order of deliveries to different nodes is not observable."""
    return ",".join(f"{node}:{message}" for node, message in sorted(deliveries, key=lambda it: it[0]))


class AmqpClient:
    """An AMQP 0-9-1 connection with one channel. Unlike pika's connections, it can close without canceling its consumer."""

    def __init__(self, port):
        self.socket, self.buffer, self.deliveries, self.was_returned = connect(port), b"", [], False
        self.socket.sendall(pika.frame.ProtocolHeader().marshal())
        self.response()
        self.call(spec.Connection.StartOk({}, "PLAIN", "\0guest\0guest"), channel=0)
        self.send(spec.Connection.TuneOk(channel_max=1, frame_max=131072), channel=0)
        self.call(spec.Connection.Open(), channel=0)
        self.call(spec.Channel.Open())

    def send(self, method, channel=1):
        self.socket.sendall(pika.frame.Method(channel, method).marshal())

    def frame(self):
        while True:
            size, frame = pika.frame.decode_frame(self.buffer)
            if frame:
                self.buffer = self.buffer[size:]
                return frame
            if not (data := self.socket.recv(65536)):
                raise ConnectionError("RabbitMQ closed the connection")
            self.buffer += data

    def response(self):
        """Returns the next response, and collects the deliveries and returned messages that precede it."""
        while True:
            method = self.frame().method
            if isinstance(method, (spec.Channel.Close, spec.Connection.Close)):
                raise RuntimeError(method.reply_text)
            if isinstance(method, (spec.Basic.Deliver, spec.Basic.GetOk, spec.Basic.Return)):
                header = self.frame()
                if header.body_size:
                    self.frame()
                if isinstance(method, spec.Basic.Return):
                    self.was_returned = True
                else:
                    self.deliveries.append((int(header.properties.message_id), method))
            if not isinstance(method, (spec.Basic.Deliver, spec.Basic.Return)):
                return method

    def call(self, method, channel=1):
        self.send(method, channel)
        return self.response()

    def publish(self, method, properties, size):
        """Returns whether the broker confirmed the message and did not return it."""
        frames = [pika.frame.Method(1, method), pika.frame.Header(1, size, properties)]
        frames += [pika.frame.Body(1, bytes(size))] if size else []
        self.was_returned = False
        self.socket.sendall(b"".join(frame.marshal() for frame in frames))
        return isinstance(self.response(), spec.Basic.Ack) and not self.was_returned


def parse_headers(headers):
    return dict(header.split("=") for header in headers)


class RabbitMqExperiment:
    """The queues, exchanges and clients of one experiment. `settings` are those of `Queue`."""

    prefixes, stagger = itertools.count(), threading.Lock()

    def __init__(self, port, settings, is_quorum):
        self.port, self.settings, self.is_quorum = port, settings, is_quorum
        self.prefix, self.queues = f"{next(self.prefixes)}-", settings["queues"]
        self.queue_of = dict(enumerate((it for it in self.queues for _ in range(it.get("consumers", 1))), start=1))
        self.held = {node: collections.deque() for node in self.queue_of}
        self.clients, self.failures, self.published, self.depths = {}, {}, 0, [0] * len(self.queues)
        self.producer = AmqpClient(port)
        self.producer.call(spec.Confirm.Select())
        self.declare()
        for node in self.queue_of:
            self.connect(node)
        self.has_ttl = any("ttl" in it for it in self.queues)
        if self.has_ttl:
            with self.stagger:
                time.sleep(STAGGER)
        self.tick_start = time.monotonic()

    def declare(self):
        prefix, call = self.prefix, self.producer.call
        exchanges = [it["name"] for it in self.settings.get("exchanges", [])]
        for it in self.settings.get("exchanges", []):
            arguments = {"alternate-exchange": prefix + it["alternate"]} if it.get("alternate") else {}
            call(spec.Exchange.Declare(0, prefix + it["name"], it["type"].lower(), arguments=arguments))
        for it in self.queues:
            arguments = {
                "x-max-length": it.get("limit"),
                "x-max-length-bytes": it.get("limit_bytes") and int(it["limit_bytes"].removesuffix("B")),
                "x-message-ttl": it.get("ttl") and int(it["ttl"].removesuffix("ms")),
                "x-overflow": self.settings.get("overflow") and "reject-publish",
                "x-single-active-consumer": self.settings.get("order") and True,
            }
            if (target := it.get("dead_letters")) in exchanges:
                arguments["x-dead-letter-exchange"] = prefix + target
            elif target:
                arguments |= {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": prefix + target}
            if is_quorum := self.is_quorum and "attempts" in it:
                arguments |= {"x-queue-type": "quorum", "x-delivery-limit": it["attempts"] - 1}
            else:
                arguments["x-max-priority"] = 2
            arguments = {name: value for name, value in arguments.items() if value is not None}
            call(spec.Queue.Declare(0, prefix + it["name"], durable=is_quorum, arguments=arguments))
        for it in self.settings.get("bindings", []):
            bind = spec.Exchange.Bind if it["destination"] in exchanges else spec.Queue.Bind
            arguments = parse_headers(it.get("headers", [])) | ({"x-match": "any"} if it.get("match") else {})
            call(bind(0, prefix + it["destination"], prefix + it["source"], it.get("key", ""), arguments=arguments))

    def close(self):
        for it in self.queues:
            self.producer.call(spec.Queue.Delete(0, self.prefix + it["name"]))
        for it in self.settings.get("exchanges", []):
            self.producer.call(spec.Exchange.Delete(0, self.prefix + it["name"]))
        for client in [self.producer, *self.clients.values()]:
            client.socket.close()

    def connect(self, node):
        client = self.clients[node] = AmqpClient(self.port)
        if not self.settings.get("poll_every"):
            client.call(spec.Basic.Qos(prefetch_count=self.settings.get("prefetch") or 0))
            client.call(spec.Basic.Consume(0, self.prefix + self.queue_of[node]["name"]))

    def status(self, queue):
        return spec.Queue.Declare(0, self.prefix + queue["name"], passive=True)

    def settle(self):
        """Queries every queue, and every consumer's channel, until nothing changes. Returns the queue depths."""
        states = []
        while len(states) < 3 or states[-1] != states[-2]:
            # A quorum queue applies an operation only after a disk write.
            time.sleep(0.1 * self.is_quorum)
            for node, client in self.clients.items():
                client.send(self.status(self.queue_of[node]))
            for client in self.clients.values():
                client.response()
            for queue in self.queues:
                self.producer.send(self.status(queue))
            depths = [self.producer.response().message_count for _ in self.queues]
            states.append((depths, [len(it.deliveries) for it in self.clients.values()]))
        return depths

    def publish(self, exchange="", key="", priority="", size="", headers="", mandatory=""):
        exchange, key = (self.prefix + exchange, key) if exchange else ("", self.prefix + key)
        headers = parse_headers(headers.split("&")) if headers else None
        properties = spec.BasicProperties(message_id=str(self.published), priority=int(priority or 0), headers=headers)
        self.published += 1
        return self.producer.publish(spec.Basic.Publish(0, exchange, key, bool(mandatory)), properties, int(size or 0))

    def act(self, kind, node):
        client, queue = self.clients[node], self.queue_of[node]
        if kind == "G":
            client.call(spec.Basic.Get(0, self.prefix + queue["name"]))
        elif kind == "A":
            client.send(spec.Basic.Ack(self.held[node].popleft()[1].delivery_tag))
        elif kind == "N":
            # A classic queue does not count attempts, so the consumer rejects the last one without requeuing.
            message, delivery = self.held[node].popleft()
            key = queue["name"], message
            self.failures[key] = 1 + (self.failures.get(key, 0) if delivery.redelivered else 0)
            requeue = self.is_quorum or self.failures[key] != queue.get("attempts")
            client.send(spec.Basic.Reject(delivery.delivery_tag, requeue))
        else:
            self.clients.pop(node).socket.close()
            self.held[node].clear()
            while self.producer.call(self.status(queue)).consumer_count == queue.get("consumers", 1):
                time.sleep(0.001)
            self.settle()
            self.connect(node)

    def drain(self, queue):
        while isinstance(self.producer.call(spec.Basic.Get(0, self.prefix + queue["name"], True)), spec.Basic.GetOk):
            yield str(self.producer.deliveries.pop()[0])

    def execute(self, operation):
        """Executes one operation and returns its outcome."""
        (kind, *fields), outcome = operation.split(","), ""
        if kind == "P":
            outcome = "+" if self.publish(*fields) else "-"
        elif kind == "W":
            self.tick_start += TICK
            time.sleep(max(0, self.tick_start - time.monotonic()))
        elif kind == "E":
            outcome = "/".join(",".join(self.drain(queue)) for queue in self.queues)
        else:
            self.act(kind, int(fields[0]))
        if kind != "E":
            depths, deliveries = self.settle(), []
            for node, client in self.clients.items():
                deliveries += [(node, message) for message, _ in client.deliveries]
                self.held[node].extend(client.deliveries)
                client.deliveries.clear()
            outcome += format_deliveries(deliveries) + ("/" + ",".join(map(str, depths))) * (depths != self.depths)
            self.depths = depths
        if self.has_ttl and time.monotonic() > self.tick_start + WINDOW:
            raise Late
        return outcome


def random_queues(rng, name, kind):
    """Returns a queue and its dead-letter queues. No other queue shares them, because RabbitMQ does not order messages
    from different sources."""

    def queue(name, consumers, ttls):
        it = {"name": name} | ({} if consumers == 1 else {"consumers": consumers})
        if kind == "bytes" and rng.random() < 0.8:
            it["limit_bytes"] = f"{rng.choice([20, 40, 60])}B"
        if rng.random() < 0.5:
            it["limit"] = rng.randint(1, 3)
        if kind == "ttl" and rng.random() < 0.8:
            it["ttl"] = f"{rng.choice(ttls)}ms"
        if consumers and rng.random() < 0.5:
            it["attempts"] = rng.randint(1, 2)
        return it

    queues = [queue(name, rng.choice([0, 1, 1, 1, 2, 2, 3]), TTLS_MS)]
    if rng.random() < 0.7:
        queues.append(queue(name + "d", rng.choice([0, 0, 1]), RETRY_TTLS_MS))
        queues[0]["dead_letters"] = name + "d"
        if rng.random() < 0.5:
            queues[1]["dead_letters"] = name
            # One queue of a cycle with rejections must only reject. See `cycle-after-rejection`.
            for it in [it for it in queues if "attempts" in it][:1]:
                for setting in ("ttl", "limit", "limit_bytes"):
                    it.pop(setting, None)
    elif rng.random() < 0.3:
        queues[0]["dead_letters"] = name
    return queues


def random_routing(rng):
    """Returns settings with a random graph of exchanges, which can have cycles."""
    names, queues = ["x", "y", "z"][: rng.randint(1, 3)], ["a", "b", "c"]
    exchanges, bindings = [], []
    for name in names:
        kind = Keyword(rng.choice(["Direct", "Topic", "Topic", "Fanout", "Headers"]))
        exchanges.append({"name": name, "type": kind, "alternate": rng.choice([None] * 4 + names)})
        for _ in range(rng.randint(1, 3)):
            binding = {"source": name, "destination": rng.choice(queues * 2 + names)}
            if kind == "Headers":
                binding["headers"] = rng.sample([f"f={rng.randint(1, 2)}", "g=1"], rng.randint(0, 2))
                binding["match"] = rng.choice([None, Keyword("Any")])
            elif kind != "Fanout":
                binding["key"] = random_name(rng, "kl*#" if kind == "Topic" else "kl", ".", rng.randint(0, 3))
            bindings.append(binding)
    queues = [{"name": name, "consumers": 0} for name in queues]
    return {"queues": queues, "exchanges": exchanges, "bindings": bindings}


def random_name(rng, words, separator, length):
    return separator.join(rng.choices(words, k=length))


def random_queue_settings(rng, kind):
    if kind == "routing":
        return random_routing(rng)
    if kind == "quorum":
        queues = [{"name": "a", "attempts": rng.randint(1, 4), "dead_letters": "ad"}, {"name": "ad", "consumers": 0}]
        return {"queues": queues, "prefetch": rng.randint(1, 3)}
    settings = {"queues": random_queues(rng, "a", kind), "overflow": rng.choice([None, Keyword("Reject")])}
    if kind == "fanout":
        settings["queues"] += random_queues(rng, "b", kind)
        settings["exchanges"] = [{"name": "x", "type": Keyword("Fanout")}]
        settings["bindings"] = [{"source": "x", "destination": name} for name in "ab"]
    if kind == "poll":
        return settings | {"poll_every": "1s"}
    if kind == "single":
        settings["queues"][0]["consumers"] = rng.randint(2, 3)
        settings["order"] = Keyword("SingleActive")
    return settings | {"prefetch": rng.choice([1, 1, 1, 2, 2, 3, None])}


def random_publish(rng, kind):
    exchange, key, priority, size, headers, mandatory = "", "a", "", "", "", ""
    if kind == "routing":
        exchange, key = "x", random_name(rng, "kl", ".", rng.randint(0, 3))
        headers = "&".join(rng.sample([f"f={rng.randint(1, 2)}", "g=1"], rng.randint(0, 2)))
        mandatory = rng.choice(["", "m"])
    elif kind == "fanout" and rng.random() < 0.8:
        exchange, key = "x", ""
    elif kind == "priority":
        priority = rng.choice(["", "1", "2"])
    elif kind == "bytes":
        size = rng.choice(["", "10", "10", "20", "20", "30", "50"])
    return ",".join(["P", exchange, key, priority, size, headers, mandatory]).rstrip(",")


def random_queue_operations(rng, kind, experiment):
    """Yields operations that are valid in the current state of the experiment."""
    for step in range(10 if kind == "routing" else 22):
        holders = [node for node, held in experiment.held.items() if held]
        # A classic queue does not count a closed connection as an attempt. For quorum queues, see `quorum-requeue`.
        closable = [node for node, queue in experiment.queue_of.items() if "attempts" not in queue and kind != "poll"]
        closable += [1] * (kind == "quorum" and experiment.settings["prefetch"] == 1)
        idle = [node for node in experiment.held if node not in holders and kind == "poll"]
        choices = [("A", holders, 2), ("N", holders, 6 if kind == "quorum" else 3), ("C", closable, 1), ("G", idle, 4)]
        choices = [f"{name},{rng.choice(nodes)}" for name, nodes, weight in choices if nodes for _ in range(weight)]
        if kind == "ttl" and step % 6 == 5:
            yield "W"
        elif kind == "quorum" and len(experiment.held[1]) == experiment.settings["prefetch"]:
            yield rng.choice(choices)  # See `quorum-prefetch`.
        else:
            yield rng.choice(choices + [random_publish(rng, kind)] * (3 if kind == "quorum" else 7))
    yield from ["W"] * (kind == "ttl") + ["E"]


QUEUE_KINDS = ["plain", "routing", "fanout", "ttl", "priority", "single", "bytes", "fanout", "ttl", "poll", "plain", "quorum"]

# Experiments that demonstrate the documented differences. The replay must disagree with each of them.
QUEUE_DIFFERENCES = {
    "quorum-requeue": ({"queues": [{"name": "a", "attempts": 4}], "prefetch": 2}, "P,,a P,,a N,1 C,1 E"),
    "quorum-retry-cycle": ({"queues": [{"name": "a", "attempts": 1, "dead_letters": "a"}]}, "P,,a N,1 E"),
    "quorum-prefetch": ({"queues": [{"name": "a", "attempts": 1}], "prefetch": 1}, "P,,a N,1 P,,a P,,a E"),
    "cycle-after-rejection": (
        {
            "queues": [
                {"name": "a", "limit": 1, "attempts": 1, "dead_letters": "b"},
                {"name": "b", "consumers": 0, "limit": 1, "dead_letters": "a"},
            ],
            "prefetch": 1,
        },
        "P,,a N,1 P,,a P,,a P,,a P,,a E",
    ),
    "priority-expiry": ({"queues": [{"name": "a", "consumers": 0, "ttl": "3000ms"}]}, "P,,a W P,,a,1 W E"),
}


def run_steps(experiment, operations):
    with contextlib.closing(experiment):
        return " ".join(f"{operation}>{experiment.execute(operation)}" for operation in operations)


def rabbitmq_experiment(port, name):
    if name.startswith("differs-"):
        settings, operations = QUEUE_DIFFERENCES[name.removeprefix("differs-")]
        experiment, operations = RabbitMqExperiment(port, settings, "quorum" in name), operations.split()
    else:
        rng, kind = random.Random(name), name.split("-")[0]
        settings = random_queue_settings(rng, kind)
        experiment = RabbitMqExperiment(port, settings, kind == "quorum")
        operations = random_queue_operations(rng, kind, experiment)
    return f"{name}\tQueue{ron({'like': Keyword('RabbitMq')} | settings)}\t{run_steps(experiment, operations)}"


@contextlib.contextmanager
def rabbitmq():
    """Starts a private RabbitMQ node. Yields the names of the experiments and the function that runs one."""
    port, epmd_port = free_port(), free_port()
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "rabbitmq.conf").write_text(f"listeners.tcp.1 = {HOST}:{port}\nlog.file.level = error\n")
        Path(directory, "plugins").write_text("[].\n")
        environment = os.environ | {
            "HOME": directory,
            "ERL_EPMD_ADDRESS": HOST,
            "ERL_EPMD_PORT": str(epmd_port),
            "RABBITMQ_NODENAME": "validation@localhost",
            "RABBITMQ_DIST_PORT": str(free_port()),
            "RABBITMQ_CONFIG_FILE": f"{directory}/rabbitmq.conf",
            "RABBITMQ_ENABLED_PLUGINS_FILE": f"{directory}/plugins",
            "RABBITMQ_MNESIA_BASE": directory,
            "RABBITMQ_LOG_BASE": directory,
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+S 1 +sbwt none +sbwtdcpu none +sbwtdio none "
            "-kernel inet_dist_use_interface {127,0,0,1}",
        }
        # The script on the path switches to the system's user and directories. Erlang would leave its own epmd running.
        server = run_server(["/usr/lib/rabbitmq/bin/rabbitmq-server"], port, env=environment, cwd=directory)
        with run_server(["epmd"], epmd_port, env=environment), server:
            names = [f"{kind}-{index}" for index, kind in zip(range(504), itertools.cycle(QUEUE_KINDS))]
            yield names + [f"differs-{it}" for it in QUEUE_DIFFERENCES], lambda name: rabbitmq_experiment(port, name)


CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP, SUBSCRIBE, SUBACK, UNSUBSCRIBE, UNSUBACK, PINGREQ, PINGRESP = range(1, 14)
QOS = ["AtMostOnce", "AtLeastOnce", "ExactlyOnce"]


def mqtt_string(text):
    return struct.pack("!H", len(text)) + text.encode()


class MqttClient:
    """An MQTT 3.1.1 client that acknowledges only on request, which Paho cannot do. Packets are shorter than 128 bytes."""

    def __init__(self, name, qos, is_durable):
        self.name, self.qos, self.is_durable, self.socket = name, qos, is_durable, None
        # `unreleased` has the packet IDs of the QoS 2 messages that were delivered but not released.
        self.held, self.unreleased, self.deliveries = collections.deque(), set(), []

    def connect(self, port):
        self.socket = connect(port)
        self.reader = self.socket.makefile("rb")
        flags = bytes([4, 0 if self.is_durable else 2, 0, 0])
        self.call(CONNECT, 0, mqtt_string("MQTT") + flags + mqtt_string(self.name), CONNACK)

    def disconnect(self):
        """Closes the socket without a DISCONNECT packet, and waits until the broker has noticed."""
        if self.socket:
            with self.socket, self.reader:
                self.socket.shutdown(socket.SHUT_WR)
                self.reader.read()
        self.socket = None
        self.held.clear()
        if not self.is_durable:
            self.unreleased.clear()

    def call(self, kind, flags, body, response=None):
        """Sends a packet, and collects deliveries until the response arrives."""
        self.socket.sendall(bytes([kind << 4 | flags, len(body)]) + body)
        while response:
            header, size = self.reader.read(2)
            body = self.reader.read(size)
            if header >> 4 == response:
                return
            assert header >> 4 == PUBLISH, f"unexpected packet type {header >> 4}"
            body = body[2 + body[1] :]
            packet_id, message = (body[:2], body[2:]) if self.qos else (None, body)
            if packet_id not in self.unreleased:
                self.deliveries.append(int(message))
            if self.qos:
                self.held.append(packet_id)
            if self.qos == 2:
                self.unreleased.add(packet_id)

    def publish(self, topic, message, retain):
        body = mqtt_string(topic) + b"\0\1" * (self.qos > 0) + str(message).encode()
        self.call(PUBLISH, self.qos << 1 | retain, body, [None, PUBACK, PUBREC][self.qos])
        if self.qos == 2:
            self.call(PUBREL, 2, b"\0\1", PUBCOMP)

    def acknowledge(self):
        packet_id = self.held.popleft()
        if self.qos == 2:
            self.call(PUBREC, 0, packet_id, PUBREL)
            self.unreleased.remove(packet_id)
        self.call(PUBCOMP if self.qos == 2 else PUBACK, 0, packet_id)


class MosquittoExperiment:
    """A private Mosquitto server with subscribers 1 and 2 and publisher 3. `settings` are those of `Topics`."""

    # Keeps concurrent experiments from choosing the same port.
    startup = threading.Lock()

    def __init__(self, settings):
        self.settings, self.stack, self.published = settings, contextlib.ExitStack(), 0
        config = Path(self.stack.enter_context(tempfile.TemporaryDirectory()), "mosquitto.conf")
        lines = ["allow_anonymous true", "set_tcp_nodelay true", f"max_inflight_messages {settings.get('prefetch') or 0}"]
        lines.append(f"max_queued_messages {settings.get('limit') or 0}")
        with self.startup:
            self.port = free_port()
            config.write_text("\n".join([f"listener {self.port} {HOST}", *lines, ""]))
            self.stack.enter_context(run_server(["/usr/sbin/mosquitto", "-c", config], self.port))
        self.clients = {node: MqttClient(str(node), QOS.index(settings["qos"]), settings["durable"]) for node in (1, 2, 3)}
        for client in self.clients.values():
            client.connect(self.port)
            self.stack.callback(client.disconnect)

    def close(self):
        self.stack.close()

    def execute(self, operation):
        """Executes one operation and returns its outcome."""
        (kind, *fields), outcome = operation.split(","), ""
        client = self.clients[3 if kind in "PR" else int(fields[0])]
        if kind in "PR":
            client.publish(fields[0], self.published, kind == "R")
            self.published, outcome = self.published + 1, "+" * (client.qos > 0)
        elif kind == "S":
            client.call(SUBSCRIBE, 2, b"\0\1" + mqtt_string(fields[1]) + bytes([client.qos]), SUBACK)
        elif kind == "U":
            client.call(UNSUBSCRIBE, 2, b"\0\1" + mqtt_string(fields[1]), UNSUBACK)
        elif kind == "A":
            client.acknowledge()
        else:
            client.disconnect()
            if kind == "C":
                client.connect(self.port)
        # Mosquitto has one thread, so its response to a ping follows the effects of all earlier packets.
        for it in [client, *self.clients.values()]:
            if it.socket:
                it.call(PINGREQ, 0, b"", PINGRESP)
        deliveries = [(node, message) for node, it in self.clients.items() for message in it.deliveries]
        for it in self.clients.values():
            it.deliveries.clear()
        return outcome + format_deliveries(deliveries)


def random_topic_operations(rng, experiment):
    """Yields operations that are valid in the current state, and avoids the cases in `TOPIC_DIFFERENCES`."""
    topics = ["a", "a/b", "a/b", "a/c", "b/b", "a/b/c", "a/", "/a", "$x/b"]
    filters = ["#", "#", "a/#", "a/#", "a/+", "+/b", "+/+", "+", "a/b", "a/b/#", "+/#", "$x/#"]
    retained, has_retained, subscribed = rng.choice(topics), False, {1: [], 2: []}
    for step in range(26):
        node = step + 1 if step < 2 else rng.randint(1, 2)
        client = experiment.clients[node]
        choices = [f"P,{rng.choice(topics)}"] * 8 + [f"R,{retained}", f"C,{node}"]
        subscribe = f"S,{node},{rng.choice(filters)}"
        if not client.socket:
            choices += [f"C,{node}"] * 2
        else:
            choices += [f"A,{node}"] * 5 * bool(client.held) + [f"D,{node}"] * (not experiment.settings.get("limit"))
            choices += [subscribe] * 2 * (client.qos == 1 or not has_retained or not subscribed[node])
            choices += [f"U,{node},{it}" for it in subscribed[node][-1:]]
        operation = subscribe if step == 0 or step == 1 and rng.random() < 0.7 else rng.choice(choices)
        has_retained |= operation[0] == "R"
        if operation == subscribe:
            subscribed[node].append(operation.split(",")[2])
        yield operation
    for node in (1, 2):
        if not experiment.clients[node].socket:
            yield f"C,{node}"
        while experiment.clients[node].held:
            yield f"A,{node}"


TOPIC_DIFFERENCES = {
    "offline-limit": ({"prefetch": 1, "limit": 1}, "S,1,a D,1 P,a P,a C,1 A,1"),
    "limit-without-prefetch": ({"limit": 1}, "S,1,a P,a P,a"),
    "window-overshoot": ({"prefetch": 2}, "S,1,a P,a P,a P,a P,a A,1"),
    "retained-order": ({}, "R,b R,a S,1,#"),
    "retained-again": ({"qos": Keyword("ExactlyOnce")}, "R,a S,1,a A,1 S,1,a"),
}


def mosquitto_experiment(name):
    if name.startswith("differs-"):
        settings, operations = TOPIC_DIFFERENCES[name.removeprefix("differs-")]
        settings = {"qos": Keyword("AtLeastOnce"), "durable": True} | settings
        experiment, operations = MosquittoExperiment(settings), operations.split()
    else:
        rng = random.Random(name)
        settings = {"qos": Keyword(rng.choices(QOS, [1, 3, 2])[0]), "durable": rng.random() < 0.75}
        if settings["qos"] != "AtMostOnce" and rng.random() < 0.75:
            # With a larger window, at most one event may be queued. See `window-overshoot`.
            prefetch = rng.choice([1, 1, 1, 2, 3])
            settings |= {"prefetch": prefetch, "limit": rng.choice([None, None, 1, 2, 3]) if prefetch == 1 else 1}
        experiment = MosquittoExperiment(settings)
        operations = random_topic_operations(rng, experiment)
    return f"{name}\tTopics{ron(settings)}\t{run_steps(experiment, operations)}"


@contextlib.contextmanager
def mosquitto():
    """Yields the names of the experiments and the function that runs one."""
    yield [f"mqtt-{index}" for index in range(200)] + [f"differs-{it}" for it in TOPIC_DIFFERENCES], mosquitto_experiment


def reproduce(run, name, expected):
    """Repeats an experiment until its result equals `expected` or an earlier result, to exclude scheduling noise.
    Returns `None` if no result repeats."""
    results = [expected]
    for _ in range(MAX_RUNS):
        with contextlib.suppress(Late):
            if (result := run(name)) in results:
                return result
            results.append(result)
    print(f"error: {name} has no reproducible result; the machine may be overloaded", file=sys.stderr)
    return None


def main():
    servers = {"rabbitmq": rabbitmq, "mosquitto": mosquitto}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=servers, help="run only the experiments with this server")
    parser.add_argument("--record", action="store_true", help="replace the recordings with the new results")
    parser.add_argument("--jobs", type=int, default=12, help="number of concurrent experiments (default: 12)")
    options = parser.parse_args()
    failures = 0
    for server in [options.only] if options.only else servers:
        path = RECORDINGS / f"{server}.tsv"
        recorded = {line.split("\t")[0]: line for line in path.read_text().splitlines()} if path.exists() else {}
        with servers[server]() as (names, run), ThreadPoolExecutor(options.jobs) as pool:
            # Experiments with a TTL run separately. The load of the others would make them late.
            groups = [[it for it in names if ("ttl" in it or "expiry" in it) == is_timed] for is_timed in (False, True)]
            results = {}
            for group in groups:
                results |= zip(group, pool.map(lambda name: reproduce(run, name, recorded.get(name)), group))
        failures += sum(result is None for result in results.values())
        changed = [name for name in names if results[name] not in (None, recorded.get(name))]
        print(f"{server}: {len(names)} experiments, {len(changed)} differ from the recording", flush=True)
        if options.record:
            lines = [results[name] or recorded.get(name) for name in names]
            path.write_text("".join(line + "\n" for line in lines if line))
        else:
            failures += len(changed)
            for name in changed:
                print(f"- {recorded.get(name)}\n+ {results[name]}")
    if failures:
        sys.exit(f"error: {failures} experiments did not reproduce their recordings")


if __name__ == "__main__":
    main()
