//! The startup state and main function of a hosted node's thread.

use engine::sim::{BootState, DEFAULT_MTU, InstanceConfig, Limits, Setup, Sim, StopReason};
use kernel::protocol::NetworkStack;
use kernel::random::Delay;
use kernel::time::SimDuration;

use super::listener::ChannelListener;
use super::{HostError, MEMORY_MAX, NodeContext};
use crate::clock::Clock;
use crate::event_loop::BoundSockets;
use crate::recording::RecordingWriter;
use crate::stats::LoopStats;
use crate::store::Store;

/// The resources that a node needs, except for its protocol. Unlike an engine, this value can be
/// moved to another thread.
pub(super) struct NodeRunner {
    pub(super) context: NodeContext,
    pub(super) boot_state: BootState,
    pub(super) instance: InstanceConfig,
    pub(super) sockets: BoundSockets,
    pub(super) store: Option<Store>,
    pub(super) recording: Option<RecordingWriter>,
    pub(super) listener: ChannelListener,
}

/// The counters of a node that has stopped without an error.
#[derive(Debug)]
pub(super) struct FinalState {
    pub(super) stats: LoopStats,
    pub(super) unacknowledged: u64,
}

impl NodeRunner {
    /// Builds the protocol and runs it until the application stops the node or an error occurs.
    pub(super) fn run<P: NetworkStack>(
        mut self,
        program: impl Fn(&NodeContext) -> P + 'static,
    ) -> Result<FinalState, HostError> {
        let context = self.context;
        let mut runner =
            Sim::real_time(setup(context.nodes), self.instance, move |_| program(&context));
        runner.event_log.enable_gauges(false);
        let mut event_loop =
            self.sockets.into_event_loop(&mut runner, Clock::start()).with_host_clock();
        if let Some(store) = self.store {
            event_loop = event_loop.with_store(store);
        }
        if let Some(recording) = self.recording {
            event_loop = event_loop.with_recording(recording).reporting_stalls();
        }
        let outcome = event_loop.run(&[self.boot_state], &mut self.listener)?;
        if let Some(payload) = outcome.panic {
            return Err(HostError::from_panic(payload.as_ref()));
        }
        if let Some(failure) = self.listener.take_failure() {
            return Err(failure);
        }
        if outcome.stop_reason == StopReason::Memory {
            return Err(HostError::MemoryLimit);
        }
        let queues = outcome.queues;
        let requests = self.listener.waiting_requests();
        if requests + queues.waiting > 0 {
            return Err(HostError::Unsent { requests, messages: queues.waiting });
        }
        Ok(FinalState { stats: self.listener.stats(), unacknowledged: queues.unacknowledged })
    }
}

/// Returns a setup with no faults, no simulated latency and no time limit.
pub(super) fn setup(nodes: u32) -> Setup {
    // Only faults and distributions use the seed, and this setup has neither.
    let mut setup = Setup::new(nodes, 0);
    setup.network.default_channel.latency = Delay::Fixed(SimDuration::ZERO)
        .sampler()
        .expect("a zero delay should be a valid distribution");
    // A reliable link splits a larger message.
    setup.network.mtu = Some(DEFAULT_MTU);
    setup.limits = Limits {
        awaits_inputs: false,
        event_budget: u64::MAX,
        max_time: SimDuration::from_nanos(u64::MAX / 2),
        stop_when_idle: false,
        max_events: u64::MAX,
        max_memory: MEMORY_MAX,
        horizon: SimDuration::ZERO,
    };
    setup
}
