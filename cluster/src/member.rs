//! One node as a process of its own, started and told what to do by the process of the whole run.

use std::collections::BTreeSet;
use std::io::{self, BufRead, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use scenarios::format::Scenario;
use scenarios::run::keys_of_seed;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::{SimTime, Span};
use sim_core::sim::Counters;
use udp::clock::Clock;
use udp::counts::Counts;
use udp::drive::{Bound, Failure, Listener, Order, Status};
use udp::platform;
use udp::store::Opening;

use crate::deployment::{Deployment, Start};
use crate::supervisor::{Stop, Supervisor};
use crate::talk::{ChildConfig, FromNode, ToNode, hear, say};

/// How often a node tells its parent how it is.
const TELL: Span = Span::from_millis(10);

/// Runs one node as a child process of [`RealRun::in_processes`](crate::RealRun::in_processes).
///
/// `input` and `output` are the standard streams, which connect it to the parent. `file` is the
/// scenario's path and `folder` the run directory. A crash fault terminates the process.
///
/// # Errors
/// If the node cannot run. The error has already been sent to the parent.
pub fn run_child(
    scenario: &Scenario,
    file: &str,
    folder: &Path,
    stop: &Stop,
    mut input: impl BufRead + Send + 'static,
    output: impl Write + Send + 'static,
) -> Result<(), Failure> {
    let config: ChildConfig = hear(&mut input)?.ok_or_else(parent_exited)?;
    let id = config.id;
    let deployment = Deployment {
        scenario,
        file,
        here: BTreeSet::from([id]),
        first: id,
        cluster: config.cluster,
        addresses: config.addresses,
        group: config.group,
        keys: keys_of_seed(scenario.seed),
        key_names: Vec::new(),
        state: folder.join(format!("{id}.redb")),
        opening: if config.is_fresh {
            Opening::Fresh
        } else {
            Opening::Existing
        },
        folder: folder.to_owned(),
        name: id.to_string(),
        own_network: config.own_network,
    };
    let parent = Parent(Arc::new(Mutex::new(output)));
    run(deployment, stop, config.drain, input, &parent)
        .inspect_err(|failure| parent.send(&FromNode::Failed(failure.to_string())))
}

fn parent_exited() -> io::Error {
    io::Error::other("the parent process exited before the run started")
}

/// The pipe to the parent process.
#[derive(Clone)]
struct Parent(Arc<Mutex<dyn Write + Send>>);

impl Parent {
    fn send(&self, message: &FromNode) {
        let mut pipe = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // If the parent has exited, `forward` sees the end of the input and stops the node.
        let _ = say(&mut *pipe, message);
    }
}

fn run(
    deployment: Deployment<'_>,
    stop: &Stop,
    drain: Span,
    mut input: impl BufRead + Send + 'static,
    parent: &Parent,
) -> Result<(), Failure> {
    let id = deployment.first;
    let (orders, told) = channel();
    let (tables, address_tables) = channel();
    let mut node = ManagedNode {
        supervisor: Supervisor::new(&deployment, stop, drain)?,
        parent,
        told,
        address_tables,
        next: SimTime::ZERO,
        before: None,
        draining: None,
    };
    let begin = move |bound: &Bound| {
        parent.send(&FromNode::Ready(
            bound.address(id).expect("the node is local"),
        ));
        let Some(ToNode::Begin {
            epoch,
            since,
            spent,
            disk_lost,
            addresses,
        }) = hear(&mut input)?
        else {
            return Err(parent_exited().into());
        };
        tables.send(addresses).expect("the node owns the receiver");
        let parent = parent.clone();
        thread::spawn(move || forward(input, &parent, &orders, &tables, drain));
        Ok(Start {
            clock: Some(Clock::since(epoch)),
            since: SimTime::from_nanos(since),
            spent,
            lost: disk_lost.then_some(id),
        })
    };
    let outcome = deployment.run(&mut node, begin)?;
    node.supervisor.finish()?;
    let counts = Box::new(outcome.ran.counts);
    let panic = outcome.panicked.map(|panicked| panicked.message);
    parent.send(&FromNode::Over { counts, panic });
    Ok(())
}

/// Forwards the parent's messages to the event loop. Ends the run if the parent exits.
fn forward(
    mut input: impl BufRead,
    parent: &Parent,
    orders: &Sender<Order>,
    tables: &Sender<Vec<SocketAddr>>,
    drain: Span,
) {
    // Sending fails only after the event loop has finished, when the process is about to exit.
    while let Ok(Some(message)) = hear(&mut input) {
        match message {
            ToNode::End { quiet_since } => {
                let _ = orders.send(Order::End(quiet_since.map(SimTime::from_nanos)));
            }
            ToNode::Drain => {
                let _ = orders.send(Order::Drain(drain));
            }
            ToNode::Addresses { version, addresses } => {
                // The event loop empties this channel before it sends, so the table is in effect.
                let _ = tables.send(addresses);
                parent.send(&FromNode::AddressesAck(version));
            }
            ToNode::Begin { .. } => (),
        }
    }
    let _ = orders.send(Order::End(None));
}

/// A node with a parent.
struct ManagedNode<'a> {
    supervisor: Supervisor,
    parent: &'a Parent,
    told: Receiver<Order>,
    address_tables: Receiver<Vec<SocketAddr>>,
    /// When it says the next time how it is.
    next: SimTime,
    /// What it said last.
    before: Option<(bool, u64, u64)>,
    /// It was told to let nobody ask for more.
    draining: Option<Order>,
}

impl ManagedNode<'_> {
    fn tell(&mut self, status: &Status) {
        let is = (status.is_quiet, status.sent, status.came);
        // News at once if all is quiet; else, and without news, now and then: who says nothing may be stopped.
        let is_news = self.before != Some(is) && status.is_quiet;
        if !is_news && status.now < self.next {
            return;
        }
        (self.before, self.next) = (Some(is), status.now.after(TELL));
        self.parent.send(&FromNode::Status {
            quiet: status.is_quiet,
            sent: status.sent,
            came: status.came,
            last: status.last.as_nanos(),
            now: status.now.as_nanos(),
        });
    }
}

impl Listener for ManagedNode<'_> {
    fn new_addresses(&mut self) -> Option<Vec<SocketAddr>> {
        self.address_tables.try_iter().last()
    }

    fn order(&mut self, status: &Status) -> Order {
        self.tell(status);
        match self.told.try_recv() {
            Ok(order @ Order::Drain(_)) => self.draining = Some(order),
            Ok(order) => return order,
            Err(_) => (),
        }
        self.draining
            .unwrap_or_else(|| self.supervisor.order(status))
    }

    fn crashed(&mut self, _: NodeId, fault: u32, returns: Option<(SimTime, bool)>) {
        let crash = FromNode::Crash {
            fault,
            returns: returns.map(|(at, _)| at.as_nanos()),
            disk_lost: returns.is_some_and(|(_, lost)| lost),
        };
        self.parent.send(&crash);
        platform::crash();
    }

    fn metrics(&mut self, now: SimTime, counts: &Counts, counters: &Counters) {
        self.supervisor.metrics(now, counts, counters);
    }
}
