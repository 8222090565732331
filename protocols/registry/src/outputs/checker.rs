//! Decides the result of an `outputs` assertion.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use kernel::id::NodeId;
use kernel::port_spec::PortSpec;
use kernel::property::{
    CheckResult, CrashKind, Description, Eventually, Ignored, Judge, Ledger, Liveness, Moment,
    ObligationStatus, Observation, Property, RunEnd, Source, Unmet, Violation, eventually,
};
use kernel::summary::{node_list, pluralize};
use kernel::text::Text;
use kernel::time::format_instant;

use super::converter::Converter;
use super::matcher::{Matcher, Output};
use super::node_outputs::NodeOutputs;
use super::{OutputExpectation, Subject};

/// The owner of the only obligation of `some node`, which no failure waives.
const ANY_NODE: NodeId = NodeId(0);

/// The checker of an `outputs` assertion.
#[derive(Clone, Hash)]
pub(crate) struct OutputChecker {
    checker: Eventually<Outputs, ()>,
    /// The Byzantine nodes whose outputs do not count.
    byzantine: BTreeSet<NodeId>,
}

/// The rule of the assertion. A required output is an obligation from the start of the run.
#[derive(Clone, Hash)]
struct Outputs {
    expected: Ignored<Arc<OutputExpectation>>,
    nodes: u32,
    converter: Ignored<Converter>,
    matcher: Matcher,
    outputs: BTreeMap<NodeId, NodeOutputs>,
    /// The match with which each node reached the expected number, until it exceeds that number.
    satisfied: BTreeMap<NodeId, Ignored<(Moment, Rc<str>)>>,
    /// The distinct matches of each node, which it may replay. Kept only if their number matters.
    matches: BTreeSet<(NodeId, Rc<str>)>,
}

impl OutputChecker {
    pub(crate) fn new<P: PortSpec>(
        expected: Arc<OutputExpectation>,
        nodes: u32,
        converter: Converter,
    ) -> OutputChecker {
        let rule = Outputs {
            converter: Ignored(converter),
            matcher: Matcher::new(&expected.pattern),
            expected: Ignored(expected),
            nodes,
            outputs: BTreeMap::new(),
            satisfied: BTreeMap::new(),
            matches: BTreeSet::new(),
        };
        OutputChecker { checker: eventually::<P, _>(rule), byzantine: BTreeSet::new() }
    }

    /// Returns whether an observation concerns the assertion. Only `every node` excuses a faulty
    /// node.
    fn is_relevant<P: PortSpec>(&self, moment: Moment, observation: &Observation<'_, P>) -> bool {
        let OutputExpectation { subject, limit, .. } = &**self.checker.rule().expected;
        match *observation {
            Observation::Indicated(node, indication) => {
                let is_subject = match subject {
                    Subject::Listed(nodes) => nodes.binary_search(&node).is_ok(),
                    Subject::Every | Subject::Some => !self.byzantine.contains(&node),
                };
                is_subject
                    && !P::is_metric_sample(indication)
                    && limit.is_none_or(|it| it.includes(moment.at))
            }
            // The time limit counts from the start of the run, so no fault extends it.
            Observation::Disrupted(..) | Observation::Crashed(_, CrashKind::Temporary) => false,
            Observation::Absent(_)
            | Observation::Crashed(..)
            | Observation::Byzantine(_)
            | Observation::Omitted(_) => *subject == Subject::Every,
            _ => true,
        }
    }
}

impl<P: PortSpec> Property<P> for OutputChecker {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        if let Observation::Byzantine(node) = *observation {
            self.byzantine.insert(node);
        }
        if !self.is_relevant(moment, observation) {
            return Ok(());
        }
        self.checker.observe(moment, observation)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let rule = self.checker.rule();
        let OutputExpectation { pattern, times, .. } = &**rule.expected;
        let is_forbidden = *times == Some(0);
        if !rule.matcher.is_comparable::<P>(pattern)
            && (is_forbidden || rule.matcher.has_output_of_kind(pattern))
        {
            return rule.result_of_incomparable();
        } else if is_forbidden {
            return rule.result_of_forbidden(end);
        }
        let is_counted = times.is_some();
        let is_about_any_node = rule.expected.subject == Subject::Some;
        let has_stopped = Property::<P>::judge(self).is_some_and(|it| it.is_closed());
        match Property::<P>::finish(&mut self.checker, end) {
            CheckResult::Held(summary) if is_counted && has_stopped && end.idle_since.is_none() => {
                CheckResult::Pending(format!(
                    "{summary}; that is after `stop.at`, so further matches may be missing"
                ))
            }
            // The owner of the obligation of `some node` is only a placeholder.
            CheckResult::Violated(violation) if is_about_any_node => {
                CheckResult::Violated(Violation { nodes: Vec::new(), ..violation })
            }
            result => result,
        }
    }

    fn judge(&mut self) -> Option<&mut Judge> {
        Property::<P>::judge(&mut self.checker)
    }
}

impl<P: PortSpec> Liveness<P> for Outputs {
    type Key = ();
    type Data = ();

    const ROLES: [&'static str; 2] = ["a node", "a node"];

    fn noun(&self) -> &'static str {
        ""
    }

    fn start(&mut self, ledger: &mut Ledger<()>) {
        match &self.expected.subject {
            _ if self.expected.times == Some(0) => (),
            Subject::Listed(nodes) => ledger.open_for_all((), nodes.clone(), Source::None, ()),
            Subject::Every => {
                ledger.open_for_all((), (0..self.nodes).map(NodeId), Source::None, ())
            }
            Subject::Some => ledger.open((), ANY_NODE, Source::None, ()),
        }
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<()>,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        let Observation::Indicated(node, indication) = *observation else {
            return Ok(());
        };
        let converted = self.converter.convert::<P>(indication);
        let output = self.matcher.compare::<P>(&self.expected.pattern, &converted);
        self.record(ledger, node, output)
    }

    fn describe(&self, unmet: Unmet<'_, ()>) -> Description {
        let OutputExpectation { subject, within, .. } = &**self.expected;
        let first = match subject {
            Subject::Some => self.satisfied.keys().chain(self.outputs.keys()).next(),
            _ => unmet.owners.iter().find(|it| self.outputs.contains_key(it)),
        };
        let first = first.unwrap_or(&unmet.owners[0]);
        let name = first.named();
        let mut message = match (self.satisfied.get(first), self.outputs.get(first)) {
            (Some(Ignored((moment, _))), _) => {
                format!("{name} output it only at {}", format_instant(moment.at))
            }
            (None, None) if *subject == Subject::Some => "no node had an output".to_owned(),
            (None, None) => format!("{name} had no output"),
            (None, Some(outputs)) => format!("{name} had {outputs}"),
        };
        if unmet.owners.len() > 1 {
            message += &format!(" (not satisfied at {})", node_list(unmet.owners));
        }
        if unmet.status == ObligationStatus::Pending {
            message += match within {
                Some(_) => "; the run ended before the deadline",
                None => {
                    "; the run ended before the system was idle, so add a deadline such as \
                     `within 1s`"
                }
            };
        }
        self.description(message)
    }

    fn summarize(&self, _: &Ledger<()>, completed: u64) -> CheckResult {
        let mut satisfied =
            Vec::from_iter(self.satisfied.iter().map(|(node, it)| (it.0.0.at, *node, &it.0.1)));
        satisfied.sort();
        if self.expected.subject == Subject::Some {
            satisfied.truncate(1);
        }
        let mut nodes = Vec::from_iter(satisfied.iter().map(|(_, node, _)| *node));
        nodes.sort();
        match satisfied.last() {
            Some((at, _, text)) if completed > 0 => {
                let at = format_instant(*at);
                CheckResult::Held(format!("{} by {at}: {text}", node_list(&nodes)))
            }
            _ => CheckResult::NotExercised("no node stayed correct".to_owned()),
        }
    }
}

impl Outputs {
    /// Describes a violation, whose subjects are the strings in the pattern.
    fn description(&self, message: String) -> Description {
        let strings = self.expected.pattern.strings().into_iter();
        strings.fold(message.into(), |description, it| description.and_about(Text::from(it)))
    }

    /// Counts an output, and reports a match that exceeds the expected number.
    fn record(
        &mut self,
        ledger: &mut Ledger<()>,
        node: NodeId,
        output: Output,
    ) -> Result<(), Violation> {
        let OutputExpectation { subject, times, .. } = &**self.expected;
        let moment = ledger.now();
        let is_repeated =
            output.is_match && times.is_some() && !self.matches.insert((node, output.text.clone()));
        if is_repeated && ledger.failures().recovery_at(node, moment).is_some() {
            return Ok(());
        }
        let outputs = self.outputs.entry(node).or_default();
        outputs.add(&output);
        let Output { text, is_match: true } = output else {
            return Ok(());
        };
        let count = outputs.matches;
        if count == times.unwrap_or(1) {
            self.satisfied.insert(node, Ignored((moment, text)));
            ledger.meet_at(&(), if *subject == Subject::Some { ANY_NODE } else { node });
            return Ok(());
        }
        let message = match *times {
            None => return Ok(()),
            Some(times) if count < times => return Ok(()),
            Some(_) if *subject == Subject::Some => {
                if self.satisfied.remove(&node).is_some() {
                    match self.satisfied.values().map(|it| it.0.0).min() {
                        None => ledger.reopen((), Moment::START, ANY_NODE, Source::None, ()),
                        // Until the first of the other nodes had its outputs, none counted.
                        Some(first) => _ = ledger.refute((), Moment::START, first, ANY_NODE, ()),
                    }
                }
                return Ok(());
            }
            Some(0) => format!("{} output {text}", node.named()),
            Some(_) => format!("{} output {text}, which is match number {count}", node.named()),
        };
        Err(Violation::new(moment, &[node], self.description(message)))
    }

    /// Returns the result for a pattern that may be misspelled.
    fn result_of_incomparable(&self) -> CheckResult {
        let example = self.outputs.values().find_map(NodeOutputs::last);
        let example = example.map(|it| format!("; an output looks like {it}")).unwrap_or_default();
        CheckResult::Pending(format!("no output has the names and types of this pattern{example}"))
    }

    /// Returns the result for a forbidden output that has not occurred.
    fn result_of_forbidden(&self, end: &RunEnd) -> CheckResult {
        let total = pluralize(self.outputs.values().map(|it| it.total).sum::<u64>(), "output");
        if self.expected.limit.is_some_and(|it| !it.is_over(end)) {
            return CheckResult::Pending(format!(
                "no match in {total}, but the run ended at {}, before the time limit",
                format_instant(end.at)
            ));
        }
        CheckResult::Held(format!("no match in {total}"))
    }
}
