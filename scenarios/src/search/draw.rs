//! How trouble is drawn: a little of some families, or a storm.

use sim_core::kernel::time::Span;

use super::chaos::Chaos;
use super::dice::Dice;
use super::perturbation::Perturbation;
use crate::format::FaultFamily;
use crate::reader::resolved::Ron;

/// So many processes get priorities of their own.
const PRIORITIES: u32 = 5;

impl Chaos {
    /// The trouble of a run.
    pub(super) fn draw(&self, run: u64) -> Perturbation {
        let mut dice = Dice::of(run, 2);
        if self.longer > self.horizon && dice.below(2) == 0 {
            let mut longer = self.clone();
            longer.horizon = self.longer;
            return longer.draw_until_calm(run, &mut dice);
        }
        self.draw_until_calm(run, &mut dice)
    }

    fn draw_until_calm(&self, run: u64, dice: &mut Dice) -> Perturbation {
        if dice.below(2) == 0
            && let Some(trouble) = self.storm(dice)
        {
            return trouble;
        }
        let mut dice = Dice::of(run, 0);
        let mut families = self.families.clone();
        families.retain(|_| dice.below(2) == 0);
        if families.is_empty() && !self.families.is_empty() {
            families.push(*dice.one_of(&self.families));
        }
        let mut trouble = Perturbation::default();
        let victims = self.victims(&mut dice);
        for family in families {
            self.draw_of(family, &victims, &mut dice, &mut trouble);
        }
        trouble
    }

    /// Every message takes up to so long, until the network is calm.
    pub(super) fn delay_all(&self, dice: &mut Dice, trouble: &mut Perturbation) {
        let most = match self.timers.is_empty() || dice.below(4) == 0 {
            true => self.long(dice),
            false => {
                let quarter = dice.one_of(&self.timers).as_nanos() / 4;
                rounded((quarter * (1 + dice.below(6))).max(1))
            }
        };
        let law = format!("Uniform(\"0s\", \"{most}\")");
        trouble.network.push(("latency", Ron::Leaf(law)));
        trouble.timing = Some(self.calm_in_the_end());
    }

    fn calm_in_the_end(&self) -> Ron {
        let (gst, bound) = (self.horizon, self.bound);
        Ron::Leaf(format!(
            "PartiallySynchronous(gst: \"{gst}\", bound: \"{bound}\")"
        ))
    }

    /// Whoever may be faulty in this run.
    fn victims(&self, dice: &mut Dice) -> Vec<u32> {
        let count = match self.bears {
            0 => 0,
            bears => 1 + dice.below(bears.into()),
        };
        let mut all: Vec<u32> = (self.among.0..=self.among.1.min(self.nodes - 1)).collect();
        let drawn = (0..count).map(|_| {
            let place = dice.place(&all);
            all.swap_remove(place)
        });
        drawn.collect()
    }

    fn draw_of(
        &self,
        family: FaultFamily,
        victims: &[u32],
        dice: &mut Dice,
        trouble: &mut Perturbation,
    ) {
        let faults = &mut trouble.faults;
        let anybody = |dice: &mut Dice| dice.below(self.nodes.into());
        let times = 1 + dice.below(3);
        match family {
            FaultFamily::Crashes => {
                for node in victims {
                    faults.push(format!("Crash(node: {node}, {})", self.moment(dice)));
                }
            }
            FaultFamily::Restarts => {
                for _ in 0..times {
                    let (moment, long) = (self.moment(dice), self.long(dice));
                    let node = self.who(&moment, dice);
                    let may_fail = victims.iter().any(|victim| victim.to_string() == node);
                    let disk = match self.is_beyond && may_fail && dice.below(2) == 0 {
                        true => ", disk: Lost",
                        false => "",
                    };
                    let fault = format!("Crash(node: {node}, {moment}, for: \"{long}\"{disk})");
                    faults.push(fault);
                }
            }
            FaultFamily::Partitions => {
                for _ in 0..times {
                    let (node, other) = (anybody(dice), anybody(dice));
                    let (moment, long) = (self.moment_of_any(dice), self.long(dice));
                    if self.is_beyond && !victims.is_empty() && dice.below(2) == 0 {
                        let victim = dice.one_of(victims);
                        faults.push(format!("Isolate(node: {victim}, {moment})"));
                        continue;
                    }
                    let when = format!("{moment}, for: \"{long}\"");
                    let last = self.nodes - 1;
                    faults.push(match dice.below(3) {
                        0 if node != other => format!("OneWay(from: {node}, to: {other}, {when})"),
                        1 if self.nodes > 2 => {
                            let cut = dice.below(last.into());
                            let next = cut + 1;
                            format!("Partition(groups: [0..={cut}, {next}..={last}], {when})")
                        }
                        _ => {
                            let node = self.who(&moment, dice);
                            format!("Isolate(node: {node}, {when})")
                        }
                    });
                }
            }
            FaultFamily::Pauses => {
                for _ in 0..times {
                    let (moment, long) = (self.moment(dice), self.long(dice));
                    let node = self.who(&moment, dice);
                    faults.push(format!("Pause(node: {node}, {moment}, for: \"{long}\")"));
                }
            }
            FaultFamily::Delays => {
                // All messages, or those of a few links: then they come late among others that do not.
                if dice.below(2) == 0 {
                    return self.delay_all(dice, trouble);
                }
                let links = (0..times).map(|_| {
                    let from = anybody(dice);
                    let to = self.another(from, dice);
                    let long = self.long(dice);
                    format!("(from: {from}, to: {to}, latency: Uniform(\"0s\", \"{long}\"))")
                });
                let links = links.collect::<Vec<_>>().join(", ");
                let between = Ron::Leaf(format!("[{links}]"));
                trouble.network.push(("between", between));
                trouble.timing = Some(self.calm_in_the_end());
            }
            FaultFamily::Latecomers => {
                if dice.below(2) == 0 && trouble.network.is_empty() {
                    trouble
                        .network
                        .extend(self.priorities(dice).map(|links| ("between", links)));
                }
                for _ in 0..=times {
                    self.latecomer(dice, trouble);
                }
            }
            FaultFamily::Losses => {
                let which = match self.may_double {
                    true => dice.below(3),
                    false => 1,
                };
                let (loses, doubles) = (which != 0, which != 1);
                if doubles {
                    let chance = format!("0.{}", 1 + dice.below(5));
                    trouble.network.push(("duplicate", Ron::Leaf(chance)));
                }
                if !loses {
                    return;
                }
                let (down, up) = (
                    self.share(1 + dice.below(5)),
                    self.share(1 + dice.below(10)),
                );
                let (node, end) = (dice.one_of(&["All", "0", "1"]), self.horizon);
                let flap = format!("flap: (down: \"{down}\", up: \"{up}\")");
                faults.push(format!(
                    "Isolate(node: {node}, at: \"0s\", heal: \"{end}\", {flap})"
                ));
            }
            FaultFamily::Clocks => {
                for _ in 0..times {
                    let (node, by) = (anybody(dice), self.long(dice));
                    let sign = dice.one_of(&["", "-"]);
                    faults.push(match dice.below(3) {
                        0 => format!("Skew(node: {node}, by: \"{sign}{by}\")"),
                        1 => format!(
                            "Drift(node: {node}, ppm: {sign}{})",
                            10_000 * (1 + dice.below(10))
                        ),
                        _ => {
                            let at = self.time(dice);
                            format!("Step(node: {node}, by: \"{sign}{by}\", at: \"{at}\")")
                        }
                    });
                }
            }
            FaultFamily::Disks => faults.extend(self.bad_disk(victims, dice)),
            FaultFamily::Traitors => {
                if dice.below(3) == 0
                    && let Some(lie) = self.common_lie(victims, dice)
                {
                    return faults.push(lie);
                }
                for node in victims {
                    let to = anybody(dice);
                    let behaviour = match dice.below(if self.is_beyond { 6 } else { 5 }) {
                        0 => format!("Silent(to: [{to}])"),
                        1 => self.lie(dice),
                        2 => "Mutate()".to_owned(),
                        3 => "Replay()".to_owned(),
                        5 => format!("Forge(sender: {to})"),
                        _ => format!("Delay(by: \"{}\")", self.long(dice)),
                    };
                    faults.push(format!("Byzantine(node: {node}, behaviour: [{behaviour}])"));
                }
            }
        }
    }

    /// Disks are slow for a while, or that of a victim fails. Beyond what the protocol bears it may also lose writes in a crash.
    fn bad_disk(&self, victims: &[u32], dice: &mut Dice) -> Vec<String> {
        let which = dice.below(if self.is_beyond { 5 } else { 3 });
        let victim = victims.get(dice.place(victims));
        // A write that fails stops its process for good.
        let may_stop = self.families.contains(&FaultFamily::Crashes);
        match (which, victim) {
            (2, Some(node)) if may_stop => vec![format!(
                "FailingDisk(node: {node}, p: 0.{})",
                1 + dice.below(5)
            )],
            (3 | 4, Some(node)) => {
                let flaw = match which {
                    3 => format!("TornWrite(node: {node})"),
                    _ => format!("LostWrites(node: {node}, count: {})", 1 + dice.below(3)),
                };
                let (moment, long) = (self.moment(dice), self.long(dice));
                vec![
                    flaw,
                    format!("Crash(node: {node}, {moment}, for: \"{long}\")"),
                ]
            }
            _ => {
                let node = match which {
                    0 => "All".to_owned(),
                    _ => dice.below(self.nodes.into()).to_string(),
                };
                // The last slow write ends after the fault does: it must not use up the time that a promise has.
                let (most, end) = (self.long(dice).min(self.share(10)), self.horizon);
                let latency = format!("Uniform(\"0s\", \"{most}\")");
                vec![format!(
                    "SlowDisk(node: {node}, latency: {latency}, until: \"{end}\")"
                )]
            }
        }
    }

    /// Some are told something else than the rest: most often something that makes sense.
    fn lie(&self, dice: &mut Dice) -> String {
        if self.texts.is_empty() || dice.below(4) == 0 {
            return "Equivocate()".to_owned();
        }
        let values = self.text_and_lie(dice);
        let to = match dice.below(2) {
            0 => "All".to_owned(),
            _ => dice.below(self.nodes.into()).to_string(),
        };
        format!("Equivocate(values: {values}, to: {to})")
    }

    /// A text that is asked for, and what a traitor makes of it.
    fn text_and_lie(&self, dice: &mut Dice) -> String {
        let text = dice.one_of(&self.texts);
        let others = self.texts.iter().filter(|other| *other != text);
        let others: Vec<&str> = others.map(String::as_str).chain(["a lie"]).collect();
        let other = dice.one_of(&others);
        format!("[\"{text}\", \"{other}\"]")
    }

    /// All traitors tell one lie to the same half of the others: together they can fill a quorum that none of them fills alone.
    fn common_lie(&self, victims: &[u32], dice: &mut Dice) -> Option<String> {
        let mut deceived: Vec<u32> = (0..self.nodes).collect();
        deceived.retain(|node| !victims.contains(node));
        if victims.len() < 2 || self.texts.is_empty() || deceived.is_empty() {
            return None;
        }
        for _ in 0..deceived.len() / 2 {
            let place = dice.place(&deceived);
            deceived.swap_remove(place);
        }
        let values = self.text_and_lie(dice);
        Some(format!(
            "Byzantine(node: {victims:?}, behaviour: [Equivocate(values: {values}, to: {deceived:?})])"
        ))
    }

    /// Random priorities for the processes, as in probabilistic concurrency testing (Burckhardt et al. 2010): the messages of each take a
    /// quarter of the time of those of the next lower one. Latecomers are the points at which a priority changes. None if the scenario says
    /// itself how its links differ.
    fn priorities(&self, dice: &mut Dice) -> Option<Ron> {
        if self.links_differ {
            return None;
        }
        let mut nodes: Vec<u32> = (0..self.nodes).collect();
        let mut nanos = self.bound.min(self.share(10)).as_nanos();
        let links = (0..self.nodes.min(PRIORITIES)).map(|_| {
            let (from, latency) = (nodes.swap_remove(dice.place(&nodes)), rounded(nanos.max(1)));
            nanos /= 4;
            Ron::Leaf(format!(
                "(from: {from}, to: All, latency: Fixed(\"{latency}\"))"
            ))
        });
        Some(Ron::List(links.collect()))
    }

    /// A message is late, or all copies of it but one: then somebody knows what nobody else does.
    pub(super) fn latecomer(&self, dice: &mut Dice, trouble: &mut Perturbation) {
        let from = dice.below(self.nodes.into());
        let to = self.another(from, dice);
        // Some are only sent in trouble.
        let kind = match (&self.kinds[..], &self.messages[..]) {
            ([_, ..], _) if dice.below(4) == 0 => *dice.one_of(&self.kinds),
            (_, [_, ..]) => dice.one_of(&self.messages).as_str(),
            _ => "",
        };
        // The first of a kind are more than one among many.
        let doublings = dice.below(5);
        let number = 1 + dice.below(1 << doublings);
        let long = self.long(dice);
        let is_alone = self.nodes < 3 || dice.below(3) > 0;
        let late = (0..u64::from(self.nodes))
            .filter(|other| *other != from && (*other == to) == is_alone)
            .map(|to| format!("{from}->{to} {kind} #{number} by {long}"));
        trouble.late.extend(late);
    }

    /// At a time, or at something that a process does: most mistakes show in the middle of things, and many just after a write.
    fn moment(&self, dice: &mut Dice) -> String {
        match dice.below(7) {
            0 => format!("when: AfterSends({})", 1 + dice.below(6)),
            1 if self.writes => format!("when: AfterWrites({})", 1 + dice.below(8)),
            2 => format!("when: AfterEffects({})", 1 + dice.below(20)),
            _ => self.moment_of_any(dice),
        }
    }

    /// Somebody else.
    fn another(&self, node: u64, dice: &mut Dice) -> u64 {
        let nodes = u64::from(self.nodes);
        (node + 1 + dice.below(nodes - 1)) % nodes
    }

    /// Somebody, or whoever leaves a mark: whoever is elected, say.
    fn who(&self, moment: &str, dice: &mut Dice) -> String {
        match moment.contains("Mark") && dice.below(2) == 0 {
            true => "All".to_owned(),
            false => dice.below(self.nodes.into()).to_string(),
        }
    }

    /// At a time, or at something that any process does.
    fn moment_of_any(&self, dice: &mut Dice) -> String {
        match dice.below(4) {
            0 | 1 if !self.kinds.is_empty() => {
                let kind = dice.one_of(&self.kinds);
                format!("when: AfterRecv(\"{kind}\", {})", 1 + dice.below(6))
            }
            2 if !self.marks.is_empty() => {
                let (mark, count) = (dice.one_of(&self.marks), 1 + dice.below(4) / 2);
                format!("when: Mark(\"{mark}\", {count})")
            }
            _ => format!("at: \"{}\"", self.time(dice)),
        }
    }

    /// Now and then the very beginning, when nothing is settled yet.
    fn time(&self, dice: &mut Dice) -> Span {
        self.share(dice.below(90) * u64::from(dice.below(6) > 0))
    }

    /// About as long as one of the timers, for most mistakes show where trouble lasts as long as somebody waits. Or from as long as a
    /// message takes to half of the horizon, each doubling as likely as the others.
    pub(super) fn long(&self, dice: &mut Dice) -> Span {
        if !self.timers.is_empty() && dice.below(2) == 0 {
            let half = dice.one_of(&self.timers).as_nanos() / 2;
            let most = self.horizon.as_nanos();
            return rounded((half * (1 + dice.below(8))).clamp(1, most));
        }
        let most = (self.horizon.as_nanos() / 2).max(1);
        let doublings = (most / self.bound.as_nanos().clamp(1, most)).ilog2();
        let least = most >> dice.below(u64::from(doublings) + 1);
        rounded((least / 2 + dice.below(least / 2 + 1)).max(1))
    }

    /// So many hundredths of the horizon, with two digits or so.
    fn share(&self, hundredths: u64) -> Span {
        rounded(self.horizon.as_nanos() / 100 * hundredths)
    }
}

/// With two digits or so.
pub(super) fn rounded(nanos: u64) -> Span {
    let digits = nanos.checked_ilog10().unwrap_or(0);
    let unit = 10_u64.pow(digits.saturating_sub(1));
    Span::from_nanos(nanos / unit * unit)
}
