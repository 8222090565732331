//! The schedule of a run: what was asked, which messages arrived and which timers ran out, and what was sent at each of these steps.
//!
//! Where a step is left out, what was sent at it is not sent, so it does not arrive either; and later messages of the same kind have
//! smaller numbers. Whatever else happens stays as it was, as all of it is written out.

use std::collections::{BTreeMap, BTreeSet};

use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::Span;
use sim_core::sim::SingleCopies;
use sim_core::trace::{Trace, What};

use crate::format::{Delivery, Expiry, SingleMessage};
use crate::reader::resolved::Ron;

/// Sender, receiver and kind.
type Sort = (NodeId, NodeId, String);

/// Something that happened, in the order of the run.
enum Happened {
    /// A copy was sent, at this step if at one.
    Sent(Sort, Option<usize>),
    /// A step was taken.
    Step(Step),
}

/// A step of a run that a scenario can write out.
#[derive(Clone)]
struct Step {
    node: NodeId,
    at: Span,
    what: Due,
}

#[derive(Clone, PartialEq)]
enum Due {
    /// A copy arrived: its place among all that were sent, from 0.
    Message(usize),
    /// A timer of this kind, or of this name, ran out.
    Timer(String),
    /// The workload asked for something, in vain if the process was down.
    Request,
}

/// What is left of a schedule.
pub(super) struct Left {
    /// The messages that arrive.
    pub(super) messages: Ron,
    /// The timers that run out.
    pub(super) timers: Ron,
    /// Of each request, whether it is still made.
    pub(super) requests: Vec<bool>,
}

/// Something else that could happen to a process where a message arrives.
pub(super) struct Other {
    /// The step at which the message arrives.
    step: usize,
    what: Due,
    /// A step of the same kind: what was sent at that will be sent at this.
    like: Option<usize>,
}

/// What happened in a run.
pub(super) struct Schedule {
    all: Vec<Happened>,
    steps: usize,
}

impl Schedule {
    /// What happened until this event.
    pub(super) fn of(trace: &Trace, until: u64) -> Schedule {
        let (mut all, mut steps, mut copies) = (Vec::new(), 0, 0);
        // A timer needs its whole name if its process has had others of its kind.
        let mut armed: BTreeMap<(NodeId, &str), BTreeSet<&str>> = BTreeMap::new();
        let mut on_their_way = BTreeMap::new();
        // The step that a process is at: no other begins before all is sent that is sent at it.
        let mut step = None;
        let mut last = 0;
        let mut take = |node, at: u64, what, all: &mut Vec<Happened>| {
            // What waits for a process comes all at once when it goes on, and still in this order.
            last = at.max(last + 1);
            let at = Span::from_nanos(last);
            all.push(Happened::Step(Step { node, at, what }));
            steps += 1;
            Some(steps - 1)
        };
        for record in trace.records.iter().take_while(|record| record.id <= until) {
            let (node, at) = (record.node, record.at.as_nanos());
            match record.what {
                What::Send { msg, to, text } => {
                    if to != node {
                        let kind = SingleCopies::kind(trace.text(text)).to_owned();
                        all.push(Happened::Sent((node, to, kind), step));
                        copies += 1;
                    }
                    // What a process sends to itself is received at the same step.
                    let copy = if to == node {
                        Err(step)
                    } else {
                        Ok(copies - 1)
                    };
                    on_their_way.insert(msg, copy);
                }
                // It may arrive twice.
                What::Recv { msg, .. } => match on_their_way.get(&msg) {
                    Some(Ok(copy)) => step = take(node, at, Due::Message(*copy), &mut all),
                    Some(Err(sent_at)) => step = *sent_at,
                    None => step = None,
                },
                What::Timer(text) => {
                    let name = trace.text(text);
                    let kind = SingleCopies::kind(name);
                    let is_alone = armed.get(&(node, kind)).is_none_or(|names| names.len() < 2);
                    let called = if is_alone { kind } else { name };
                    step = take(node, at, Due::Timer(called.to_owned()), &mut all);
                }
                What::Arm(text, _) => {
                    let name = trace.text(text);
                    armed
                        .entry((node, SingleCopies::kind(name)))
                        .or_default()
                        .insert(name);
                }
                What::Request(_) | What::Skip(_) => step = take(node, at, Due::Request, &mut all),
                What::Crash(_) | What::Recover(_) | What::Join(_) => step = None,
                _ => {}
            }
        }
        Schedule { all, steps }
    }

    /// How many steps there are.
    pub(super) const fn len(&self) -> usize {
        self.steps
    }

    /// Steps that are alike: the messages of one kind from one process to another, the timers of one kind of a process, and all that
    /// happens at a process.
    pub(super) fn alike(&self) -> Vec<BTreeSet<usize>> {
        let sent = self.sent();
        let mut groups: BTreeMap<(NodeId, Option<NodeId>, &str), BTreeSet<usize>> = BTreeMap::new();
        for (number, step) in self.steps() {
            let (from, kind) = match &step.what {
                Due::Request => (None, "a request"),
                Due::Message(copy) => {
                    let (from, _, kind) = sent[*copy];
                    (Some(*from), kind.as_str())
                }
                Due::Timer(kind) => (None, kind.as_str()),
            };
            groups
                .entry((step.node, from, kind))
                .or_default()
                .insert(number);
            groups
                .entry((step.node, None, ""))
                .or_default()
                .insert(number);
        }
        let mut all: Vec<BTreeSet<usize>> = groups.into_values().collect();
        all.sort_by_key(|group| std::cmp::Reverse(group.len()));
        all
    }

    /// What may do as well in place of each message that arrives: a timer of the same process that runs out once more, or another
    /// message that was sent to it before and never arrives.
    pub(super) fn others(&self) -> Vec<Other> {
        let (sent, steps) = (self.sent(), self.steps().collect::<Vec<_>>());
        let arrive = steps.iter().filter_map(|(_, step)| match step.what {
            Due::Message(copy) => Some(copy),
            _ => None,
        });
        let arrive: BTreeSet<usize> = arrive.collect();
        let mut all = Vec::new();
        for (number, step) in &steps {
            let Due::Message(copy) = step.what else {
                continue;
            };
            let at_same = |(_, other): &&(usize, &Step)| other.node == step.node;
            let mut kinds = BTreeSet::new();
            for (like, later) in steps[number + 1..].iter().filter(at_same) {
                if let Due::Timer(kind) = &later.what
                    && kinds.insert(kind)
                {
                    all.push(Other {
                        step: *number,
                        what: later.what.clone(),
                        like: Some(*like),
                    });
                }
            }
            for earlier in (0..copy).filter(|copy| !arrive.contains(copy)) {
                if sent[earlier].1 != step.node {
                    continue;
                }
                let is_like = |(_, other): &&(usize, &Step)| matches!(other.what, Due::Message(copy) if sent[copy] == sent[earlier]);
                all.push(Other {
                    step: *number,
                    what: Due::Message(earlier),
                    like: steps.iter().find(is_like).map(|(like, _)| *like),
                });
            }
        }
        all
    }

    fn steps(&self) -> impl Iterator<Item = (usize, &Step)> {
        let steps = self.all.iter().filter_map(|happened| match happened {
            Happened::Step(step) => Some(step),
            Happened::Sent(..) => None,
        });
        steps.enumerate()
    }

    /// All copies that were sent.
    fn sent(&self) -> Vec<&Sort> {
        let sent = self.all.iter().filter_map(|happened| match happened {
            Happened::Sent(sort, _) => Some(sort),
            Happened::Step(_) => None,
        });
        sent.collect()
    }

    /// What was sent at a step.
    fn sent_at(&self, step: Option<usize>) -> impl Iterator<Item = &Sort> {
        self.all.iter().filter_map(move |happened| match happened {
            Happened::Sent(sort, at) if at.is_some() && *at == step => Some(sort),
            _ => None,
        })
    }

    /// The messages that arrive and the timers that run out, without these steps and what depends on them. All happens `slower` times
    /// as late: then there is time for timers that run longer than those of the run.
    pub(super) fn without(&self, gone: &BTreeSet<usize>, slower: u64) -> Left {
        self.left(gone, None, slower)
    }

    /// The same with something else in the place of a message.
    pub(super) fn with(&self, other: &Other) -> Left {
        self.left(&BTreeSet::new(), Some(other), 1)
    }

    fn left(&self, gone: &BTreeSet<usize>, other: Option<&Other>, slower: u64) -> Left {
        let mut gone = gone.clone();
        let changed = other.map(|other| other.step);
        let mut counts: BTreeMap<&Sort, u64> = BTreeMap::new();
        // Each copy that is still sent, with its number.
        let mut copies: Vec<Option<SingleMessage>> = Vec::new();
        let (mut messages, mut timers, mut requests) = (Vec::new(), Vec::new(), Vec::new());
        let mut number = 0;
        for happened in &self.all {
            match happened {
                Happened::Sent(sort, step) => {
                    let is_sent =
                        step.is_none_or(|step| !gone.contains(&step) && Some(step) != changed);
                    copies.push(is_sent.then(|| {
                        let count = counts.entry(sort).or_default();
                        *count += 1;
                        SingleMessage {
                            from: sort.0.0,
                            to: sort.1.0,
                            kind: sort.2.clone(),
                            number: *count,
                        }
                    }));
                }
                Happened::Step(Step { node, at, what }) => {
                    let at = at.saturating_mul(slower);
                    let other = other.filter(|other| other.step == number);
                    for sort in other.into_iter().flat_map(|other| self.sent_at(other.like)) {
                        *counts.entry(sort).or_default() += 1;
                    }
                    match other.map_or(what, |other| &other.what) {
                        Due::Request => requests.push(!gone.contains(&number)),
                        _ if gone.contains(&number) => {}
                        Due::Message(copy) => match copies[*copy].clone() {
                            Some(message) => {
                                let at = Some(at);
                                messages.push(Delivery { message, at }.to_string());
                            }
                            None => {
                                gone.insert(number);
                            }
                        },
                        Due::Timer(kind) => {
                            let (node, kind) = (node.0, kind.clone());
                            timers.push(Expiry { node, kind, at }.to_string());
                        }
                    }
                    number += 1;
                }
            }
        }
        let list = |all: Vec<String>| Ron::List(all.iter().map(|one| Ron::text(one)).collect());
        Left {
            messages: list(messages),
            timers: list(timers),
            requests,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(from: u32, to: u32, kind: &str, step: usize) -> Happened {
        Happened::Sent((NodeId(from), NodeId(to), kind.to_owned()), Some(step))
    }

    fn step(node: u32, millis: u64, what: Due) -> Happened {
        let (node, at) = (NodeId(node), Span::from_millis(millis));
        Happened::Step(Step { node, at, what })
    }

    /// Node 0 is asked twice, and asks node 1 each time. That answers, and gives up in the end. The first question never arrives, the
    /// second one does so twice.
    fn asked_twice() -> Schedule {
        let timer = Due::Timer("patience".to_owned());
        let all = vec![
            step(0, 1, Due::Request),
            sent(0, 1, "Ask", 0),
            step(0, 2, Due::Request),
            sent(0, 1, "Ask", 1),
            step(1, 3, Due::Message(1)),
            sent(1, 0, "Yes", 2),
            step(0, 4, Due::Message(2)),
            step(1, 5, Due::Message(1)),
            step(1, 9, timer),
        ];
        Schedule { all, steps: 6 }
    }

    fn left(schedule: &Schedule, gone: &[usize]) -> [String; 2] {
        let left = schedule.without(&gone.iter().copied().collect(), 1);
        [left.messages.line(), left.timers.line()]
    }

    #[test]
    fn a_message_that_arrives_twice_is_written_out_twice() {
        let [messages, timers] = left(&asked_twice(), &[]);
        assert_eq!(
            messages,
            r#"["0->1 Ask #2 at 3ms", "1->0 Yes #1 at 4ms", "0->1 Ask #2 at 5ms"]"#
        );
        assert_eq!(timers, r#"["1 patience at 9ms"]"#);
        let [messages, _] = left(&asked_twice(), &[4]);
        assert_eq!(messages, r#"["0->1 Ask #2 at 3ms", "1->0 Yes #1 at 4ms"]"#);
    }

    #[test]
    fn what_was_sent_at_a_step_goes_with_it() {
        // Without the first question the second is the first.
        let [messages, _] = left(&asked_twice(), &[0, 4]);
        assert_eq!(messages, r#"["0->1 Ask #1 at 3ms", "1->0 Yes #1 at 4ms"]"#);
        // Without the second nobody answers.
        assert_eq!(left(&asked_twice(), &[1])[0], "[]");
        let requests = asked_twice().without(&BTreeSet::from([0]), 1).requests;
        assert_eq!(requests, [false, true]);
    }

    #[test]
    fn another_message_or_a_timer_may_do_as_well() {
        let schedule = asked_twice();
        let all = schedule.others();
        let all = all.iter().map(|other| schedule.with(other));
        let all: Vec<[String; 2]> = all
            .map(|left| [left.messages.line(), left.timers.line()])
            .collect();
        // In place of the second question, the first: whoever gets it answers as it did.
        let first = r#"["0->1 Ask #1 at 3ms", "#;
        assert!(
            all.iter().any(|[messages, _]| messages.starts_with(first)),
            "{all:?}"
        );
        let given_up = r#"["1 patience at 5ms", "1 patience at 9ms"]"#;
        assert!(all.iter().any(|[_, timers]| timers == given_up), "{all:?}");
    }
}
