//! SWIM group membership. In each protocol period, every member probes one other member. Membership
//! updates are piggybacked on the probe messages.
//!
//! Source: Das, Gupta and Motivala, *SWIM: Scalable Weakly-consistent Infection-style Process Group
//! Membership Protocol* (2002). Uses fair-loss links. Implements the eventually perfect failure
//! detector ◇P (EPFD1, EPFD2), provided that members learn of suspicions in time to refute them.
//!
//! Cost: 2 messages per member per period if no message is lost. With k proxies (members that probe
//! indirectly), the cost is at most 4k+2 messages. Neither number depends on the group size. A
//! crash is first detected after e/(e−1) periods on average and is known to all members O(log n)
//! periods later.
//!
//! Model: crash-stop or crash-recovery, any number of crashes.
//!
//! Limitations: a false positive occurs if all direct and indirect probes of a member fail in one
//! period and the member does not refute the suspicion in time.
//!
//! The layer reports a member to the layer above only once it is *confirmed* as failed. A suspected
//! member still belongs to the group, so a refuted suspicion is not a false positive. The suspicion
//! mechanism thus trades detection time for accuracy.
//!
//! # Differences from the paper
//!
//! Three changes provide eventual accuracy:
//!
//! * A `Confirm` update carries an incarnation number, so a member that was falsely confirmed as
//!   failed can rejoin (as in Serf).
//! * Every message carries the sender's incarnation number. If the receiver is suspected or
//!   confirmed as failed, the message also notifies it of that state. This is the Buddy System of
//!   Lifeguard (Dadgar et al. 2018).
//! * Members periodically ping a failed member. Otherwise the two sides of a healed partition would
//!   never reconnect.
//!
//! # Lifeguard
//!
//! [`SwimSettings::max_health_multiplier`] enables Local Health Aware Probe. A member increases its
//! Local Health Multiplier (LHM) when a probe fails, when a proxy sends no nack, and when it must
//! refute a suspicion. A successful probe decreases the LHM. A higher LHM lengthens the member's
//! timeouts, so a member that was slow or paused is less likely to suspect healthy members.
//!
//! [`SwimSettings::max_suspicion_timeout`] enables Local Health Aware Suspicion. The suspicion
//! timeout starts high and shrinks as other members independently suspect the same member.
//!
//! # Joining and leaving
//!
//! A leaving member notifies a few members, which disseminate the update (§4.1). The group then
//! neither probes nor suspects the departed member.
//!
//! A member adds a newcomer to its list when it receives a message from the newcomer or an update
//! about the newcomer. If the newcomer's message is a ping, the response contains all membership
//! changes, similar to Serf's state exchange.

mod members;
mod message;
mod suspicion;
mod update_buffer;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use detectors::{Detector, DetectorEvent, EventuallyAccurate};
use kernel::prelude::*;
use macros::payload;

use members::MembershipList;
pub use message::{
    Incarnation, MemberRecord, MemberState, MembershipUpdate, Message, Piggyback, ProbeId,
};
use suspicion::Suspicion;
use update_buffer::UpdateBuffer;

/// The strategy for selecting probe targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum ProbeOrder {
    /// Selects a random member in each period.
    Random,
    /// Traverses a list of all members and reshuffles it after each pass. Two probes of the same
    /// member are at most 2n−3 periods apart.
    RoundRobin,
}

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "protocol: Swim(bug: ..)")]
pub enum Bug {
    /// A falsely suspected member does not refute the suspicion, so it is declared failed.
    NeverRefutes,
}

/// SWIM settings. All members must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[marks(
    probe_failed = "a member did not respond to a direct or indirect probe within the period",
    member_suspected = "a node learned that a member is suspected",
    suspicion_refuted = "a member refuted a suspicion or failure report about itself",
    swim_message_dropped = "an acknowledgment was late, or a message was unexpected"
)]
pub struct SwimSettings {
    /// Protocol period: the interval between probes.
    ///
    /// This is T′ in the paper. It must be longer than `ping_timeout` plus two round trips.
    #[setting(name = "every", default = "1s", positive, vary = ["500ms"])]
    pub period: SimDuration,
    /// Timeout of a direct probe, after which indirect probes are sent.
    #[setting(name = "timeout", default = "300ms", positive, vary = ["100ms"])]
    pub ping_timeout: SimDuration,
    /// Number of members that are asked to probe indirectly.
    ///
    /// This is k in the paper.
    #[setting(default = 3, range = 0..=1_000, vary = [1, 5])]
    pub proxies: u32,
    /// Choice of the probe target: random, or round-robin over a shuffled list.
    #[setting(name = "probe", default = RoundRobin, vary = [Random])]
    pub probe_order: ProbeOrder,
    /// Time that a suspected member has to refute the suspicion; 0s declares a failure immediately.
    #[setting(default = "5s", vary = ["3s"])]
    pub suspicion_timeout: SimDuration,
    /// Initial suspicion timeout, which falls to `suspicion_timeout` after three independent
    /// confirmations (Lifeguard).
    /// Default: `suspicion_timeout`.
    ///
    /// This is Max in Lifeguard. If it does not exceed `suspicion_timeout`, the timeout is fixed,
    /// as in SWIM.
    #[setting(vary = ["8s"], forfeits = &["strong_completeness"], from = Option<SimDuration>)]
    #[setting(map = max_suspicion_timeout.unwrap_or(SimDuration::ZERO))]
    pub max_suspicion_timeout: SimDuration,
    /// Retransmission multiplier: each update is gossiped lambda * log(n) times.
    #[setting(default = 3, range = 0..=1_000, vary = [2, 5])]
    pub lambda: u32,
    /// Maximum number of updates piggybacked on a message.
    ///
    /// A Buddy System update about the receiver does not count.
    #[setting(default = 8, range = 0..=1_000, vary = [2, 16])]
    pub max_piggyback: u32,
    /// Interval between attempts to contact failed members; 0s disables them.
    ///
    /// The paper has no reconnection.
    #[setting(name = "reconnect_every", default = "10s", vary = ["1s", "2s"])]
    pub reconnect_interval: SimDuration,
    /// Maximum local health multiplier: each failed probe lengthens the node's own timeouts
    /// (Lifeguard). Default: disabled.
    ///
    /// This is S in Lifeguard. The period and the timeouts are multiplied by LHM + 1. Zero disables
    /// the multiplier, as in SWIM.
    #[setting(range = 0..=1_000, vary = [1, 2], forfeits = &["strong_completeness"])]
    #[setting(from = Option<u32>, map = max_health_multiplier.unwrap_or(0))]
    pub max_health_multiplier: u32,
    /// Bug to plant in the protocol.
    pub bug: Option<Bug>,
}

/// Timers of SWIM.
#[payload(Copy)]
pub enum Timer {
    /// The start of the next protocol period.
    #[display("period")]
    Period,
    /// The timeout for a direct ping.
    #[display("ping timeout")]
    PingTimeout,
    /// The suspicion timeout for the given member.
    #[display("suspicion of {_0}")]
    Suspicion(NodeId),
    /// The next attempt to reconnect to a failed member.
    #[display("reconnect")]
    Reconnect,
    /// A proxy's timeout for an indirect probe, after which it sends a nack.
    #[display("proxy for {_0}")]
    Proxy(ProbeId),
}

/// The SWIM layer of one member.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Swim {
    settings: SwimSettings,
    incarnation: Incarnation,
    members: MembershipList,
    buffer: UpdateBuffer,
    /// Sequence number of the latest probe.
    probe_seq: u32,
    /// The target of this period's probe. Reset to `None` when the ack arrives.
    probe_target: Option<NodeId>,
    /// Proxies asked in this period that have not sent a nack. `None` if no indirect probe was
    /// started.
    awaiting_nack: Option<Vec<NodeId>>,
    /// Suspected members and their independent suspicions. Used only with Local Health Aware
    /// Suspicion.
    suspicions: BTreeMap<NodeId, Suspicion>,
    /// Remaining targets of the current round-robin pass. The last element is probed next.
    probe_list: Vec<NodeId>,
    /// The Local Health Multiplier (LHM), from 0 to `settings.max_health_multiplier`.
    health_multiplier: u32,
}

impl Swim {
    /// Creates a member that considers all initial members alive.
    #[must_use]
    pub const fn new(settings: SwimSettings) -> Self {
        Swim {
            settings,
            incarnation: Incarnation { restarts: 0, refutations: 0 },
            members: MembershipList::new(),
            buffer: UpdateBuffer::new(),
            probe_seq: 0,
            probe_target: None,
            awaiting_nack: None,
            suspicions: BTreeMap::new(),
            probe_list: Vec::new(),
            health_multiplier: 0,
        }
    }

    /// Multiplies a duration by LHM + 1.
    fn scale_by_health(&self, duration: SimDuration) -> SimDuration {
        duration.saturating_mul(1 + u64::from(self.health_multiplier))
    }

    /// Increases the Local Health Multiplier by `amount`, up to its limit.
    fn increase_health_multiplier(&mut self, amount: u32) {
        self.health_multiplier =
            self.health_multiplier.saturating_add(amount).min(self.settings.max_health_multiplier);
    }
}

impl Protocol for Swim {
    type Offers = Detector<EventuallyAccurate>;
    type Needs = Link<Message, FairLoss>;
    type Timer = Timer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.incarnation.restarts = boot.incarnation;
                // Other members treat a late joiner as `Left` in the initial incarnation, so the
                // joiner must start with a higher incarnation.
                let me = fx.me();
                self.incarnation.refutations = u32::from(!fx.is_initial_member(me));
                self.on_period(fx);
            }
            Event::Indication(Arrival { from, msg }) => self.on_message(from, msg, fx),
            Event::Timer(Timer::Period) => self.on_period(fx),
            Event::Timer(Timer::PingTimeout) => self.on_ping_timeout(fx),
            Event::Timer(Timer::Suspicion(suspect)) => self.on_suspicion_timeout(suspect, fx),
            Event::Timer(Timer::Reconnect) => self.on_reconnect(fx),
            Event::Timer(Timer::Proxy(probe)) => {
                self.send_with_piggyback(
                    probe.prober,
                    |piggyback| Message::Nack(probe, piggyback),
                    fx,
                );
            }
        }
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        let member = fx.me();
        let record = MemberRecord { incarnation: self.incarnation, state: MemberState::Left };
        let reporter = member;
        self.buffer.add(MembershipUpdate { member, record, reporter });
        let recipients = self.settings.proxies.max(1);
        self.send_to_random_members(
            recipients,
            &[member],
            |piggyback, probe| Message::Ping(probe, piggyback),
            fx,
        );
    }
}

/// Failure detection.
impl Swim {
    /// Completes the probe of the previous period and starts the next one.
    fn on_period(&mut self, fx: &mut impl Effects<Self>) {
        if let Some(target) = self.probe_target.take() {
            fx.mark("probe_failed");
            // If proxies were asked, the LHM rises by the number of missing nacks. If every proxy
            // sent a nack, the fault lies with the target.
            let missing_nacks = self.awaiting_nack.as_ref().map_or(1, Vec::len);
            self.increase_health_multiplier(u32::try_from(missing_nacks).unwrap_or(u32::MAX));
            self.on_failed_probe(target, fx);
        }
        if let Some(target) = self.next_target(fx) {
            self.probe_seq = self.probe_seq.wrapping_add(1);
            self.probe_target = Some(target);
            self.awaiting_nack = None;
            self.send_probe(target, |piggyback, probe| Message::Ping(probe, piggyback), fx);
            fx.arm(Timer::PingTimeout, self.scale_by_health(self.settings.ping_timeout));
        }
        fx.arm(Timer::Period, self.scale_by_health(self.settings.period));
    }

    fn on_ping_timeout(&mut self, fx: &mut impl Effects<Self>) {
        let Some(target) = self.probe_target else {
            return;
        };
        let ping_req = |piggyback, probe| Message::PingRequest(probe, target, piggyback);
        let proxies =
            self.send_to_random_members(self.settings.proxies, &[fx.me(), target], ping_req, fx);
        self.awaiting_nack = Some(proxies).filter(|proxies| !proxies.is_empty());
    }

    /// Sends a message to up to `count` random members that are not in `extra_exclusions`. Returns
    /// the recipients.
    fn send_to_random_members(
        &mut self,
        count: u32,
        extra_exclusions: &[NodeId],
        message: impl Fn(Piggyback, ProbeId) -> Message,
        fx: &mut impl Effects<Self>,
    ) -> Vec<NodeId> {
        let nodes = fx.nodes();
        let mut excluded = self.members.exclusion_list(extra_exclusions, &fx.env().late_joiners);
        let mut recipients = Vec::new();
        for _ in 0..count.min(excluded.eligible_count(nodes)) {
            let index = fx.pick("proxy", excluded.eligible_count(nodes));
            let node = excluded.take(index);
            self.send_probe(node, &message, fx);
            recipients.push(node);
        }
        recipients
    }

    fn next_target(&mut self, fx: &mut impl Effects<Self>) -> Option<NodeId> {
        let me = fx.me();
        let nodes = fx.nodes();
        let mut excluded = self.members.exclusion_list(&[me], &fx.env().late_joiners);
        let eligible_count = excluded.eligible_count(nodes);
        if eligible_count == 0 {
            return None;
        }
        match self.settings.probe_order {
            ProbeOrder::Random => Some(excluded.take(fx.pick("target", eligible_count))),
            ProbeOrder::RoundRobin => loop {
                if self.probe_list.is_empty() {
                    self.probe_list = shuffled_peers(me, nodes, fx);
                }
                let target = self.probe_list.pop()?;
                if !self.is_absent(target, fx) {
                    return Some(target);
                }
            },
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message, fx: &mut impl Effects<Self>) {
        let nodes = fx.nodes();
        let (Message::Ping(probe, piggyback)
        | Message::PingRequest(probe, _, piggyback)
        | Message::Ack(probe, piggyback)
        | Message::Nack(probe, piggyback)) = &message;
        let probe = *probe;
        let was_absent = self.record_of(from, fx).state == MemberState::Left;
        self.apply_piggyback(from, piggyback, fx);
        let has_joined = was_absent && !self.is_absent(from, fx);
        match message {
            // The sender has just joined and knows only the initial members, so send it all
            // membership changes.
            Message::Ping(..) if has_joined => {
                let updates =
                    self.members.all_updates(fx.me()).filter(|update| update.member != from);
                let updates = updates.collect();
                let incarnation = self.incarnation;
                let piggyback = Piggyback { incarnation, updates };
                fx.send(from, Message::Ack(probe, piggyback));
            }
            Message::Ping(..) => {
                self.send_with_piggyback(from, |piggyback| Message::Ack(probe, piggyback), fx)
            }
            Message::PingRequest(_, target, _) if target.0 < nodes => {
                self.send_with_piggyback(target, |piggyback| Message::Ping(probe, piggyback), fx);
                if self.settings.max_health_multiplier > 0 {
                    // Use 80% of the ping timeout so that the nack arrives before the prober gives
                    // up.
                    let nack_timeout = self.settings.ping_timeout / 5 * 4;
                    fx.arm(Timer::Proxy(probe), nack_timeout);
                }
            }
            Message::Ack(..) if probe == self.current_probe(fx) => {
                if self.probe_target.take().is_some() {
                    self.health_multiplier = self.health_multiplier.saturating_sub(1);
                }
            }
            // This member is the proxy, so it relays the ack to the prober.
            Message::Ack(..) if probe.prober != fx.me() && probe.prober.0 < nodes => {
                if self.settings.max_health_multiplier > 0 {
                    fx.disarm(Timer::Proxy(probe));
                }
                self.send_with_piggyback(
                    probe.prober,
                    |piggyback| Message::Ack(probe, piggyback),
                    fx,
                );
            }
            Message::Nack(..) if probe == self.current_probe(fx) => {
                if let Some(missing_nacks) = &mut self.awaiting_nack {
                    missing_nacks.retain(|proxy| *proxy != from);
                }
            }
            // The message is late, responds to a reconnection attempt, or is corrupted.
            _ => fx.mark("swim_message_dropped"),
        }
    }

    fn on_reconnect(&mut self, fx: &mut impl Effects<Self>) {
        let failed_count = u32::try_from(self.members.failed_members().len()).unwrap_or(u32::MAX);
        if failed_count == 0 {
            return;
        }
        let index = fx.pick("reconnect", failed_count) as usize;
        if let Some(target) = self.members.failed_members().iter().nth(index).copied() {
            // Sequence number 0 matches no probe. Only the incarnation number piggybacked on the
            // ack matters.
            let untracked_probe = ProbeId { seq: 0, ..self.current_probe(fx) };
            self.send_with_piggyback(
                target,
                |piggyback| Message::Ping(untracked_probe, piggyback),
                fx,
            );
        }
        fx.arm(Timer::Reconnect, self.settings.reconnect_interval);
    }

    /// Returns the ID of the current period's probe.
    fn current_probe(&self, fx: &mut impl Effects<Self>) -> ProbeId {
        ProbeId { prober: fx.me(), restarts: self.incarnation.restarts, seq: self.probe_seq }
    }

    fn send_probe(
        &mut self,
        to: NodeId,
        message: impl FnOnce(Piggyback, ProbeId) -> Message,
        fx: &mut impl Effects<Self>,
    ) {
        let probe = self.current_probe(fx);
        self.send_with_piggyback(to, |piggyback| message(piggyback, probe), fx);
    }
}

/// Returns all nodes except `me` in random order (Fisher–Yates shuffle).
fn shuffled_peers(me: NodeId, nodes: u32, fx: &mut impl Effects<Swim>) -> Vec<NodeId> {
    let mut list: Vec<NodeId> = (0..nodes).map(NodeId).filter(|node| *node != me).collect();
    for (last, choices) in (1..nodes.saturating_sub(1)).map(|last| (last as usize, last + 1)).rev()
    {
        let other = fx.pick("shuffle", choices) as usize;
        list.swap(last, other);
    }
    list
}

/// Membership and dissemination.
impl Swim {
    /// Returns the local record of a member.
    fn record_of(&self, member: NodeId, fx: &mut impl Effects<Self>) -> MemberRecord {
        self.members.record(member, fx.is_initial_member(member))
    }

    /// Returns whether the member has failed, has left or has not joined yet.
    fn is_absent(&self, member: NodeId, fx: &mut impl Effects<Self>) -> bool {
        self.record_of(member, fx).state >= MemberState::Confirm
    }

    fn on_failed_probe(&mut self, target: NodeId, fx: &mut impl Effects<Self>) {
        let state = match self.settings.suspicion_timeout {
            SimDuration::ZERO => MemberState::Confirm,
            _ => MemberState::Suspect,
        };
        self.originate_update(target, state, fx);
    }

    fn on_suspicion_timeout(&mut self, suspect: NodeId, fx: &mut impl Effects<Self>) {
        if self.record_of(suspect, fx).state == MemberState::Suspect {
            self.originate_update(suspect, MemberState::Confirm, fx);
        }
    }

    /// Originates an update that sets the state of `member` in its latest known incarnation.
    fn originate_update(
        &mut self,
        member: NodeId,
        state: MemberState,
        fx: &mut impl Effects<Self>,
    ) {
        let incarnation = self.record_of(member, fx).incarnation;
        let record = MemberRecord { incarnation, state };
        let reporter = fx.me();
        self.apply_update(MembershipUpdate { member, record, reporter }, fx);
    }

    /// Applies a message's piggybacked updates, and the implicit update that its sender is alive.
    fn apply_piggyback(
        &mut self,
        from: NodeId,
        piggyback: &Piggyback,
        fx: &mut impl Effects<Self>,
    ) {
        let me = fx.me();
        let nodes = fx.nodes();
        let sender_alive = MembershipUpdate {
            member: from,
            record: MemberRecord { incarnation: piggyback.incarnation, state: MemberState::Alive },
            reporter: from,
        };
        for update in core::iter::once(&sender_alive).chain(&piggyback.updates) {
            if update.member == me {
                self.on_update_about_self(update.record, fx);
            } else if update.member.0 < nodes {
                self.apply_update(*update, fx);
            }
        }
    }

    fn on_update_about_self(&mut self, received_record: MemberRecord, fx: &mut impl Effects<Self>) {
        let needs_refutation = received_record.state > MemberState::Alive
            && received_record.incarnation >= self.incarnation;
        if !needs_refutation || self.settings.bug == Some(Bug::NeverRefutes) {
            return;
        }
        fx.mark("suspicion_refuted");
        self.increase_health_multiplier(1);
        self.incarnation = received_record.incarnation.next();
        let record = MemberRecord { incarnation: self.incarnation, state: MemberState::Alive };
        let member = fx.me();
        let reporter = fx.me();
        self.buffer.add(MembershipUpdate { member, record, reporter });
    }

    fn apply_update(&mut self, update: MembershipUpdate, fx: &mut impl Effects<Self>) {
        let is_initial_member = fx.is_initial_member(update.member);
        let Some(previous_record) = self.members.apply(update, is_initial_member) else {
            return self.on_independent_suspicion(update, fx);
        };
        self.buffer.add(update);
        let MembershipUpdate { member, record, reporter } = update;
        if previous_record.state == MemberState::Suspect {
            fx.disarm(Timer::Suspicion(member));
            self.suspicions.remove(&member);
        }
        // Cancel the current probe if its target has left.
        self.probe_target = self
            .probe_target
            .filter(|probed| *probed != member || record.state != MemberState::Left);
        if record.state == MemberState::Suspect {
            fx.mark("member_suspected");
            if self.settings.max_suspicion_timeout > self.settings.suspicion_timeout {
                self.suspicions.insert(member, Suspicion::new(fx.now(), reporter));
            }
            self.arm_suspicion_timer(member, fx);
        }
        let is_failed = |record: MemberRecord| record.state == MemberState::Confirm;
        match (is_failed(previous_record), is_failed(record)) {
            (false, true) => {
                fx.indicate(DetectorEvent::Suspect(member));
                if self.settings.reconnect_interval > SimDuration::ZERO {
                    fx.arm(Timer::Reconnect, self.settings.reconnect_interval);
                }
            }
            (true, false) => fx.indicate(DetectorEvent::Restore(member)),
            _ => (),
        }
    }

    /// Handles an update that does not change the membership list. If it is a new independent
    /// suspicion, shortens the suspicion timeout and gossips the update.
    fn on_independent_suspicion(&mut self, update: MembershipUpdate, fx: &mut impl Effects<Self>) {
        let MembershipUpdate { member, record, reporter } = update;
        if record != self.record_of(member, fx) {
            return;
        }
        let suspicion = self.suspicions.get_mut(&member);
        if suspicion.is_some_and(|suspicion| suspicion.confirm(reporter, fx.nodes())) {
            self.buffer.add(update);
            self.arm_suspicion_timer(member, fx);
        }
    }

    /// Arms the suspicion timer with the remaining suspicion timeout.
    fn arm_suspicion_timer(&mut self, suspect: NodeId, fx: &mut impl Effects<Self>) {
        let [min_timeout, max_timeout] =
            [self.settings.suspicion_timeout, self.settings.max_suspicion_timeout]
                .map(|timeout| self.scale_by_health(timeout));
        let timeout = match self.suspicions.get(&suspect) {
            Some(suspicion) => {
                suspicion.remaining_timeout(fx.now(), fx.nodes(), min_timeout, max_timeout)
            }
            None => min_timeout,
        };
        fx.arm(Timer::Suspicion(suspect), timeout);
    }

    /// Sends a message with piggybacked updates. If the receiver is not considered alive, the first
    /// update is about the receiver (Buddy System).
    fn send_with_piggyback(
        &mut self,
        to: NodeId,
        message: impl FnOnce(Piggyback) -> Message,
        fx: &mut impl Effects<Self>,
    ) {
        let max_transmissions = update_buffer::transmission_limit(self.settings.lambda, fx.nodes());
        let mut updates = self.buffer.next_batch(self.settings.max_piggyback, max_transmissions);
        let record = self.record_of(to, fx);
        if record.state > MemberState::Alive {
            updates.retain(|update| update.member != to);
            let member = to;
            let reporter = fx.me();
            updates.insert(0, MembershipUpdate { member, record, reporter });
        }
        let incarnation = self.incarnation;
        fx.send(to, message(Piggyback { incarnation, updates }));
    }
}

impl ProtocolSpec for SwimSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Swim",
        description: "gossip-based membership and failure detection (SWIM)",
        main_settings: &["every", "timeout", "proxies", "suspicion_timeout"],
        messages: MessageComplexity::Approximate("2*n per period"),
        source: "Das et al. 2002",
        layers: &["Swim"],
        fault_model: FaultModel::CrashRecovery,
        template: Template {
            parameters: "suspicion_timeout: \"2s\", reconnect_every: \"1s\"",
            ..Template::LONG_DEADLINE
        },
        ..ProtocolInfo::DEFAULT
    };
    type Port = Detector<EventuallyAccurate>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Swim::new(self)
    }
}

#[cfg(test)]
mod tests;
