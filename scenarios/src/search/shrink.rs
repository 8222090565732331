//! Makes a failing scenario small: whatever can go without the failure is taken away.
//!
//! Draws are keyed by what they are about. So whatever is left over meets the same fate as before, and most of what has nothing to do
//! with the failure can go at the first try. If a promise was broken by an event, it is written out in the end which messages have to
//! arrive for it: then no draw of the network plays a part any more.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::Path;

use sim_core::kernel::canonical::Fold;
use sim_core::kernel::property::Moment;
use sim_core::kernel::time::Span;
use sim_core::sim::Ended;
use sim_core::trace::What;

use super::Surroundings;
use super::failure::Failure;
use super::simpler::simpler;
use super::without_node::{nodes, without_node};
use super::written::SLOWER;
use crate::format::{Scenario, Trace as Level};
use crate::pool::in_order;
use crate::reader::resolved::Ron;
use crate::run::{Options, Run, run};

/// A run with more steps is written out before anything else is tried: messages and timers.
const MANY: usize = 100;

/// What takes so few steps is small enough without timers that are written out.
const FEW: usize = 12;

/// So many nodes are tried, one after the other.
pub(super) const NODES_MAX: usize = 9;

/// Runs it. Nobody asks why something broke: only whether it did.
pub(super) fn run_silently(scenario: &Scenario, record: bool) -> Run {
    let options = Options {
        record,
        without_reasons: true,
        ..Options::default()
    };
    run(scenario, options)
}

/// What is left of a scenario.
#[derive(Debug)]
pub struct Shrunk {
    /// So many runs it took.
    pub runs: u64,
    /// So many messages arrive in it until the promise is broken.
    pub deliveries: u64,
    /// Nothing more can go. Else it was stopped, and fails all the same.
    pub is_small: bool,
    /// What it breaks.
    pub failure: Failure,
    tree: Ron,
}

impl Shrunk {
    /// As a file that takes the place of the scenario.
    #[must_use]
    pub fn text(&self) -> String {
        let promise = &self.failure.promise;
        let about = match self.is_small {
            true => format!("// All that it takes to break this: {promise}\n"),
            false => format!(
                "// This breaks: {promise}. Perhaps it takes less: not everything was tried.\n"
            ),
        };
        about + &self.tree.file()
    }

    /// The same as a file in this folder, which is there: files that it names are found from there.
    #[must_use]
    pub fn text_in(&self, folder: &Path) -> String {
        let tree = self.tree.with_files(&|file| file.seen_from(folder));
        let failure = self.failure.clone();
        Shrunk {
            failure,
            tree,
            ..*self
        }
        .text()
    }
}

/// Shrinks each scenario, keeping its failure, and returns the smallest; `None` if there are no scenarios. At most `jobs` are shrunk at a
/// time, each with at most `runs_max` runs. `progress` is told before each run. If it stops the work, the result is as small as it was by
/// then.
#[must_use]
pub fn smallest(
    surroundings: Surroundings<'_>,
    scenarios: &[(Scenario, &Failure)],
    runs_max: u64,
    jobs: usize,
    progress: &Progress<'_>,
) -> Option<Shrunk> {
    let one = |turn: u64| {
        let (scenario, failure) = scenarios.get(usize::try_from(turn).ok()?)?;
        let small = shrink(surroundings, scenario, failure, runs_max, progress);
        Some(small)
    };
    let mut all = Vec::new();
    in_order(
        scenarios.len() as u64,
        jobs,
        || one,
        |shrunk| {
            all.extend(shrunk);
            ControlFlow::Continue(())
        },
    );
    all.into_iter()
        .min_by_key(|shrunk| (shrunk.deliveries, shrunk.text().len()))
}

/// Who is told before each run, and may stop the work.
pub type Progress<'p> = dyn Fn() -> ControlFlow<()> + Sync + 'p;

/// Makes a scenario small that fails in this way. At most so many runs are done; `progress` is told before each, and may stop the work.
#[must_use]
pub fn shrink(
    surroundings: Surroundings<'_>,
    scenario: &Scenario,
    failure: &Failure,
    runs_max: u64,
    progress: &Progress<'_>,
) -> Shrunk {
    let mut shrinker = Shrinker {
        surroundings,
        failure,
        seen: BTreeMap::new(),
        needs_bug: false,
        was_too_much: true,
        may_be_late: false,
        runs: 0,
        runs_max,
        is_stopped: false,
        progress,
    };
    let mut tree = scenario.tree.clone();
    tree.set("trace", Ron::Leaf("Off".to_owned()));
    tree.set("measure", Ron::Default(Box::new(Ron::List(vec![]))));
    let first = shrinker.run(scenario, false);
    if let (Some(run), Some(stop)) = (&first, tree.field("stop")) {
        // What goes wild without something is given up soon.
        let most = (2 * run.metrics.events + 1_000).min(scenario.stop.events);
        stop.set("events", Ron::Leaf(most.to_string()));
    }
    shrinker.was_too_much = first.is_none_or(|run| run.too_many_faulty.is_some());
    shrinker.needs_bug = shrinker.holds_without_bug(&tree);
    shrinker.may_be_late = shrinker.needs_bug || is_untimely(scenario);
    tree = shrinker.cut_off(&tree).unwrap_or(tree);
    tree = shrinker.timed(&tree).unwrap_or(tree);
    tree = shrinker.named(&tree).unwrap_or(tree);
    tree = shrinker.over_assumed_links(&tree).unwrap_or(tree);
    if !shrinker.thin_schedule(&mut tree, MANY, &[SLOWER]) {
        while let Some(shorter) = shrinker.with_another_seed(&tree) {
            tree = shorter;
        }
        shrinker.thin(&mut tree);
        shrinker.thin_messages(&mut tree);
    }
    // What could not be written out in the long run may be in the short one.
    shrinker.thin_schedule(&mut tree, FEW, &[SLOWER, 1]);
    if let Some(any) = shrinker.without_seed(&tree) {
        tree = any;
        shrinker.thin(&mut tree);
    }
    // What is small is broken sooner.
    tree = shrinker.cut_off(&tree).unwrap_or(tree);
    tree = shrinker.over_sooner(&tree).unwrap_or(tree);
    tree = shrinker.without_limit(&tree).unwrap_or(tree);
    // Now something may be in vain.
    shrinker.thin(&mut tree);
    tree.set(
        "trace",
        Ron::Default(Box::new(Ron::Leaf("Messages".to_owned()))),
    );
    shrinker.show_implicated_settings(&mut tree);
    tree = surroundings.without_params(tree);
    Shrunk {
        runs: shrinker.runs,
        deliveries: shrinker.deliveries(&tree).unwrap_or_default(),
        is_small: !shrinker.is_stopped && shrinker.runs < runs_max,
        failure: failure.clone(),
        tree: tree.without_defaults(),
    }
}

impl Surroundings<'_> {
    /// The parameters are filled in, but for those that an expectation names. What is left is asked, whatever its condition was.
    fn without_params(&self, mut tree: Ron) -> Ron {
        let without = |tree: &Ron, name: &str| {
            let mut tree = tree.clone();
            if let Ron::Struct(_, fields) = &mut tree {
                fields.retain(|(key, _)| *key != name);
            }
            tree
        };
        tree = without(&tree, "about");
        if let Some(Ron::List(expect)) = tree.field("expect") {
            for sentence in expect {
                if let Ron::Leaf(text) = sentence
                    && let Some((asked, _)) = text.split_once(" where ")
                {
                    *text = format!("{asked}\"");
                }
            }
        }
        let short = without(&tree, "params");
        match self.read(&short) {
            Some(_) => short,
            None => tree,
        }
    }
}

pub(super) struct Shrinker<'s> {
    pub(super) surroundings: Surroundings<'s>,
    pub(super) failure: &'s Failure,
    /// Digests of what was tried, for the texts may be large; and whether it failed.
    seen: BTreeMap<u64, bool>,
    /// The protocol has a bug on purpose, and holds without it. So must what is left, or it would show something else.
    needs_bug: bool,
    /// A bug on purpose has to show whatever the time takes. Else timers may only be late if something was late before: many a promise
    /// depends on that.
    pub(super) may_be_late: bool,
    /// More failed than the protocol bears. Else that must stay so, for then it promises nothing.
    was_too_much: bool,
    runs: u64,
    runs_max: u64,
    is_stopped: bool,
    progress: &'s Progress<'s>,
}

impl Shrinker<'_> {
    /// Takes away what can go, until nothing can.
    pub(super) fn thin(&mut self, tree: &mut Ron) {
        loop {
            while let Some(fewer) = self.without_one_node(tree) {
                *tree = fewer;
            }
            let (mut place, mut changed) = (0, false);
            let mut changes = simpler(tree, self.failure);
            while let Some(change) = changes.get(place) {
                if self.is_over() {
                    return;
                }
                match self.fails(&change.of(tree)) {
                    Some(smaller) => {
                        (*tree, changed) = (smaller, true);
                        // What could not go before is tried again in the next turn.
                        changes = simpler(tree, self.failure);
                    }
                    None => place += 1,
                }
            }
            if !changed {
                return;
            }
        }
    }

    /// Writes out the settings that the run's warnings name, even if they have their default values.
    fn show_implicated_settings(&self, tree: &mut Ron) {
        let Some(scenario) = self.surroundings.read(tree) else {
            return;
        };
        let marks = run_silently(&scenario, false).marks;
        let warnings = marks
            .keys()
            .filter_map(|name| scenario.protocol.warning(name));
        for name in warnings.flat_map(|mark| mark.what.split('`').skip(1).step_by(2)) {
            if let Some(setting) = tree.field("protocol").and_then(|it| it.field(name)) {
                setting.written();
            }
        }
    }

    /// Without one of the nodes, if it fails without that as well.
    fn without_one_node(&mut self, tree: &mut Ron) -> Option<Ron> {
        // Many are not tried one by one: if the last ones cannot go, few others can.
        let mut all = (0..nodes(tree)?).rev().take(NODES_MAX);
        all.find_map(|node| {
            let fewer = without_node(tree, node, self.failure)?;
            self.fails(&fewer)
        })
    }

    /// So many messages arrive in a run of this until the promise is broken; none if it makes no sense.
    pub(super) fn deliveries(&mut self, tree: &Ron) -> Option<u64> {
        let mut scenario = self.surroundings.read(tree)?;
        self.runs += u64::from(!self.is_over());
        let mut run = run_silently(&scenario, false);
        if let Some(broken) = self.broken_at(&run) {
            self.runs += u64::from(!self.is_over());
            scenario.stop.events = broken.event;
            run = run_silently(&scenario, false);
        }
        Some(run.metrics.counters.received)
    }

    /// Does some work with so many runs at most.
    pub(super) fn within<T>(&mut self, runs: u64, work: impl FnOnce(&mut Self) -> T) -> T {
        let all = self.runs_max;
        self.runs_max = all.min(self.runs + runs);
        let done = work(self);
        self.runs_max = all;
        done
    }

    /// Has everything been tried that may be?
    pub(super) const fn is_over(&self) -> bool {
        self.is_stopped || self.runs >= self.runs_max
    }

    /// If this fails in the same way, gives it as it was read.
    pub(super) fn fails(&mut self, tree: &Ron) -> Option<Ron> {
        let mut fold = Fold::default();
        fold.bytes(tree.without_defaults().line().as_bytes());
        let digest = fold.digest();
        if self.seen.insert(digest, false).is_some() {
            return None;
        }
        let failed = self.fails_now(tree);
        self.seen.insert(digest, failed.is_some());
        failed
    }

    /// Nothing came of what was tried last: all that failed may be tried again from where the work goes on.
    pub(super) fn goes_back(&mut self) {
        self.seen.retain(|_, failed| !*failed);
    }

    fn fails_now(&mut self, tree: &Ron) -> Option<Ron> {
        let scenario = self.surroundings.read(tree)?;
        let run = self.run(&scenario, false)?;
        if run.too_many_faulty.is_some() && !self.was_too_much {
            return None;
        }
        let is_it = Failure::all(&run).contains(self.failure);
        let is_it = is_it && (!self.needs_bug || self.holds_without_bug(tree));
        is_it.then_some(scenario.tree)
    }

    /// What this breaks; none if nobody wants to know any more.
    fn broken(&mut self, scenario: &Scenario) -> Option<Vec<Failure>> {
        self.run(scenario, false).map(|run| Failure::all(&run))
    }

    /// Is there a bug in the protocol, and is the promise kept without it?
    fn holds_without_bug(&mut self, tree: &Ron) -> bool {
        let mut tree = tree.clone();
        let had_bug = tree.field("protocol").is_some_and(without_bug);
        let correct = had_bug.then(|| self.surroundings.read(&tree)).flatten();
        let broken = correct.and_then(|scenario| self.broken(&scenario));
        let is_it = |other: &Failure| other.promise == self.failure.promise;
        broken.is_some_and(|broken| !broken.iter().any(is_it))
    }

    pub(super) fn run(&mut self, scenario: &Scenario, record: bool) -> Option<Run> {
        self.is_stopped = self.is_stopped || (self.progress)().is_break();
        if self.is_stopped {
            return None;
        }
        self.runs += 1;
        Some(run_silently(scenario, record))
    }

    /// When the promise was broken; none if no event broke it.
    pub(super) fn broken_at(&self, run: &Run) -> Option<Moment> {
        if let Some(panicked) = &run.panicked {
            return Some(panicked.at);
        }
        let findings = run.findings.iter();
        let mut of_it = findings.filter(|finding| finding.subject == self.failure.promise);
        of_it.find_map(|finding| finding.broken_by())
    }

    /// The same run as far as it takes to break the promise; none if no event breaks it.
    pub(super) fn cut_off(&mut self, tree: &Ron) -> Option<Ron> {
        let scenario = self.surroundings.read(tree)?;
        let run = self.run(&scenario, false)?;
        let broken = self.broken_at(&run)?;
        self.ended(tree, broken.at.as_nanos() + 1)
    }

    /// The same with half of the time, and half of that, as long as something did not happen in time. What trouble needs to be over stays.
    fn over_sooner(&mut self, tree: &Ron) -> Option<Ron> {
        let scenario = self.surroundings.read(tree)?;
        if !self.failure.is_owed || !scenario.faults.is_empty() {
            return None;
        }
        let run = self.run(&scenario, false)?;
        let half = scenario.stop.at.as_nanos() / 2;
        let less = match run.ended {
            Ended::Time if half > 0 => self.ended(tree, half)?,
            _ => return None,
        };
        Some(self.over_sooner(&less).unwrap_or(less))
    }

    /// The same with an end after so many nanoseconds, or a little later.
    fn ended(&mut self, tree: &Ron, nanos: u64) -> Option<Ron> {
        let unit = 10_u64.pow(nanos.ilog10().saturating_sub(1));
        let end = Span::from_nanos(nanos.next_multiple_of(unit));
        let mut tree = tree.clone();
        tree.field("stop")?.set("at", Ron::text(&end.to_string()));
        self.fails(&tree)
    }

    /// The same without a seed. If the protocol draws how long its timers run, that takes timers that are written out.
    fn without_seed(&mut self, tree: &Ron) -> Option<Ron> {
        let unseeded = |mut tree: Ron| {
            tree.set("seed", Ron::Default(Box::new(Ron::Leaf("0".to_owned()))));
            tree
        };
        if self.surroundings.read(tree)?.seed == 0 {
            return None;
        }
        self.fails(&unseeded(tree.clone())).or_else(|| {
            self.goes_back();
            let written = self.all_written(tree, 0, &[SLOWER])?;
            self.fails(&unseeded(written))
        })
    }

    /// The same without a limit on events.
    fn without_limit(&mut self, tree: &Ron) -> Option<Ron> {
        let mut tree = tree.clone();
        let usual = Ron::Default(Box::new(Ron::Leaf(String::new())));
        tree.field("stop")?.set("events", usual);
        self.fails(&tree)
    }

    /// The same with faults that strike at a time that was drawn, each at the time that it was.
    fn timed(&mut self, tree: &Ron) -> Option<Ron> {
        let timed = self.at_their_times(tree, "between")?;
        self.fails(&timed)
    }

    /// The same with the time at which each fault first struck in the place of this trigger; none if no such fault struck.
    pub(super) fn at_their_times(&mut self, tree: &Ron, trigger: &str) -> Option<Ron> {
        let mut scenario = self.surroundings.read(tree)?;
        scenario.trace = Level::Messages;
        let trace = self.run(&scenario, true)?.trace?;
        let mut tree = tree.clone();
        let Ron::List(faults) = tree.field("faults").map(Ron::written)? else {
            return None;
        };
        let mut changed = false;
        for (number, fault) in (0..).zip(faults) {
            let strikes = |what| matches!(what, What::Crash(it) | What::Fault(it) | What::Away(it) if it == number);
            let joins = |what| what == What::Join(number);
            // Whoever joins was away before, by the same fault.
            let first = |is_it: &dyn Fn(What) -> bool| {
                trace.records.iter().find(|record| is_it(record.what))
            };
            let struck = first(&joins).or_else(|| first(&strikes));
            if let (Some(record), Ron::Struct(_, fields)) = (struck, fault.written()) {
                let at = Span::from_nanos(record.at.as_nanos()).to_string();
                for (name, value) in fields.iter_mut().filter(|(name, _)| *name == trigger) {
                    (*name, *value, changed) = ("at", Ron::text(&at), true);
                }
            }
        }
        changed.then_some(tree)
    }

    /// The same with faults that name whom they befell, if they may befall all. Then nobody else is to blame for what is left.
    fn named(&mut self, tree: &Ron) -> Option<Ron> {
        let mut scenario = self.surroundings.read(tree)?;
        scenario.trace = Level::Messages;
        let trace = self.run(&scenario, true)?.trace?;
        let mut befell: BTreeMap<u32, BTreeSet<u32>> = BTreeMap::new();
        for record in &trace.records {
            if let What::Crash(fault) | What::Fault(fault) = record.what {
                befell.entry(fault).or_default().insert(record.node.0);
            }
        }
        let mut tree = tree.clone();
        let Ron::List(faults) = tree.field("faults").map(Ron::written)? else {
            return None;
        };
        let mut changed = false;
        for (number, fault) in (0..).zip(faults) {
            // Who is cut off is cut off from others.
            let is_cut = matches!(fault, Ron::Struct(name, _) if name == "Isolate");
            let (Some(nodes), Some(node)) = (befell.get(&number), fault.field("node")) else {
                continue;
            };
            if !is_cut && matches!(node, Ron::Leaf(text) if text == "All") {
                let nodes = nodes.iter().map(|node| Ron::Leaf(node.to_string()));
                (*node, changed) = (Ron::List(nodes.collect()), true);
            }
        }
        changed.then(|| self.fails(&tree)).flatten()
    }
}

/// Was a process late, or its clock wrong?
fn is_untimely(scenario: &Scenario) -> bool {
    let late = ["Pause", "Slow", "BrownOut", "Drift"];
    let mut texts = scenario.faults.iter().map(|fault| fault.text.as_str());
    texts.any(|text| late.iter().any(|name| text.starts_with(name)))
}

/// Takes the bug out of a protocol that makes one on purpose, or out of what is inside it. Says whether there was one.
fn without_bug(protocol: &mut Ron) -> bool {
    let Ron::Struct(_, fields) = protocol else {
        return false;
    };
    let all = fields.len();
    fields.retain(|(name, value)| *name != "bug" || value.is_default());
    let mut had_bug = fields.len() < all;
    for (_, value) in fields {
        had_bug |= without_bug(value);
    }
    had_bug
}
