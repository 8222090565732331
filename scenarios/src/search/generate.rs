//! Generates the random faults of a run: either a few faults from a random subset of the families, or a fault storm.

use sim_core::kernel::time::SimDuration;

use super::chaos::Chaos;
use super::perturbation::Perturbation;
use super::rng::FaultRng;
use crate::format::FaultFamily;
use crate::syntax::resolved::RonValue;

/// Maximum number of nodes that are assigned a priority.
const PRIORITIZED_NODES_MAX: u32 = 5;

impl Chaos {
    /// Generates the faults of a run.
    pub(super) fn generate(&self, run: u64) -> Perturbation {
        let mut rng = FaultRng::new(run, 2);
        if self.extended_horizon > self.horizon && rng.below(2) == 0 {
            let mut longer = self.clone();
            longer.horizon = self.extended_horizon;
            return longer.generate_within_horizon(run, &mut rng);
        }
        self.generate_within_horizon(run, &mut rng)
    }

    fn generate_within_horizon(&self, run: u64, rng: &mut FaultRng) -> Perturbation {
        if rng.below(2) == 0
            && let Some(perturbation) = self.generate_storm(rng)
        {
            return perturbation;
        }
        let mut rng = FaultRng::new(run, 0);
        let mut families = self.families.clone();
        families.retain(|_| rng.below(2) == 0);
        if families.is_empty() && !self.families.is_empty() {
            families.push(*rng.choose(&self.families));
        }
        let mut perturbation = Perturbation::default();
        let faulty_nodes = self.select_faulty_nodes(&mut rng);
        for family in families {
            self.generate_family(family, &faulty_nodes, &mut rng, &mut perturbation);
        }
        perturbation
    }

    /// Gives all messages a random latency until the global stabilization time.
    pub(super) fn delay_all(&self, rng: &mut FaultRng, perturbation: &mut Perturbation) {
        let max = match self.timers.is_empty() || rng.below(4) == 0 {
            true => self.random_duration(rng),
            false => {
                let quarter = rng.choose(&self.timers).as_nanos() / 4;
                round_duration((quarter * (1 + rng.below(6))).max(1))
            }
        };
        let distribution = format!("Uniform(\"0s\", \"{max}\")");
        perturbation
            .network
            .push(("latency", RonValue::Leaf(distribution)));
        perturbation.timing = Some(self.partial_synchrony());
    }

    fn partial_synchrony(&self) -> RonValue {
        let (gst, bound) = (self.horizon, self.latency_bound);
        RonValue::Leaf(format!(
            "PartiallySynchronous(gst: \"{gst}\", bound: \"{bound}\")"
        ))
    }

    /// Selects the nodes that may be faulty in this run.
    fn select_faulty_nodes(&self, rng: &mut FaultRng) -> Vec<u32> {
        let count = match self.max_faulty {
            0 => 0,
            max_faulty => 1 + rng.below(max_faulty.into()),
        };
        let mut all: Vec<u32> =
            (self.faulty_range.0..=self.faulty_range.1.min(self.nodes - 1)).collect();
        let selected = (0..count.min(all.len() as u64)).map(|_| {
            let index = rng.index(&all);
            all.swap_remove(index)
        });
        selected.collect()
    }

    fn generate_family(
        &self,
        family: FaultFamily,
        faulty_nodes: &[u32],
        rng: &mut FaultRng,
        perturbation: &mut Perturbation,
    ) {
        let faults = &mut perturbation.faults;
        let random_node = |rng: &mut FaultRng| rng.below(self.nodes.into());
        let count = 1 + rng.below(3);
        match family {
            FaultFamily::Crashes => {
                for node in faulty_nodes {
                    faults.push(format!("Crash(node: {node}, {})", self.node_trigger(rng)));
                }
            }
            FaultFamily::Restarts => {
                for _ in 0..count {
                    let (trigger, duration) = (self.node_trigger(rng), self.random_duration(rng));
                    let node = self.random_target(&trigger, rng);
                    let may_fail = faulty_nodes
                        .iter()
                        .any(|faulty_node| faulty_node.to_string() == node);
                    let disk = match self.overrides_tolerance && may_fail && rng.below(2) == 0 {
                        true => ", disk: Lost",
                        false => "",
                    };
                    let fault =
                        format!("Crash(node: {node}, {trigger}, for: \"{duration}\"{disk})");
                    faults.push(fault);
                }
            }
            FaultFamily::Partitions => {
                for _ in 0..count {
                    let (node, other) = (random_node(rng), random_node(rng));
                    let (trigger, duration) = (self.global_trigger(rng), self.random_duration(rng));
                    if self.overrides_tolerance && !faulty_nodes.is_empty() && rng.below(2) == 0 {
                        let faulty_node = rng.choose(faulty_nodes);
                        faults.push(format!("Isolate(node: {faulty_node}, {trigger})"));
                        continue;
                    }
                    let timing = format!("{trigger}, for: \"{duration}\"");
                    let last = self.nodes - 1;
                    faults.push(match rng.below(3) {
                        0 if node != other => {
                            format!("OneWay(from: {node}, to: {other}, {timing})")
                        }
                        1 if self.nodes > 2 => {
                            let split = rng.below(last.into());
                            let next = split + 1;
                            format!("Partition(groups: [0..={split}, {next}..={last}], {timing})")
                        }
                        _ => {
                            let node = self.random_target(&trigger, rng);
                            format!("Isolate(node: {node}, {timing})")
                        }
                    });
                }
            }
            FaultFamily::Pauses => {
                for _ in 0..count {
                    let (trigger, duration) = (self.node_trigger(rng), self.random_duration(rng));
                    let node = self.random_target(&trigger, rng);
                    faults.push(format!(
                        "Pause(node: {node}, {trigger}, for: \"{duration}\")"
                    ));
                }
            }
            FaultFamily::Delays => {
                // Delay either all messages or only those on a few links, which reorders them relative to the others.
                if rng.below(2) == 0 {
                    return self.delay_all(rng, perturbation);
                }
                let links = (0..count).map(|_| {
                    let from = random_node(rng);
                    let to = self.other_node(from, rng);
                    let duration = self.random_duration(rng);
                    format!("(from: {from}, to: {to}, latency: Uniform(\"0s\", \"{duration}\"))")
                });
                let links = links.collect::<Vec<_>>().join(", ");
                let between = RonValue::Leaf(format!("[{links}]"));
                perturbation.network.push(("between", between));
                perturbation.timing = Some(self.partial_synchrony());
            }
            FaultFamily::TargetedDelays => {
                if rng.below(2) == 0 && perturbation.network.is_empty() {
                    perturbation
                        .network
                        .extend(self.random_priorities(rng).map(|links| ("between", links)));
                }
                for _ in 0..=count {
                    self.delay_message(rng, perturbation);
                }
            }
            FaultFamily::Losses => {
                let choice = match self.may_duplicate {
                    true => rng.below(3),
                    false => 1,
                };
                let (loses, duplicates) = (choice != 0, choice != 1);
                if duplicates {
                    let chance = format!("0.{}", 1 + rng.below(5));
                    perturbation
                        .network
                        .push(("duplicate", RonValue::Leaf(chance)));
                }
                if !loses {
                    return;
                }
                let (down, up) = (
                    self.percent_of_horizon(1 + rng.below(5)),
                    self.percent_of_horizon(1 + rng.below(10)),
                );
                let (node, end) = (rng.choose(&["All", "0", "1"]), self.horizon);
                let flap = format!("flap: (down: \"{down}\", up: \"{up}\")");
                faults.push(format!(
                    "Isolate(node: {node}, at: \"0s\", heal: \"{end}\", {flap})"
                ));
            }
            FaultFamily::Clocks => {
                for _ in 0..count {
                    let (node, offset) = (random_node(rng), self.random_duration(rng));
                    let sign = rng.choose(&["", "-"]);
                    faults.push(match rng.below(3) {
                        0 => format!("Skew(node: {node}, by: \"{sign}{offset}\")"),
                        1 => format!(
                            "Drift(node: {node}, ppm: {sign}{})",
                            10_000 * (1 + rng.below(10))
                        ),
                        _ => {
                            let at = self.random_time(rng);
                            format!("Step(node: {node}, by: \"{sign}{offset}\", at: \"{at}\")")
                        }
                    });
                }
            }
            FaultFamily::Disks => faults.extend(self.disk_fault(faulty_nodes, rng)),
            FaultFamily::Byzantine => {
                if rng.below(3) == 0
                    && let Some(collusion) = self.collusion(faulty_nodes, rng)
                {
                    return faults.push(collusion);
                }
                for node in faulty_nodes {
                    let to = random_node(rng);
                    let behavior = match rng.below(if self.overrides_tolerance { 6 } else { 5 }) {
                        0 => format!("Silent(to: [{to}])"),
                        1 => self.equivocation(rng),
                        2 => "Mutate()".to_owned(),
                        3 => "Replay()".to_owned(),
                        5 => format!("Forge(sender: {to})"),
                        _ => format!("Delay(by: \"{}\")", self.random_duration(rng)),
                    };
                    faults.push(format!("Byzantine(node: {node}, behavior: [{behavior}])"));
                }
            }
        }
    }

    /// Generates a disk fault: temporarily slow disks, or failing writes on a faulty node.
    ///
    /// If the user overrode the fault tolerance, a faulty node may also lose writes in a crash.
    fn disk_fault(&self, faulty_nodes: &[u32], rng: &mut FaultRng) -> Vec<String> {
        let choice = rng.below(if self.overrides_tolerance { 5 } else { 3 });
        let faulty_node = faulty_nodes.get(rng.index(faulty_nodes));
        // A failed write stops the node permanently, so it counts as a crash.
        let may_stop = self.families.contains(&FaultFamily::Crashes);
        match (choice, faulty_node) {
            (2, Some(node)) if may_stop => vec![format!(
                "FailingDisk(node: {node}, p: 0.{})",
                1 + rng.below(5)
            )],
            (3 | 4, Some(node)) => {
                let fault = match choice {
                    3 => format!("TornWrite(node: {node})"),
                    _ => format!("LostWrites(node: {node}, count: {})", 1 + rng.below(3)),
                };
                let (trigger, duration) = (self.node_trigger(rng), self.random_duration(rng));
                vec![
                    fault,
                    format!("Crash(node: {node}, {trigger}, for: \"{duration}\")"),
                ]
            }
            _ => {
                let node = match choice {
                    0 => "All".to_owned(),
                    _ => rng.below(self.nodes.into()).to_string(),
                };
                // A slow write that starts just before the fault ends completes afterward, when liveness deadlines are
                // already running. Limit the latency so that this write does not use up a deadline.
                let (max, end) = (
                    self.random_duration(rng).min(self.percent_of_horizon(10)),
                    self.horizon,
                );
                let latency = format!("Uniform(\"0s\", \"{max}\")");
                vec![format!(
                    "SlowDisk(node: {node}, latency: {latency}, until: \"{end}\")"
                )]
            }
        }
    }

    /// Generates an `Equivocate` behavior, usually with plausible values from the workload.
    fn equivocation(&self, rng: &mut FaultRng) -> String {
        if self.payloads.is_empty() || rng.below(4) == 0 {
            return "Equivocate()".to_owned();
        }
        let values = self.conflicting_values(rng);
        let to = match rng.below(2) {
            0 => "All".to_owned(),
            _ => rng.below(self.nodes.into()).to_string(),
        };
        format!("Equivocate(values: {values}, to: {to})")
    }

    /// Returns a RON list with two strings: a payload from the workload, and the value that a Byzantine node sends
    /// instead.
    fn conflicting_values(&self, rng: &mut FaultRng) -> String {
        let text = rng.choose(&self.payloads);
        let others = self.payloads.iter().filter(|other| *other != text);
        let others: Vec<&str> = others.map(String::as_str).chain(["a lie"]).collect();
        let other = rng.choose(&others);
        format!("[\"{text}\", \"{other}\"]")
    }

    /// Makes all Byzantine nodes collude by sending the same false value to the same half of the other nodes.
    ///
    /// Together they can complete a quorum that none of them could complete alone.
    fn collusion(&self, faulty_nodes: &[u32], rng: &mut FaultRng) -> Option<String> {
        let mut deceived: Vec<u32> = (0..self.nodes).collect();
        deceived.retain(|node| !faulty_nodes.contains(node));
        if faulty_nodes.len() < 2 || self.payloads.is_empty() || deceived.is_empty() {
            return None;
        }
        for _ in 0..deceived.len() / 2 {
            let index = rng.index(&deceived);
            deceived.swap_remove(index);
        }
        let values = self.conflicting_values(rng);
        Some(format!(
            "Byzantine(node: {faulty_nodes:?}, behavior: [Equivocate(values: {values}, to: {deceived:?})])"
        ))
    }

    /// Assigns random priorities to nodes, as in probabilistic concurrency testing (Burckhardt et al. 2010).
    ///
    /// Messages from a node have a quarter of the latency of messages from the node with the next lower priority. The
    /// messages that `delay_message` delays play the role of the paper's priority change points. Returns `None` if the
    /// scenario sets `network.between`.
    fn random_priorities(&self, rng: &mut FaultRng) -> Option<RonValue> {
        if self.has_link_overrides {
            return None;
        }
        let mut nodes: Vec<u32> = (0..self.nodes).collect();
        let mut nanos = self
            .latency_bound
            .min(self.percent_of_horizon(10))
            .as_nanos();
        let links = (0..self.nodes.min(PRIORITIZED_NODES_MAX)).map(|_| {
            let (from, latency) = (
                nodes.swap_remove(rng.index(&nodes)),
                round_duration(nanos.max(1)),
            );
            nanos /= 4;
            RonValue::Leaf(format!(
                "(from: {from}, to: All, latency: Fixed(\"{latency}\"))"
            ))
        });
        Some(RonValue::List(links.collect()))
    }

    /// Delays one copy of a message, or all copies except one. In the second case, a single node receives the message
    /// before the others.
    pub(super) fn delay_message(&self, rng: &mut FaultRng, perturbation: &mut Perturbation) {
        let from = rng.below(self.nodes.into());
        let to = self.other_node(from, rng);
        // Some message kinds are only sent after a fault, so the baseline run does not contain them.
        let kind = match (&self.kinds[..], &self.messages[..]) {
            ([_, ..], _) if rng.below(4) == 0 => *rng.choose(&self.kinds),
            (_, [_, ..]) => rng.choose(&self.messages).as_str(),
            _ => "",
        };
        // Favor the first messages of a kind, which tend to matter more than later ones.
        let doublings = rng.below(5);
        let number = 1 + rng.below(1 << doublings);
        let duration = self.random_duration(rng);
        let delays_one_copy = self.nodes < 3 || rng.below(3) > 0;
        let late = (0..u64::from(self.nodes))
            .filter(|other| *other != from && (*other == to) == delays_one_copy)
            .map(|to| format!("{from}->{to} {kind} #{number} by {duration}"));
        perturbation.late.extend(late);
    }

    /// Generates a trigger: a time, or an action of the target node.
    ///
    /// Most bugs appear when a fault interrupts an operation, often right after a disk write.
    fn node_trigger(&self, rng: &mut FaultRng) -> String {
        match rng.below(7) {
            0 => format!("when: AfterSends({})", 1 + rng.below(6)),
            1 if self.writes_to_disk => format!("when: AfterWrites({})", 1 + rng.below(8)),
            2 => format!("when: AfterEffects({})", 1 + rng.below(20)),
            _ => self.global_trigger(rng),
        }
    }

    /// Selects a random node other than `node`.
    fn other_node(&self, node: u64, rng: &mut FaultRng) -> u64 {
        let nodes = u64::from(self.nodes);
        (node + 1 + rng.below(nodes - 1)) % nodes
    }

    /// Selects the target of a fault: a random node, or whichever node emits the triggering mark, such as a new leader.
    fn random_target(&self, trigger: &str, rng: &mut FaultRng) -> String {
        match trigger.contains("Mark") && rng.below(2) == 0 {
            true => "All".to_owned(),
            false => rng.below(self.nodes.into()).to_string(),
        }
    }

    /// Generates a trigger that is not tied to one node: a time, a received message or a mark.
    fn global_trigger(&self, rng: &mut FaultRng) -> String {
        match rng.below(4) {
            0 | 1 if !self.kinds.is_empty() => {
                let kind = rng.choose(&self.kinds);
                format!("when: AfterRecv(\"{kind}\", {})", 1 + rng.below(6))
            }
            2 if !self.marks.is_empty() => {
                let (mark, count) = (rng.choose(&self.marks), 1 + rng.below(4) / 2);
                format!("when: Mark(\"{mark}\", {count})")
            }
            _ => format!("at: \"{}\"", self.random_time(rng)),
        }
    }

    /// Samples a time within the horizon, with a bias toward time zero, when the system is still starting.
    fn random_time(&self, rng: &mut FaultRng) -> SimDuration {
        self.percent_of_horizon(rng.below(90) * u64::from(rng.below(6) > 0))
    }

    /// Samples the duration of a fault.
    ///
    /// Half of the samples are close to a timer duration, because most bugs appear when a fault lasts about as long as
    /// a timeout. The others are roughly log-uniform between the message latency and half the horizon.
    pub(super) fn random_duration(&self, rng: &mut FaultRng) -> SimDuration {
        if !self.timers.is_empty() && rng.below(2) == 0 {
            let half = rng.choose(&self.timers).as_nanos() / 2;
            let max = self.horizon.as_nanos();
            return round_duration((half * (1 + rng.below(8))).clamp(1, max));
        }
        let max = (self.horizon.as_nanos() / 2).max(1);
        let doublings = (max / self.latency_bound.as_nanos().clamp(1, max)).ilog2();
        let upper = max >> rng.below(u64::from(doublings) + 1);
        round_duration((upper / 2 + rng.below(upper / 2 + 1)).max(1))
    }

    /// Returns a percentage of the horizon, rounded down to two significant digits.
    fn percent_of_horizon(&self, percent: u64) -> SimDuration {
        round_duration(self.horizon.as_nanos() / 100 * percent)
    }
}

/// Rounds a duration down to two significant digits.
pub(super) fn round_duration(nanos: u64) -> SimDuration {
    let digits = nanos.checked_ilog10().unwrap_or(0);
    let unit = 10_u64.pow(digits.saturating_sub(1));
    SimDuration::from_nanos(nanos / unit * unit)
}
