//! Finds the outages of one channel: the periods in which it lost more consecutive messages than
//! its loss rate explains.
//!
//! Messages that are sent close together share datagrams and queues, so their losses are not
//! independent. Only one message per [`SAMPLE_INTERVAL`] therefore counts as a *sample*.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use kernel::time::{SimDuration, SimTime};

/// The shortest time between two samples with the same fate.
const SAMPLE_INTERVAL: SimDuration = SimDuration::from_millis(10);
/// A message is lost once a message has arrived that was sent this much later.
const REORDERING_MAX: SimDuration = SimDuration::from_secs(1);
/// A gap is an outage if its probability under random loss is below this significance level. The
/// channels with random loss share it (Bonferroni correction).
const CERTAIN_BELOW: f64 = 0.001;
/// A gap is a possible outage if its probability is below this level.
const POSSIBLE_BELOW: f64 = 0.05;
/// A gap with this number of samples is a possible outage if it is long, or if no message arrives
/// after it.
const SAMPLES_MIN: u64 = 2;
/// The time that a long gap spans. It is a second, less the jitter of a timer.
const LONG_GAP: SimDuration = SimDuration::from_millis(990);
/// Refusals that resume within this time are taken as random loss.
const RELAPSE_TIME: SimDuration = SimDuration::from_millis(1_500);

/// The messages from one process to one node.
#[derive(Default)]
pub(crate) struct Channel {
    /// The messages whose fate has not been counted, by number.
    pending: BTreeMap<u64, Transmission>,
    /// The latest send time of a message that has arrived.
    latest_arrived: SimTime,
    arrived: Samples,
    gaps: Vec<Gap>,
    /// Whether the next lost message extends the last gap.
    is_in_gap: bool,
    /// The send time of each message that was lost while its receiver was running.
    pub(crate) lost: Vec<SimTime>,
    /// The send time of each message that was lost while its receiver was down.
    pub(crate) lost_to_crashes: Vec<SimTime>,
}

struct Transmission {
    sent_at: SimTime,
    fate: Fate,
}

/// The fate of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Arrived,
    /// It did not arrive, although its receiver was running.
    Lost,
    /// It did not arrive, and its receiver was down, about to crash or just restarting.
    ReceiverDown,
    /// It did not arrive, and its receiver had finished or was about to.
    Unknown,
}

/// A number of messages, and of the samples among them.
#[derive(Clone, Copy, Debug, Default)]
struct Samples {
    messages: u64,
    count: u64,
    next_at: SimTime,
}

impl Samples {
    fn add(&mut self, sent_at: SimTime) {
        self.messages += 1;
        if sent_at >= self.next_at {
            self.count += 1;
            self.next_at = sent_at.after(SAMPLE_INTERVAL);
        }
    }
}

/// Consecutive lost messages.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Gap {
    /// The send time of the first one.
    pub(crate) first: SimTime,
    /// The send time of the last one.
    pub(crate) last: SimTime,
    /// The send time of the next message that arrived, if any. The channel recovered by then.
    pub(crate) recovered_by: Option<SimTime>,
    lost: Samples,
}

/// A gap that random loss does not explain.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outage {
    pub(crate) gap: Gap,
    /// Whether the evidence is clear.
    pub(crate) is_certain: bool,
    /// See [`HostDrops::is_refused`].
    pub(crate) is_refused: bool,
    /// The number of messages in the gap.
    pub(crate) messages: u64,
    /// The number of lost messages outside the outages.
    pub(crate) other_lost: u64,
    /// That number plus the number of messages that arrived.
    pub(crate) other_messages: u64,
}

/// The datagrams that the hosts at both ends have dropped during a gap.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HostDrops {
    pub(crate) count: u64,
    /// Whether their counters cover the whole gap.
    pub(crate) is_complete: bool,
    /// Whether the sender's host refused a send for lack of a route, or by a firewall rule. `count`
    /// omits such sends.
    pub(crate) is_refused: bool,
}

/// The evidence of random loss on all channels of a run.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Noise {
    /// The number of channels that have lost a single sample.
    lossy_channels: u32,
    /// The number of gaps with a refused send that have a single sample, and that have more.
    single_refusals: u64,
    longer_refusals: u64,
    /// Whether a host refused a send soon after the same channel had recovered from a refusal.
    has_relapsed: bool,
}

impl Noise {
    pub(crate) fn add(&mut self, channel: &Channel, host_drops: impl Fn(&Gap) -> HostDrops) {
        let is_single = |gap: &Gap| gap.lost.count == 1;
        self.lossy_channels += u32::from(channel.gaps.iter().any(is_single));
        let mut recovered_by = None;
        for gap in channel.gaps.iter().filter(|it| host_drops(it).is_refused) {
            self.has_relapsed |= recovered_by.is_some_and(|at| gap.first.since(at) < RELAPSE_TIME);
            recovered_by = gap.recovered_by;
            if is_single(gap) { self.single_refusals += 1 } else { self.longer_refusals += 1 }
        }
    }

    /// Returns whether refused sends prove outages. A firewall can also drop datagrams at random.
    const fn trusts_refusals(self) -> bool {
        !self.has_relapsed && self.single_refusals <= self.longer_refusals
    }
}

impl Channel {
    /// Adds a message. `fate` applies unless the message arrives.
    pub(crate) fn on_send(&mut self, number: u64, sent_at: SimTime, fate: Fate) {
        self.pending.entry(number).or_insert(Transmission { sent_at, fate });
    }

    pub(crate) fn on_arrival(&mut self, number: u64) {
        let Some(message) = self.pending.get_mut(&number) else { return };
        message.fate = Fate::Arrived;
        self.latest_arrived = self.latest_arrived.max(message.sent_at);
        while let Some(oldest) = self.pending.first_entry() {
            let Transmission { sent_at, fate } = *oldest.get();
            if fate != Fate::Arrived && self.latest_arrived.since(sent_at) < REORDERING_MAX {
                break;
            }
            oldest.remove();
            self.count(sent_at, fate);
        }
    }

    /// Counts the remaining messages, after the last arrival.
    pub(crate) fn close(&mut self) {
        for Transmission { sent_at, fate } in std::mem::take(&mut self.pending).into_values() {
            self.count(sent_at, fate);
        }
    }

    fn count(&mut self, sent_at: SimTime, fate: Fate) {
        match fate {
            Fate::Arrived => {
                self.arrived.add(sent_at);
                for gap in self.gaps.iter_mut().rev().take_while(|it| it.recovered_by.is_none()) {
                    gap.recovered_by = Some(sent_at);
                }
            }
            Fate::Lost => {
                self.lost.push(sent_at);
                if !self.is_in_gap {
                    self.gaps.push(Gap {
                        first: sent_at,
                        last: sent_at,
                        recovered_by: None,
                        lost: Samples::default(),
                    });
                }
                if let Some(gap) = self.gaps.last_mut() {
                    gap.last = gap.last.max(sent_at);
                    gap.lost.add(sent_at);
                }
            }
            Fate::ReceiverDown => self.lost_to_crashes.push(sent_at),
            Fate::Unknown => (),
        }
        self.is_in_gap = fate == Fate::Lost;
    }

    /// Returns the certain and the possible outages, longest first. A datagram that a host has
    /// dropped is no evidence of one, but a refused send is.
    ///
    /// Several outages would mask each other as background loss. As in Rosner's test for outliers
    /// (1983), each gap is therefore tested against the shorter ones only, and all gaps up to the last
    /// significant one are outages.
    pub(crate) fn outages(
        &self,
        noise: Noise,
        host_drops: impl Fn(&Gap) -> HostDrops,
    ) -> Vec<Outage> {
        let length = |gap: &Gap, drops: &HostDrops| gap.lost.count.saturating_sub(drops.count);
        let mut gaps = Vec::from_iter(self.gaps.iter().map(|gap| (*gap, host_drops(gap))));
        gaps.sort_by_key(|(gap, drops)| Reverse(length(gap, drops)));
        let mut background: u64 = gaps.iter().map(|(gap, _)| gap.lost.count).sum();
        let mut chances = Vec::new();
        for (gap, drops) in &gaps {
            background -= gap.lost.count;
            chances.push(expected_gaps(length(gap, drops), background, self.arrived.count));
        }
        let [certain, possible] =
            [CERTAIN_BELOW / f64::from(noise.lossy_channels.max(1)), POSSIBLE_BELOW]
                .map(|level| chances.iter().rposition(|it| *it < level).map_or(0, |last| last + 1));
        let in_outages: u64 = gaps[..possible].iter().map(|(gap, _)| gap.lost.messages).sum();
        let mut outages = Vec::new();
        for (rank, (gap, drops)) in gaps.iter().enumerate() {
            let may_be_long = gap.recovered_by.is_none() || gap.last.since(gap.first) >= LONG_GAP;
            let is_possible = rank < possible
                || drops.is_refused
                || may_be_long && length(gap, drops) >= SAMPLES_MIN;
            if !is_possible {
                continue;
            }
            let excluded = in_outages + if rank < possible { 0 } else { gap.lost.messages };
            let other_lost = self.lost.len() as u64 - excluded;
            outages.push(Outage {
                gap: *gap,
                is_certain: rank < certain && drops.is_complete
                    || drops.is_refused && noise.trusts_refusals(),
                is_refused: drops.is_refused,
                messages: gap.lost.messages,
                other_lost,
                other_messages: other_lost + self.arrived.messages,
            });
        }
        outages
    }
}

/// Returns the expected number of gaps of at least `length` samples, on a channel that has otherwise
/// lost `lost` samples independently and delivered `arrived`.
///
/// The loss rate is unknown, so the chance of each further loss follows from Laplace's rule of
/// succession. A gap can start after each arrival, and at the start.
fn expected_gaps(length: u64, lost: u64, arrived: u64) -> f64 {
    let chances = (lost..lost + length).map(|lost| (lost + 1) as f64 / (lost + arrived + 2) as f64);
    (arrived + 1) as f64 * chances.product::<f64>()
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    const NO_DROPS: HostDrops = HostDrops { count: 0, is_complete: true, is_refused: false };

    fn at(ms: u64) -> SimTime {
        SimTime::ZERO.after(SimDuration::from_millis(ms))
    }

    /// Returns a channel that sends a burst every 20 ms for 20 s, and loses whole bursts.
    fn generate(rng: &mut ChaCha8Rng, loss: f64, outage: Range<u64>) -> Channel {
        let mut channel = Channel::default();
        let mut numbers = 0..;
        for ms in (0..20_000).step_by(20) {
            let is_lost = outage.contains(&ms) || rng.random_bool(loss);
            for number in numbers.by_ref().take(rng.random_range(1..8)) {
                channel.on_send(number, at(ms), Fate::Lost);
                if !is_lost {
                    channel.on_arrival(number);
                }
            }
        }
        channel.close();
        channel
    }

    #[test]
    fn random_loss_is_rarely_taken_for_an_outage() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let losses = [0.001, 0.02, 0.1, 0.3, 0.6].into_iter().cycle().take(200);
        let outages = losses.flat_map(|loss| {
            generate(&mut rng, loss, 0..0).outages(Noise::default(), |_| NO_DROPS)
        });
        // The threshold allows 0.2 of them on average.
        assert!(outages.filter(|it| it.is_certain).count() <= 1);
    }

    #[test]
    fn an_outage_is_found_at_every_loss_rate() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        for loss in [0.0, 0.02, 0.1, 0.3, 0.6].into_iter().cycle().take(20) {
            let start = 20 * rng.random_range(10..900);
            let outage = generate(&mut rng, loss, start..start + 1_000)
                .outages(Noise::default(), |_| NO_DROPS)[0];
            assert!(outage.is_certain, "{loss}: {outage:?}");
            assert!(
                (at(start.saturating_sub(400))..=at(start)).contains(&outage.gap.first),
                "{outage:?}"
            );
            assert!((at(start + 980)..at(start + 1_400)).contains(&outage.gap.last), "{outage:?}");
            assert_eq!(
                outage.gap.recovered_by,
                Some(outage.gap.last.after(SimDuration::from_millis(20)))
            );
        }
    }

    /// Returns a channel that sends one message per 100 ms, and loses those in the given ranges.
    fn sparse(messages: u64, losses: &[Range<u64>]) -> Channel {
        let mut channel = Channel::default();
        for number in 0..messages {
            channel.on_send(number, at(100 * number), Fate::Lost);
            if !losses.iter().any(|it| it.contains(&number)) {
                channel.on_arrival(number);
            }
        }
        channel.close();
        channel
    }

    #[test]
    fn outages_do_not_mask_each_other() {
        for count in 1..=5 {
            let losses = Vec::from_iter((0..count).map(|it| 12 * it + 2..12 * it + 8));
            assert_eq!(
                sparse(12 * count, &losses).outages(Noise::default(), |_| NO_DROPS).len(),
                losses.len()
            );
        }
    }

    #[test]
    fn a_short_gap_at_the_end_is_a_possible_outage() {
        for (lost, expected) in [(1, &[][..]), (2, &[false]), (3, &[false])] {
            let end = 3..3 + lost;
            let outages = sparse(end.end, &[end]).outages(Noise::default(), |_| NO_DROPS);
            assert_eq!(Vec::from_iter(outages.iter().map(|it| it.is_certain)), expected);
        }
    }

    #[test]
    fn two_losses_that_span_a_second_are_a_possible_outage() {
        let mut rng = ChaCha8Rng::seed_from_u64(4);
        for _ in 0..200 {
            let interval = 100 * rng.random_range(1..30);
            let lost = rng.random_range(1..5);
            let first = rng.random_range(0..3);
            let mut channel = Channel::default();
            for number in 0..=first + lost {
                channel.on_send(number, at(interval * number), Fate::Lost);
                if !(first..first + lost).contains(&number) {
                    channel.on_arrival(number);
                }
            }
            channel.close();
            let outages = channel.outages(Noise::default(), |_| NO_DROPS);
            let is_long = (lost - 1) * interval >= 1_000;
            assert_eq!(outages.len(), usize::from(is_long), "{lost} every {interval} ms");
            assert!(outages.iter().all(|it| !it.is_certain));
        }
    }

    /// Returns the number of certain outages in a run whose hosts have refused every lost message.
    fn certain_refusals(channels: &[Channel]) -> usize {
        let refused = |_: &Gap| HostDrops { is_refused: true, ..NO_DROPS };
        let mut noise = Noise::default();
        channels.iter().for_each(|it| noise.add(it, refused));
        channels.iter().flat_map(|it| it.outages(noise, refused)).filter(|it| it.is_certain).count()
    }

    #[test]
    fn refused_sends_are_an_outage_unless_they_are_random() {
        let mut rng = ChaCha8Rng::seed_from_u64(5);
        for lost in 2..20 {
            let gap = 1..1 + lost;
            assert_eq!(certain_refusals(&[sparse(lost + 2, &[gap])]), 1);
            let loss = 0.04 * lost as f64;
            let channels = Vec::from_iter((0..6).map(|_| generate(&mut rng, loss, 0..0)));
            assert_eq!(certain_refusals(&channels), 0, "{loss}");
        }
    }

    #[test]
    fn drops_by_a_host_are_no_outage() {
        let channel = generate(&mut ChaCha8Rng::seed_from_u64(3), 0.0, 5_000..6_000);
        assert!(
            channel.outages(Noise::default(), |_| HostDrops { count: 50, ..NO_DROPS }).is_empty()
        );
        assert!(
            !channel.outages(Noise::default(), |_| HostDrops { is_complete: false, ..NO_DROPS })[0]
                .is_certain
        );
    }

    #[test]
    fn a_message_that_waited_in_a_socket_is_not_lost() {
        let mut channel = Channel::default();
        (0..1_000).for_each(|number| channel.on_send(number, at(number * 20), Fate::Lost));
        (0..1_000).for_each(|number| channel.on_arrival(number ^ 1));
        channel.close();
        assert_eq!(channel.lost, []);
    }
}
