//! Trouble that is drawn: never more at once than the protocol claims to bear.

use std::collections::BTreeSet;

use sim_core::kernel::time::Span;

use super::calm::Calm;
use crate::format::{ChaosSettings, FaultFamily, Guarantee, Layer, Links, Resilience, Scenario};
use crate::reader::resolved::Ron;
use crate::run::{Options, Run, run_into};

/// What trouble can be drawn for a scenario.
#[derive(Clone, Debug)]
pub struct Chaos {
    /// The options that this was prepared with.
    pub(super) settings: ChaosSettings,
    /// Whether protocol settings and workload operations are sampled too.
    pub(super) varies_settings: bool,
    pub(super) families: Vec<FaultFamily>,
    left_out: Vec<(FaultFamily, &'static str)>,
    pub(super) nodes: u32,
    /// So many may be faulty.
    pub(super) bears: u32,
    /// Somebody has said how many, whatever the protocol claims to bear: these may also lose their disks, and be cut off for good.
    pub(super) is_beyond: bool,
    /// More fail by the scenario's own faults than the protocol bears: then all runs are judged.
    is_too_much: bool,
    /// The first and the last of those that may be.
    pub(super) among: (u32, u32),
    /// All faults but crashes are over by then; until then the run without trouble had something to do.
    pub(super) horizon: Span,
    /// The same in some runs: who waits in vain begins again when its timer runs out, and trouble may last until then.
    pub(super) longer: Span,
    /// When the run ends, if it needs more time for all that is due after the last trouble.
    end: Option<Span>,
    /// After so many events a run has gone wild, and says nothing more: many times those of the run without trouble.
    events: u64,
    /// Once all is calm no message takes longer.
    pub(super) bound: Span,
    /// The scenario has `network.between`.
    pub(super) links_differ: bool,
    /// The protocol writes to its disk.
    pub(super) writes: bool,
    /// A message can arrive twice: the network is not taken to be perfect.
    pub(super) may_double: bool,
    /// What faults can wait for.
    pub(super) kinds: Vec<&'static str>,
    pub(super) marks: Vec<&'static str>,
    /// Kinds of messages that are there without trouble.
    pub(super) usual: Vec<&'static str>,
    /// How long its timers run.
    pub(super) timers: Vec<Span>,
    /// What its messages are called on the network.
    pub(super) messages: Vec<String>,
    /// What is asked for: texts that a traitor can change.
    pub(super) texts: Vec<String>,
}

impl Chaos {
    /// Trouble of these families, as far as it is trouble that a protocol under this scenario's links has to bear. With `faulty` so many
    /// nodes may fail, whatever the protocol claims to bear.
    #[must_use]
    pub fn of(scenario: &Scenario, families: &[FaultFamily], faulty: Option<u32>) -> Chaos {
        let settings = ChaosSettings {
            is_explicit: false,
            families: families.to_vec(),
            faulty,
        };
        Chaos::new(scenario, &settings)
    }

    /// Prepares fault injection as a scenario's `Chaos(..)` or the command line specifies it.
    #[must_use]
    pub fn new(scenario: &Scenario, settings: &ChaosSettings) -> Chaos {
        let (families, faulty) = (&settings.families, settings.faulty);
        let mut seen = Calm::default();
        let options = Options {
            record_all: true,
            without_reasons: true,
            ..Options::default()
        };
        let calm = run_into(scenario, options, &mut seen);
        let counters = &calm.metrics.counters;
        let is_authenticated = matches!(
            scenario.links,
            Links::Assumed(Guarantee::Authenticated) | Links::Built(Layer::Authenticated(_))
        );
        // What stands on a weaker link than it needs is not promised anything.
        let may_lose = !matches!(scenario.links, Links::Weaker(_));
        let bound = scenario.protocol.bears(scenario.nodes);
        let claimed = bound.map_or(scenario.nodes.saturating_sub(1), |bound| bound.faulty);
        let bears = faulty.map_or(claimed, |faulty| faulty.min(scenario.nodes));
        let bound = bound.filter(|_| faulty.is_none());
        let is_alone = scenario.nodes < 2;
        // Who asks for more than the protocol claims gets it.
        let is_beyond = faulty.is_some();
        // A protocol that persists state evidently expects restarts, even if it does not declare that.
        let recovers = scenario.protocol.tolerates_restarts() || counters.writes > 0;
        let why_not = |family: FaultFamily| match family {
            FaultFamily::Crashes | FaultFamily::Traitors if faulty == Some(0) => {
                Some("`faulty` is 0")
            }
            FaultFamily::Crashes | FaultFamily::Traitors if bears == 0 => {
                Some("the protocol does not claim to bear that (`--faulty 1` tries it)")
            }
            FaultFamily::Partitions
            | FaultFamily::Losses
            | FaultFamily::Delays
            | FaultFamily::Latecomers
                if is_alone =>
            {
                Some("there is one node only")
            }
            FaultFamily::Disks if counters.writes == 0 => {
                Some("the protocol writes nothing to its disk")
            }
            _ if is_beyond => None,
            _ if !settings.is_explicit && scenario.protocol.excludes(family).is_some() => {
                scenario.protocol.excludes(family)
            }
            FaultFamily::Restarts if !recovers && !settings.is_explicit => Some(
                "the protocol does not declare the crash-recovery model (`--chaos restarts` injects them anyway)",
            ),
            FaultFamily::Losses | FaultFamily::Partitions if !may_lose => {
                Some("the links are weaker than the protocol needs")
            }
            FaultFamily::Traitors if !is_authenticated => Some("the links are not authenticated"),
            FaultFamily::Traitors if bound.is_none() => {
                Some("the protocol promises nothing against them")
            }
            _ => None,
        };
        let (mut drawn, mut left_out) = (Vec::new(), Vec::new());
        for family in families {
            match why_not(*family) {
                None => drawn.push(*family),
                Some(reason) => left_out.push((*family, reason)),
            }
        }
        let (timers, messages) = seen.seen();
        let horizon = Span::from_nanos(calm.metrics.virtual_time_ns.max(1_000_000));
        let patience = timers.iter().max().copied().unwrap_or_default();
        let patience = patience.min(scenario.stop.at).saturating_mul(2);
        let longer = match patience > horizon {
            true => horizon.saturating_add(patience),
            false => horizon,
        };
        let longest = scenario.network.latency.sampler();
        let longest = longest.map_or(Span::ZERO, |law| law.longest());
        let mut marks: Vec<&'static str> = calm.marks.keys().copied().collect();
        marks.sort();
        Chaos {
            settings: settings.clone(),
            varies_settings: false,
            families: drawn,
            left_out,
            nodes: scenario.nodes,
            bears,
            is_beyond,
            is_too_much: calm.too_many_faulty.is_some(),
            among: bound.map_or(Resilience::ANYBODY, |bound| bound.among),
            horizon,
            longer,
            end: (scenario.stop.at < longer.saturating_mul(2))
                .then(|| scenario.stop.at.saturating_add(longer)),
            events: (calm.metrics.events.saturating_mul(30) + 10_000).min(scenario.stop.events),
            bound: longest.clamp(Span::from_micros(1), horizon),
            links_differ: !scenario.network.between.is_empty(),
            writes: counters.writes > 0,
            may_double: !scenario.links.is_assumed(),
            kinds: scenario.protocol.kinds().unwrap_or_default(),
            usual: counters.kinds.iter().map(|(kind, _)| kind).collect(),
            marks,
            timers,
            messages,
            texts: texts(scenario),
        }
    }

    /// Also samples the protocol settings that the scenario does not set, and adds operations to its workload.
    #[must_use]
    pub fn vary_settings(mut self) -> Chaos {
        self.varies_settings = true;
        self
    }

    /// The families that were asked for and make no sense here, each with the reason.
    #[must_use]
    pub fn left_out(&self) -> &[(FaultFamily, &'static str)] {
        &self.left_out
    }

    /// Is there no trouble to draw?
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.families.is_empty()
    }

    /// Does a run say something about the protocol? Not if more have failed than it bears: those of the scenario, and those that were
    /// drawn.
    pub(super) fn is_bearable(&self, run: &Run) -> bool {
        self.is_beyond || self.is_too_much || run.too_many_faulty.is_none()
    }

    /// Puts trouble into a scenario, in place of its `Chaos(..)`. It is a function of the number of the run.
    pub(super) fn put_into(&self, tree: &mut Ron, run: u64) {
        self.limit(tree);
        if let Some(Ron::List(faults)) = tree.field("faults") {
            faults.retain(|fault| !matches!(fault, Ron::Struct(name, _) if name == "Chaos"));
        }
        self.draw(run).put_into(tree);
    }

    /// A run with trouble ends sooner if it goes wild, and later if it needs more time.
    fn limit(&self, tree: &mut Ron) {
        if let Some(stop) = tree.field("stop") {
            stop.set("events", Ron::Leaf(self.events.to_string()));
            if let Some(end) = self.end {
                stop.set("at", Ron::text(&end.to_string()));
            }
        }
    }
}

/// The texts in what the workload asks for, each once.
fn texts(scenario: &Scenario) -> Vec<String> {
    let asked = scenario.workload.iter().filter_map(|job| {
        let (_, asked) = job.text.split_once("do: ")?;
        Some(asked.split('"').skip(1).step_by(2))
    });
    let all: BTreeSet<&str> = asked.flatten().collect();
    all.into_iter().map(str::to_owned).collect()
}
