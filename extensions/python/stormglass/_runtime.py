"""One incarnation of a node: its tree of components, and the dispatch of its events."""

from __future__ import annotations

import functools
import random
import traceback
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from marshal import dumps
from types import FunctionType
from typing import TYPE_CHECKING, Any, NamedTuple

from ._components import Instances
from ._disk import Copy, Disk, check_copies, split_key
from ._step import emit
from ._tasks import RETRY, SLEEP, TIMEOUT, Future, Scheduler
from ._values import ENUM_VALUE, Namespace, Peers, build, encode

if TYPE_CHECKING:
    from .node import Node

Address = tuple[str, tuple[Any, ...]]
"""The path of a component, and the key of each keyed component on that path."""

CALL, REPLY, KEYS = "#call", "#reply", "#keys"
"""The fields that the runtime appends to a message. `message.rs` knows their form."""


class Handler(NamedTuple):
    """The method for one kind of message or output."""

    function: Any
    record: type | None
    """The class of its only argument, unless it takes the fields as keywords."""

    def call(self, owner: Any, first: Sequence[Any], fields: dict[str, Any]) -> Any:
        """Calls the method with some positional arguments, followed by the fields."""
        if self.record is None:
            fields.pop(ENUM_VALUE, None)
            return call_handler(self.function, owner, *first, **fields)
        return call_handler(self.function, owner, *first, build(self.record, fields))


class Operation(NamedTuple):
    """A method with `@operation`."""

    function: Any
    is_deferred: bool
    convert: Callable[[dict[str, Any]], dict[str, Any]]
    """Gives JSON arguments the classes of their type hints."""
    unique: str | None


@dataclass
class Part:
    """The place of one component in a class of nodes."""

    cls: type[Node]
    settings: dict[str, Any]
    prefix: str
    """The start of the kinds of its messages, such as "log_beb_"."""
    setting_names: set[str]
    is_keyed: bool
    key_count: int
    """The number of keyed components on its path, including itself."""
    children: dict[str, str]
    """The path of each component that it contains, by the name of the attribute."""
    shared: dict[str, str]
    """The same, for the components that it gets from its parent."""
    kinds: set[str] = field(default_factory=set)
    """The kinds that some class of nodes handles at this place, without the prefix."""
    has_late_users: bool = False
    """Whether keyed components share it, which can be created after its first outputs."""


@dataclass
class Blueprint:
    """A class of nodes. A component's path is like ".log.beb", and that of the root is empty."""

    parts: dict[str, Part] = field(default_factory=dict)
    """The components by path."""
    routes: dict[str, tuple[str, Handler]] = field(default_factory=dict)
    """The path and the handler for each kind of message."""
    operations: dict[str, Operation] = field(default_factory=dict)
    namespace: Namespace = field(default_factory=Namespace)


class User(NamedTuple):
    """A component that receives the outputs of another one."""

    node: Node
    name: str
    """Its attribute for the other component."""
    key: tuple[Any, ...]
    """The key of the other component, if that has one."""


class Context:
    """The place of one component in a running node."""

    def __init__(self, runtime: Runtime, path: str, keys: tuple[Any, ...]) -> None:
        self.runtime, self.path, self.keys = runtime, path, keys
        self.disk = Disk(runtime, (path, keys))
        self.part = runtime.blueprint.parts[path]
        is_everywhere = not path or len(runtime.groups) == 1
        self.nodes = range(runtime.count) if is_everywhere else runtime.nodes_where(lambda it: path in it.parts)
        self.is_everywhere = len(self.nodes) == runtime.count
        self.peers = Peers(self.nodes, runtime.id)
        self.users: list[User] = []
        self.instances: dict[str, dict[Any, Node]] = {}


class Runtime(Scheduler):
    """The state that the simulator keeps for one incarnation of a node."""

    def __init__(self, node: int, incarnation: int, groups: list[tuple[Blueprint, range]]) -> None:
        super().__init__()
        self.id, self.incarnation, self.groups = node, incarnation, groups
        self.blueprint = next(blueprint for blueprint, nodes in groups if node in nodes)
        self.namespace = self.blueprint.namespace
        self.count = groups[-1][1].stop
        self.neighbors: Sequence[int] | None = None
        self.settings: dict[str, Any] = {}
        self.components: dict[Address, Node] = {}
        # The kinds and the encoded arguments of the outputs that a later user of a component must receive.
        self.histories: dict[Address, list[tuple[str, bytes]]] = {}
        # The encoded keys and values on the disk, by component and key.
        self.stored: dict[Address, dict[Any, tuple[bytes, bytes]]] = {}
        self.copies: dict[tuple[Address, Any], list[Copy]] = {}
        self.request_count = 0
        # The operation and the fields of each request without a response, or the future of a component's parent.
        self.open_requests: dict[int, tuple[str, bytes] | Future[Any]] = {}
        self.generator: random.Random | None = None
        self.entropy: tuple[int, int] | None = None

    @property
    def root(self) -> Node:
        """The instance of the node's own class."""
        return self.components["", ()]

    def volatile_state(self) -> tuple[Any, ...]:
        """Returns everything that can change during the incarnation, apart from the components."""
        state = (self.tasks, self.waits, self.serial, self.generator, self.entropy, self.unawaited, self.histories)
        return (self.id, self.incarnation, self.request_count, self.open_requests, state if any(state) else None)

    def nodes_where(self, is_selected: Callable[[Blueprint], bool]) -> Sequence[int]:
        """Returns the nodes of some classes."""
        ranges = [nodes for blueprint, nodes in self.groups if is_selected(blueprint)]
        if ranges and ranges[-1].stop - ranges[0].start == sum(map(len, ranges)):
            return range(ranges[0].start, ranges[-1].stop)
        return tuple(node for nodes in ranges for node in nodes)

    def top_down(self) -> list[Node]:
        """Returns the components, each before those that it contains."""
        newest_first = reversed(self.components.values())
        return sorted(newest_first, key=lambda it: it._context.path.count("."))

    # Events

    def on_boot(self, disk: Sequence[tuple[Any, Any]], settings: dict[str, Any]) -> None:
        """Creates the components. The arguments are still packed, and a value is rebuilt only when it is read."""
        self.settings = self.namespace.unpack(settings)
        for stored, value in disk:
            address, key = split_key(self.namespace.unpack(stored))
            self.stored.setdefault(address, {})[key] = (dumps(stored, 2), dumps(value, 2))
        self._instantiate("", ())

    def on_message(self, sender: int, kind: str, fields: dict[str, Any]) -> None:
        if REPLY in fields:
            incarnation, number = fields[REPLY]
            if incarnation == self.incarnation:
                self.on_reply(sender, number, fields["value"])
            return
        route = self.blueprint.routes.get(kind)
        if route is None:
            name = self.blueprint.parts[""].cls.__name__
            raise TypeError(
                f"node {sender} has sent {kind!r} to node {self.id}, whose class `{name}` has no handler for it"
            )
        call, component = fields.pop(CALL, None), self.find(route[0], fields.pop(KEYS, ()))
        result = route[1].call(component, (sender,), fields)
        if call is not None:
            self.run(result, lambda it: emit(("send", [sender], f"{kind}_reply", encode({"value": it, REPLY: call}))))
        elif result is not None:
            self.run(result)

    def on_timer(self, name: str, arguments: tuple[Any, ...]) -> None:
        if name in (SLEEP, TIMEOUT, RETRY):
            return self.on_wait_timer(name, *arguments)
        path, _, method = f".{name}".rpartition(".")
        count = self.blueprint.parts[path].key_count
        component = self.components[path, arguments[:count]]
        self.run(call_handler(getattr(type(component), method), component, *arguments[count:]))

    def on_request(self, name: str, fields: dict[str, Any]) -> None:
        root = self.root
        if name not in self.blueprint.operations:
            raise TypeError(f"node {self.id} has the class `{type(root).__name__}`, which lacks the operation `{name}`")
        function, is_deferred, convert, _ = self.blueprint.operations[name]
        request = (self.id, self.incarnation, self.request_count)
        self.open_requests[self.request_count] = (name, encode(fields))
        self.request_count += 1

        def reject(value: Any) -> None:
            if value is not None:
                message = (
                    f"`{function.__name__}` takes `request`, so it must respond with `self.reply` instead of `return`"
                )
                raise TypeError(message)

        if is_deferred:
            self.run(call_handler(function, root, request, **convert(fields)), reject)
        else:
            self.run(call_handler(function, root, **convert(fields)), lambda it: root.reply(request, it))

    def on_port_request(self, request: Any) -> None:
        self.request_count += 1
        self.root._handle_request(request)

    def on_leave(self) -> None:
        for component in self.top_down():
            self.run(type(component).leave(component))

    def finish_step(self) -> None:
        """Runs the upcalls and the tasks until all of them wait, and checks the values that were read from the disk."""
        super().finish_step()
        check_copies(self.copies)

    def close(self) -> None:
        """Ends the tasks and the generators. The garbage collector would finalize them in the step of another node."""
        self.close_tasks()
        for component in self.components.values():
            vars(component).clear()

    # Components

    def find(self, path: str, keys: tuple[Any, ...]) -> Node:
        """Returns a component. It first creates the keyed components on the path that do not exist yet."""
        if (path, keys) not in self.components:
            self._parent(path, keys)
            if (path, keys) not in self.components:
                self._instantiate(path, keys)
        return self.components[path, keys]

    def _parent(self, path: str, keys: tuple[Any, ...]) -> Node:
        parent = path.rpartition(".")[0]
        return self.find(parent, keys[: self.blueprint.parts[parent].key_count])

    def _instantiate(self, path: str, keys: tuple[Any, ...]) -> None:
        """Creates a component with those that it contains, and starts each one after those that it uses."""
        created = self._create(path, keys)
        if path:
            parent, name = self._parent(path, keys), path.rpartition(".")[2]
            parent._context.instances[name][keys[-1]] = created[-1]
            created[-1]._context.users.append(User(parent, name, keys[-1:]))
        for node in created:
            self._connect(node)
        for node in created:
            self._restore_instances(node._context)
            self._start(node)

    def _start(self, node: Node) -> None:
        # The `__init__` of a dataclass would assign the defaults.
        parameters = [it.name for it in getattr(node, "__dataclass_fields__", {}).values() if it.init]
        settings = {name: it for name, it in self._settings_of(node._context.part).items() if name in parameters}
        node._recover_port()
        call_handler(type(node).__init__, node, **settings)
        self.run(call_handler(type(node).start, node))

    def _create(self, path: str, keys: tuple[Any, ...]) -> list[Node]:
        parts = self.blueprint.parts
        children = [it for it in parts[path].children.values() if not parts[it].is_keyed]
        created = [node for child in children for node in self._create(child, keys)]
        node = self.components[path, keys] = object.__new__(parts[path].cls)
        node._context = Context(self, path, keys)
        vars(node).update(self._settings_of(parts[path]))
        return [*created, node]

    def _settings_of(self, part: Part) -> dict[str, Any]:
        own = {name.removeprefix(part.prefix): it for name, it in self.settings.items() if name.startswith(part.prefix)}
        return {**part.settings, **{name: it for name, it in own.items() if name in part.setting_names}}

    def _connect(self, node: Node) -> None:
        """Assigns the attributes for the components that a new one uses, and subscribes it to their outputs."""
        context = node._context
        for name, path in {**context.part.children, **context.part.shared}.items():
            part = self.blueprint.parts[path]
            if part.is_keyed:
                vars(node)[name] = Instances(self, (path, context.keys), context.instances.setdefault(name, {}))
                continue
            address, user = (path, context.keys[: part.key_count]), User(node, name, ())
            vars(node)[name] = self.components[address]
            self.components[address]._context.users.append(user)
            for kind, data in self.histories.get(address, ()):
                self._schedule_upcall(user, kind, data)

    def _restore_instances(self, context: Context) -> None:
        """Creates the keyed components of a new one that have something on the disk."""
        for name in context.instances:
            child = context.part.children[name]
            for path, keys in list(self.stored):
                is_inside = f"{path}.".startswith(f"{child}.") and keys[: len(context.keys)] == context.keys
                if is_inside and len(keys) > len(context.keys):
                    self.find(child, keys[: len(context.keys) + 1])

    def notify_users(self, context: Context, kind: str, arguments: tuple[Any, ...], fields: dict[str, Any]) -> None:
        """Schedules the handlers for an output of a component."""
        data = encode((arguments, fields))
        if context.part.has_late_users:
            self.histories.setdefault((context.path, context.keys), []).append((kind, data))
        for user in context.users:
            self._schedule_upcall(user, kind, data)

    def _schedule_upcall(self, user: User, kind: str, data: bytes) -> None:
        if handler := getattr(type(user.node), f"on_{user.name}_{kind}", None):
            arguments, fields = self.namespace.decode(data)
            self.ready.append(functools.partial(call_handler, handler, user.node, *user.key, *arguments, **fields))


def call_handler(method: Any, /, *arguments: Any, **fields: Any) -> Any:
    """Calls a handler. If the arguments do not fit, the error points to its definition."""
    try:
        return method(*arguments, **fields)
    except TypeError as error:
        if error.__traceback__ and error.__traceback__.tb_next is None and isinstance(method, FunctionType):
            code = method.__code__
            vars(error)["frames"] = [traceback.FrameSummary(code.co_filename, code.co_firstlineno, code.co_name)]
            if code.co_name.startswith("on_") and fields:
                first = ["self", "sender"][: len(arguments)]
                error.args = (f"{error}; this message needs `({', '.join([*first, *fields])})`",)
        raise
