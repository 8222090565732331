"""Distributed protocols as Python classes, for the Stormglass simulator.

A protocol derives from `Node`, or from one of the ports such as `Multicast`. Its properties derive from `Safety`,
`Liveness`, `SystemLiveness`, `Invariant` and `Eventually`. The module `stormglass.testing` runs simulations from
tests.
"""

from ._components import Component, Components
from ._disk import Disk
from ._tasks import CancelledError, Future, QuorumError
from .clocked import Clocked
from .invariants import Eventually, Invariant
from .node import Node, RequestId, operation
from .ports import Consensus, FailureDetector, Link, Multicast, MutualExclusion, Register, ReplicatedLog
from .properties import Inconclusive, Linearizability, Liveness, Message, Property, Request, Safety, SystemLiveness
from .rpc import Rpc

__all__ = [
    "CancelledError",
    "Clocked",
    "Component",
    "Components",
    "Consensus",
    "Disk",
    "Eventually",
    "FailureDetector",
    "Future",
    "Inconclusive",
    "Invariant",
    "Linearizability",
    "Link",
    "Liveness",
    "Message",
    "Multicast",
    "MutualExclusion",
    "Node",
    "Property",
    "QuorumError",
    "Register",
    "ReplicatedLog",
    "Request",
    "RequestId",
    "Rpc",
    "Safety",
    "SystemLiveness",
    "operation",
]
