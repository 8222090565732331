"""The tasks of a node's `async` handlers, and the events for which they wait."""

from __future__ import annotations

import contextlib
from collections import deque
from collections.abc import Callable, Coroutine, Generator
from dataclasses import dataclass, field
from types import CoroutineType, GeneratorType
from typing import Any, Generic, TypeVar

from ._step import emit, running
from ._values import encode
from ._virtual import ASYNCIO_ADVICE

_T = TypeVar("_T")

SLEEP, TIMEOUT, RETRY = "#sleep", "#timeout", "#retry"
"""The names of the timers of a wait. No method has such a name."""

# The coroutines that went on waiting when they were closed. Freeing one would run it again.
_unclosable: list[Coroutine[Any, Any, Any]] = []


class CancelledError(BaseException):
    """Raised in a task that was canceled, and in one that awaits a canceled future. `except Exception` misses it."""

    __module__ = "stormglass"


class QuorumError(Exception):
    """So many replies were not accepted that a quorum has become impossible.

    Attributes:
        replies: All replies so far, by node.
    """

    __module__ = "stormglass"
    replies: dict[int, Any]


_MISSING_REPLIES = (TimeoutError, QuorumError)


class Future(Generic[_T]):
    """A result that an `async` handler can await. The work proceeds whether or not it is awaited."""

    def __init__(self) -> None:
        self._outcome: tuple[Any, BaseException | None] | None = None
        self._waiting: list[Task] = []

    def __await__(self) -> Generator[Any, None, _T]:
        if self._outcome is None:
            yield self
        assert self._outcome is not None
        value, error = self._outcome
        if error is not None:
            _scheduler().unawaited.pop(self, None)
            raise error
        return value  # type: ignore[no-any-return]

    def done(self) -> bool:
        """Returns whether the future has a result, has failed or was canceled."""
        return self._outcome is not None

    def cancel(self) -> bool:
        """Stops the work, and returns whether it was still in progress.

        A task gets a `CancelledError` at its `await`, when the current handler has returned or awaits. That also
        cancels the future for which it waits, unless another task awaits that too. A call is no longer retried.
        """
        return _scheduler().cancel(self)


def _scheduler() -> Scheduler:
    runtime = running().runtime
    assert runtime is not None
    return runtime


@dataclass(eq=False)
class Task:
    """A coroutine that has not ended."""

    coroutine: Coroutine[Any, Any, Any]
    future: Future[Any]
    then: Callable[[Any], object] | None
    """The receiver of a handler's result, or `None` for a spawned task."""
    spawner: Task | None = None
    awaited: Future[Any] | None = None
    is_canceled: bool = False
    must_interrupt: bool = False
    """Whether the task has not received its `CancelledError` yet."""

    def calls(self) -> list[Any]:
        """Returns the nested coroutines, outermost first."""
        calls: list[Any] = [self.coroutine]
        while type(calls[-1].cr_await) is CoroutineType:
            calls.append(calls[-1].cr_await)
        return calls


@dataclass
class Wait:
    """The reason why a future has no result yet: a time, a condition, or the replies to a call."""

    future: Future[Any]
    subject: str
    """The kind of the call, or else the method that waits. Its timers show it."""
    timers: list[str] = field(default_factory=list)
    condition: Callable[[], object] | None = None
    message: tuple[str, bytes] | None = None
    """The kind and the fields of a call."""
    missing: list[int] = field(default_factory=list)
    """The receivers that have not replied."""
    accepted: dict[int, Any] = field(default_factory=dict)
    rejected: dict[int, Any] = field(default_factory=dict)
    count: int | None = None
    """The size of the quorum, or `None` if the result is a single reply."""
    accept: Callable[[Any], object] | None = None


class Scheduler:
    """The tasks and the waits of one incarnation."""

    def __init__(self) -> None:
        # The upcalls and the tasks that run when the current handler has returned.
        self.ready: deque[Callable[[], object]] = deque()
        self.tasks: dict[Future[Any], Task] = {}
        self.waits: dict[int, Wait] = {}
        self.serial = 0
        self.conditions: list[int] = []
        self.current: Task | None = None
        # The exceptions of the tasks that no other task has received yet, each with the task's spawner.
        self.unawaited: dict[Future[Any], tuple[BaseException, Task | None]] = {}

    def finish_step(self) -> None:
        """Runs the upcalls and the tasks until all of them wait."""
        while self.ready or any(map(self._check_condition, list(self.conditions))):
            while self.ready:
                self.run(self.ready.popleft()())
        for error, spawner in self.unawaited.values():
            if not isinstance(error, _MISSING_REPLIES) or not self._is_collecting(spawner):
                raise error

    def close_tasks(self) -> None:
        """Ends the tasks. The garbage collector would finalize them in the step of another node."""
        while self.tasks:
            calls = self.tasks.popitem()[1].calls()
            with contextlib.suppress(Exception, CancelledError):
                calls[0].close()
            _unclosable.extend(it for it in calls if it.cr_frame is not None)

    # Tasks

    def run(self, result: Any, then: Callable[[Any], object] | None = None) -> None:
        """Completes a handler that has returned `result`, which is a coroutine if it is `async`."""
        if type(result) is CoroutineType:
            task = Task(result, Future(), then or _discard)
            self.tasks[task.future] = task
            self._resume(task)
        elif type(result) is GeneratorType:
            raise TypeError(f"`{result.__name__}` must not use `yield`; to wait, make it `async`")
        elif then is not None:
            then(result)

    def spawn(self, coroutine: Coroutine[Any, Any, _T]) -> Future[_T]:
        task = Task(coroutine, Future(), None, self.current)
        self.tasks[task.future] = task
        self._wake(task)
        return task.future

    def _wake(self, task: Task) -> None:
        task.awaited = None
        self.ready.append(lambda: self._resume(task))

    def _resume(self, task: Task) -> None:
        caller, self.current = self.current, task
        try:
            self._advance(task)
        finally:
            self.current = caller
            # A chain of tasks that each spawn the next would otherwise never be freed.
            if task.future.done():
                task.spawner = None

    def _advance(self, task: Task) -> None:
        coroutine, future = task.coroutine, task.future
        is_interrupted, task.must_interrupt = task.must_interrupt, False
        try:
            awaited = coroutine.throw(CancelledError()) if is_interrupted else coroutine.send(None)
            if not isinstance(awaited, Future):
                awaited = coroutine.throw(TypeError(ASYNCIO_ADVICE))
        except StopIteration as stop:
            del self.tasks[future]
            self.resolve(future, stop.value)
            if task.then is not None:
                task.then(stop.value)
        except (Exception, CancelledError) as error:
            if not (task.is_canceled and isinstance(error, CancelledError)):
                if task.then is not None or not (future._waiting or isinstance(error, _MISSING_REPLIES)):
                    raise
                self.unawaited[future] = (error, task.spawner)
            del self.tasks[future]
            self.resolve(future, error=error)
        else:
            task.awaited = awaited
            awaited._waiting.append(task)
            # The task has canceled itself.
            if task.must_interrupt:
                self._interrupt(task)

    def resolve(self, future: Future[Any], value: Any = None, error: BaseException | None = None) -> None:
        if future._outcome is None:
            future._outcome = (value, error)
            for task in future._waiting:
                self._wake(task)
            future._waiting.clear()

    def cancel(self, future: Future[Any]) -> bool:
        if future.done():
            # The caller has no interest in a late reply, but a bug must still be reported.
            if future in self.unawaited and isinstance(self.unawaited[future][0], _MISSING_REPLIES):
                del self.unawaited[future]
            return False
        if task := self.tasks.get(future):
            task.is_canceled = task.must_interrupt = True
            self._interrupt(task)
            return True
        error = CancelledError("the awaited future was canceled")
        for number in [number for number, it in self.waits.items() if it.future is future]:
            self._end_wait(number, error=error)
        self.resolve(future, error=error)
        return True

    def _interrupt(self, task: Task) -> None:
        """Ends the wait of a canceled task, unless the task is running or ready."""
        if (awaited := task.awaited) is not None:
            awaited._waiting.remove(task)
            self._wake(task)
            if not awaited._waiting:
                self.cancel(awaited)

    def _is_collecting(self, task: Task | None) -> bool:
        """Returns whether a task waits for another task or for a call, after which it may await further results."""
        awaited = task and task.awaited
        return awaited in self.tasks or any(it.future is awaited and it.message for it in self.waits.values())

    # Waits

    def begin_wait(self, wait: Wait, timers: dict[str, int | None]) -> int:
        """Registers a wait and starts its timers, whose delays are in nanoseconds. Returns its number."""
        self.serial += 1
        self.waits[self.serial] = wait
        for name, delay in timers.items():
            if delay is not None:
                wait.timers.append(name)
                emit(("arm", name, encode((wait.subject, self.serial)), delay, 0, name == RETRY))
        return self.serial

    def transmit(self, wait: Wait) -> None:
        """Sends a call to the receivers that have not replied."""
        assert wait.message is not None
        emit(("send", list(wait.missing), *wait.message))

    def _end_wait(self, number: int, value: Any = None, error: BaseException | None = None) -> None:
        wait = self.waits.pop(number)
        if wait.condition is not None:
            self.conditions.remove(number)
        for name in wait.timers:
            emit(("cancel", name, encode((wait.subject, number))))
        self.resolve(wait.future, value, error)

    def on_wait_timer(self, name: str, subject: str, number: int) -> None:
        if name == RETRY:
            self.transmit(self.waits[number])
        else:
            error = TimeoutError(f"the wait for {subject!r} timed out") if name == TIMEOUT else None
            self._end_wait(number, error=error)

    def on_reply(self, sender: int, number: int, value: Any) -> None:
        wait = self.waits.get(number)
        if wait is None or sender not in wait.missing:
            return
        wait.missing.remove(sender)
        if wait.count is None:
            return self._end_wait(number, value)
        (wait.accepted if wait.accept is None or wait.accept(value) else wait.rejected)[sender] = value
        # `accept` can cancel the call.
        if wait.future.done():
            return
        if len(wait.accepted) == wait.count:
            self._end_wait(number, wait.accepted)
        elif len(wait.accepted) + len(wait.missing) < wait.count:
            error = QuorumError(f"{wait.subject!r} cannot get {wait.count} accepted replies; rejected: {wait.rejected}")
            error.replies = {**wait.accepted, **wait.rejected}
            self._end_wait(number, error=error)

    def _check_condition(self, number: int) -> bool:
        condition = self.waits[number].condition
        assert condition is not None
        if value := condition():
            self._end_wait(number, value)
        return bool(value)


def _discard(_: Any) -> None:
    """Ignores the result of a handler."""
