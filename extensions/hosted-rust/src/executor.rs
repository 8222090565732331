//! A single-threaded executor that runs `async` code as a [`StateMachine`].

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Debug;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{self, Poll, Wake, Waker};

use kernel::prelude::*;
use kernel::summary::summary;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{Context, File, StateMachine};

/// Maximum number of polls for one event. Virtual time does not advance until all tasks wait.
const POLLS_MAX: u32 = 1_000_000;

/// A protocol that is written as an `async fn`. Implement it for the settings type, and host
/// `Async<Self>`.
///
/// Runtime-independent futures work too, such as the channels of `futures` and `tokio::sync`. The
/// timers, sockets and `spawn` of tokio do not.
pub trait AsyncProtocol: ProtocolSpec<Port: Port<Request: Send, Indication: Send>> {
    /// The type of the messages before encoding. See [`StateMachine::Message`].
    type Msg: Serialize + DeserializeOwned + Debug + 'static;

    /// Runs one incarnation of a node. Spawned tasks continue after this function returns, and a
    /// crash ends all tasks.
    fn main(self, cx: AsyncContext<Self>) -> impl Future<Output = ()> + 'static;

    /// Describes a message in traces. See [`StateMachine::describe_message`].
    fn describe_message(message: &Self::Msg) -> String {
        summary(&format_args!("{message:?}"))
    }
}

type Task = Pin<Box<dyn Future<Output = ()>>>;

/// The state machine that runs the tasks of `P`. Tasks are polled in the order in which they were
/// woken.
pub struct Async<P: AsyncProtocol> {
    shared: Rc<RefCell<Shared<P>>>,
    tasks: BTreeMap<u64, (Task, Waker)>,
    task_count: u64,
    ready: Arc<ReadyQueue>,
}

/// The state that the executor shares with its tasks.
struct Shared<P: AsyncProtocol> {
    messages: VecDeque<(NodeId, P::Msg)>,
    requests: VecDeque<Req<P::Port>>,
    /// The sleeps and syncs that have not completed.
    pending: BTreeSet<Wait>,
    wait_count: u64,
    spawned: Vec<Task>,
    /// The wakers of the futures that wait for any of the above. Each event wakes all of them.
    wakers: Vec<Waker>,
}

/// The ID of a sleep or of a background sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wait {
    Sleep(u64),
    Sync(u64),
}

#[derive(Default)]
struct ReadyQueue(Mutex<VecDeque<u64>>);

impl ReadyQueue {
    fn lock(&self) -> MutexGuard<'_, VecDeque<u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct TaskWaker(u64, Arc<ReadyQueue>);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        let mut ready = self.1.lock();
        if !ready.contains(&self.0) {
            ready.push_back(self.0);
        }
    }
}

impl<P: AsyncProtocol> StateMachine for Async<P> {
    type Settings = P;
    type Message = P::Msg;
    type Timer = Wait;

    fn start(settings: &P, cx: &Context<Self>) -> Self {
        let shared = Rc::new(RefCell::new(Shared {
            messages: VecDeque::new(),
            requests: VecDeque::new(),
            pending: BTreeSet::new(),
            wait_count: 0,
            spawned: Vec::new(),
            wakers: Vec::new(),
        }));
        let cx = AsyncContext { cx: cx.clone(), shared: Rc::clone(&shared) };
        cx.spawn(settings.clone().main(cx.clone()));
        Async { shared, tasks: BTreeMap::new(), task_count: 0, ready: Arc::default() }
    }

    fn on_message(&mut self, from: NodeId, message: P::Msg, _: &Context<Self>) {
        self.shared.borrow_mut().messages.push_back((from, message));
    }

    fn on_request(&mut self, request: Req<P::Port>, _: &Context<Self>) {
        self.shared.borrow_mut().requests.push_back(request);
    }

    fn on_timer(&mut self, wait: Wait, _: &Context<Self>) {
        self.shared.borrow_mut().pending.remove(&wait);
    }

    fn poll(&mut self, _: &Context<Self>) {
        let wakers = std::mem::take(&mut self.shared.borrow_mut().wakers);
        wakers.into_iter().for_each(Waker::wake);
        for _ in 0..POLLS_MAX {
            for task in self.shared.borrow_mut().spawned.drain(..) {
                self.task_count += 1;
                let waker =
                    Waker::from(Arc::new(TaskWaker(self.task_count, Arc::clone(&self.ready))));
                waker.wake_by_ref();
                self.tasks.insert(self.task_count, (task, waker));
            }
            let Some(id) = self.ready.lock().pop_front() else {
                return;
            };
            if let Some((task, waker)) = self.tasks.get_mut(&id)
                && task.as_mut().poll(&mut task::Context::from_waker(waker)).is_ready()
            {
                self.tasks.remove(&id);
            }
        }
        panic!(
            "the tasks were polled {POLLS_MAX} times without waiting for a message, a request or a \
             timer"
        );
    }

    fn describe_message(message: &P::Msg) -> String {
        P::describe_message(message)
    }

    fn describe_state(&self) -> String {
        let tasks = self.tasks.len();
        let shared = self.shared.borrow();
        let messages = shared.messages.len();
        let requests = shared.requests.len();
        format!("tasks: {tasks}\nqueued messages: {messages}\nqueued requests: {requests}")
    }
}

/// The I/O interface of an [`AsyncProtocol`]. It dereferences to a [`Context`], which has `send`,
/// `indicate` and `storage`.
///
/// All futures are cancel safe: one that is dropped before it completes consumes no message or
/// request.
#[derive(Clone, derive_more::Deref)]
pub struct AsyncContext<P: AsyncProtocol> {
    #[deref]
    cx: Context<Async<P>>,
    shared: Rc<RefCell<Shared<P>>>,
}

impl<P: AsyncProtocol> AsyncContext<P> {
    /// Waits for the next message, and returns its sender and the message. If several tasks wait,
    /// one receives it.
    pub async fn recv(&self) -> (NodeId, P::Msg) {
        self.wait_for(|shared| shared.messages.pop_front()).await
    }

    /// Waits for the next request from the workload.
    pub async fn request(&self) -> Req<P::Port> {
        self.wait_for(|shared| shared.requests.pop_front()).await
    }

    /// Waits for `duration` on the node's monotonic clock, counted from the first poll.
    pub async fn sleep(&self, duration: impl Into<SimDuration>) {
        self.complete(Wait::Sleep, |wait| self.set_timer(duration, wait)).await;
    }

    /// Waits until the earlier writes to `file` are durable. Other tasks run in the meantime.
    pub async fn sync(&self, file: &File) {
        self.complete(Wait::Sync, |wait| self.sync_in_background(file, wait)).await;
    }

    /// Waits for `future`, but for at most `duration`.
    ///
    /// # Errors
    /// Fails if the time elapses first. The future is then dropped.
    pub async fn timeout<T>(
        &self,
        duration: impl Into<SimDuration>,
        future: impl Future<Output = T>,
    ) -> Result<T, Elapsed> {
        select(future, self.sleep(duration)).await.left().ok_or(Elapsed)
    }

    /// Starts a task on this node. The task continues if the returned handle is dropped.
    pub fn spawn<T: 'static>(&self, future: impl Future<Output = T> + 'static) -> JoinHandle<T> {
        let slot = Rc::new(RefCell::new((None, Waker::noop().clone())));
        let handle = JoinHandle(Rc::clone(&slot));
        let task = async move {
            let output = future.await;
            let (_, waker) = slot.replace((Some(output), Waker::noop().clone()));
            waker.wake();
        };
        self.shared.borrow_mut().spawned.push(Box::pin(task));
        handle
    }

    /// Starts a timer with a new ID, and waits until it fires.
    async fn complete(&self, id: fn(u64) -> Wait, start: impl FnOnce(Wait)) {
        struct CancelOnDrop<'a, P: AsyncProtocol>(&'a AsyncContext<P>, Wait);

        impl<P: AsyncProtocol> Drop for CancelOnDrop<'_, P> {
            fn drop(&mut self) {
                if self.0.shared.borrow_mut().pending.remove(&self.1) {
                    self.0.cancel_timer(&self.1);
                }
            }
        }

        let wait = {
            let mut shared = self.shared.borrow_mut();
            shared.wait_count += 1;
            let wait = id(shared.wait_count);
            shared.pending.insert(wait);
            wait
        };
        start(wait);
        let _guard = CancelOnDrop(self, wait);
        self.wait_for(|shared| (!shared.pending.contains(&wait)).then_some(())).await;
    }

    async fn wait_for<T>(&self, take: impl Fn(&mut Shared<P>) -> Option<T>) -> T {
        poll_fn(|task| {
            let mut shared = self.shared.borrow_mut();
            take(&mut shared).map_or_else(
                || {
                    shared.wakers.push(task.waker().clone());
                    Poll::Pending
                },
                Poll::Ready,
            )
        })
        .await
    }
}

/// Waits for the first of two futures, and drops the other. If both are ready, returns the output
/// of `left`.
pub async fn select<A, B>(
    left: impl Future<Output = A>,
    right: impl Future<Output = B>,
) -> Either<A, B> {
    let mut left = pin!(left);
    let mut right = pin!(right);
    poll_fn(|task| match left.as_mut().poll(task) {
        Poll::Ready(output) => Poll::Ready(Either::Left(output)),
        Poll::Pending => right.as_mut().poll(task).map(Either::Right),
    })
    .await
}

/// A future for the output of a task that [`AsyncContext::spawn`] started.
#[derive(Debug)]
pub struct JoinHandle<T>(Rc<RefCell<(Option<T>, Waker)>>);

impl<T> Future for JoinHandle<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, task: &mut task::Context<'_>) -> Poll<T> {
        let (output, _) = self.0.replace((None, task.waker().clone()));
        output.map_or(Poll::Pending, Poll::Ready)
    }
}

/// The error of [`AsyncContext::timeout`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
#[display("the timeout elapsed")]
pub struct Elapsed;

impl std::error::Error for Elapsed {}
