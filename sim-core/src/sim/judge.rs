//! Who judges a run: properties and invariants, and what has broken them.

use crate::kernel::id::NodeId;
use crate::kernel::invariant::{Found, Invariant};
use crate::kernel::port::Port;
use crate::kernel::property::{End, Fact, Finding, Measure, Moment, Property, Violation};
use crate::kernel::time::Span;

use super::footprint::bytes_of;
use super::outcome::Verdict;

/// What is promised in a run with the port `P`. Properties are asked at the edges of the port only, never once a message; invariants
/// after every event, if there are any.
pub(super) struct Judge<P: Port> {
    watched: Vec<Watched<P>>,
    /// `watched` from this place on measures figures, and judges nothing.
    metrics_from: usize,
}

struct Watched<P: Port> {
    promise: Promise<P>,
    within: Span,
    broken: Option<(Moment, Violation)>,
}

enum Promise<P: Port> {
    /// A property of the port, and what it was before it saw anything.
    Port {
        property: Box<dyn Property<P>>,
        fresh: Box<dyn Property<P>>,
    },
    /// An invariant, and how often it was held against the states of processes.
    State { invariant: Invariant, seen: u64 },
}

impl<P: Port> Clone for Promise<P> {
    fn clone(&self) -> Self {
        match self {
            Promise::Port { property, fresh } => Promise::Port {
                property: property.fork(),
                fresh: fresh.fork(),
            },
            Promise::State { invariant, seen } => Promise::State {
                invariant: invariant.clone(),
                seen: *seen,
            },
        }
    }
}

impl<P: Port> Judge<P> {
    pub(super) const fn new() -> Self {
        Judge {
            watched: Vec::new(),
            metrics_from: usize::MAX,
        }
    }

    /// Returns the accounted size of all checkers and metrics, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        let size = |watched: &Watched<P>| match &watched.promise {
            Promise::Port { property, .. } => bytes_of(property),
            Promise::State { .. } => 0,
        };
        // Checkers consist mostly of maps and short strings, which take about three times the bytes that they hash.
        3 * self.watched.iter().map(size).sum::<u64>()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.watched.is_empty()
    }

    pub(super) fn watch(&mut self, property: Box<dyn Property<P>>, within: Span) {
        let fresh = property.fork();
        self.promise(Promise::Port { property, fresh }, within);
    }

    pub(super) fn watch_invariant(&mut self, invariant: Invariant) {
        self.promise(Promise::State { invariant, seen: 0 }, Span::ZERO);
    }

    /// The last property that is watched measures figures, which can be read while the run goes on.
    pub(super) fn mark_as_metric(&mut self) {
        self.metrics_from = self.metrics_from.min(self.watched.len() - 1);
    }

    fn promise(&mut self, promise: Promise<P>, within: Span) {
        self.watched.push(Watched {
            promise,
            within,
            broken: None,
        });
    }

    pub(super) fn fork(&self) -> Self {
        let fork = |watched: &Watched<P>| Watched {
            promise: watched.promise.clone(),
            within: watched.within,
            broken: watched.broken.clone(),
        };
        Judge {
            watched: self.watched.iter().map(fork).collect(),
            metrics_from: self.metrics_from,
        }
    }

    pub(super) fn restart(&mut self) {
        for watched in &mut self.watched {
            match &mut watched.promise {
                Promise::Port { property, fresh } => *property = fresh.fork(),
                Promise::State { seen, .. } => *seen = 0,
            }
            watched.broken = None;
        }
    }

    pub(super) fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) {
        for watched in &mut self.watched {
            if let (Promise::Port { property, .. }, None) = (&mut watched.promise, &watched.broken)
                && let Err(violation) = property.see(moment, fact)
            {
                watched.broken = Some((moment, violation));
            }
        }
    }

    /// Is there such an invariant that nothing has broken yet?
    pub(super) fn has_open(&self, is_such: fn(&Invariant) -> bool) -> bool {
        self.watched.iter().any(|watched| match &watched.promise {
            Promise::State { invariant, .. } => watched.broken.is_none() && is_such(invariant),
            Promise::Port { .. } => false,
        })
    }

    /// Something has happened to `node`: the layers of all processes, and its own before and after that.
    pub(super) fn inspect(
        &mut self,
        moment: Moment,
        node: NodeId,
        [mut all, mut before, mut after]: [Vec<Found<'_>>; 3],
    ) {
        // Most often all invariants are about one layer: then none of them has to look for it.
        let is_judged = |found: &Found<'_>| {
            self.watched.iter().any(|watched| match &watched.promise {
                Promise::State { invariant, .. } => invariant.is_about(found.layer),
                Promise::Port { .. } => false,
            })
        };
        for layers in [&mut all, &mut before, &mut after] {
            layers.retain(is_judged);
        }
        for watched in &mut self.watched {
            if let (Promise::State { invariant, seen }, None) =
                (&mut watched.promise, &watched.broken)
                && let Some(judged) = invariant.judge(&all, (node, &before, &after))
            {
                *seen += 1;
                if let Err(what) = judged {
                    watched.broken = Some((moment, Violation::new(moment, &[node], what)));
                }
            }
        }
    }

    /// The figures that have been measured so far.
    pub(super) fn measure(&self, end: &End) -> Vec<Measure> {
        let readers = self.watched.iter().skip(self.metrics_from);
        let found = readers.map(|watched| match &watched.promise {
            Promise::Port { property, .. } => property.fork().finish(end),
            Promise::State { .. } => Finding::NotExercised,
        });
        let measures = found.map(|finding| match finding {
            Finding::Measured(measures) => measures,
            _ => Vec::new(),
        });
        measures.flatten().collect()
    }

    pub(super) fn finish(&mut self, end: &End) -> Vec<Verdict> {
        let verdict = |watched: &mut Watched<P>| match watched.broken.take() {
            Some((moment, violation)) => Verdict {
                finding: Finding::Violated(violation),
                broken: Some(moment),
                took: None,
            },
            None => {
                let end = End {
                    within: watched.within,
                    ..end.clone()
                };
                match &mut watched.promise {
                    Promise::Port { property, .. } => Verdict::of(&mut **property, &end),
                    Promise::State { seen, .. } => Verdict {
                        finding: Finding::held(*seen, "state"),
                        broken: None,
                        took: None,
                    },
                }
            }
        };
        self.watched.iter_mut().map(verdict).collect()
    }
}
