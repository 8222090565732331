//! How far casts have spread: figures of one run, which promise nothing. An epidemic leaves somebody out now and then, and
//! how many is what one wants to know of it.

use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{
    Course, End, Fact, Finding, Measure, Metric, Moment, Property, Quantity, Violation,
};
use sim_core::kernel::time::{SimTime, Span};

use super::message_table::MessageTable;
use crate::multicast::port::Multicast;

/// Sees casts and deliveries, a bit for each message and process.
///
/// Everything that was cast is *due* to every process that is correct in the end and was a member then. The `delivery_ratio` is the share of it
/// that was delivered, the `residue` the rest: of a single cast, those who are still susceptible. `atomicity` is 1 if nothing is
/// left, else 0: its mean over many runs is the probability that everybody hears. `rounds` counts the rounds
/// that began after the first cast, up to the one of the last delivery; `throughput` is what was delivered a second.
///
/// Of a part of the run, what is due is what was cast in it, to those who were correct then.
#[derive(Clone, Debug, Hash)]
pub struct Spread<P> {
    table: MessageTable<P>,
    period: Option<Span>,
    first_cast: Option<SimTime>,
    last_delivery: Option<SimTime>,
    /// What became due to those who were correct then, and how many deliveries took place.
    due: u64,
    delivered: u64,
}

impl<P: Payload> Spread<P> {
    /// What it measures.
    pub const METRICS: &'static [Metric] = &[
        Metric::number(
            "delivery_ratio",
            "share of the deliveries that were due to correct nodes (everything cast, once each) that took place",
        ),
        Metric::number(
            "residue",
            "share of the deliveries that were due to correct nodes that never took place: who is still susceptible",
        ),
        Metric::number(
            "atomicity",
            "1 if everything that was cast was delivered by all correct nodes, else 0: over many runs, how probable that is",
        )
        .with_course(Course::Whole),
        Metric::number(
            "rounds",
            "rounds from the first cast to the last delivery; of a protocol that has none of its own, its steps",
        )
        .with_course(Course::Whole),
        Metric::number(
            "throughput",
            "deliveries that were due, a second of virtual time",
        ),
    ];

    /// For a group of `nodes`, and a protocol whose rounds take so long, if it has some.
    #[must_use]
    pub fn new(nodes: u32, period: Option<Span>) -> Self {
        Spread {
            table: MessageTable::new(nodes),
            period: period.filter(|period| *period > Span::ZERO),
            first_cast: None,
            last_delivery: None,
            due: 0,
            delivered: 0,
        }
    }

    /// How many deliveries were due to processes that are correct, and how many of them took place.
    fn due_and_delivered(&self) -> (u64, u64) {
        let records = self.table.records.values();
        let cast = records.filter_map(|record| Some((record, record.cast?)));
        let (mut due, mut delivered) = (0, 0);
        for (record, cast) in cast {
            for node in self.table.bound_since(cast) {
                due += u64::from(record.casts);
                delivered += u64::from(record.times(node).min(record.casts));
            }
        }
        (due, delivered)
    }

    fn rounds(&self) -> Option<Measure> {
        let round = |at: SimTime| Some(at.as_nanos() / self.period?.as_nanos());
        let rounds = round(self.last_delivery?)?.saturating_sub(round(self.first_cast?)?);
        Some(Measure {
            name: "rounds",
            quantity: Quantity::Count(rounds),
        })
    }
}

impl<P: Payload, G: Guarantee> Property<Multicast<P, G>> for Spread<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Multicast<P, G>>) -> Result<(), Violation> {
        if let Fact::Requested(..) = fact {
            self.first_cast.get_or_insert(moment.at);
            self.due += self.table.correct().count() as u64;
        }
        if let Some((record, times)) = self.table.see(moment, fact)
            && times <= record.casts
        {
            self.last_delivery = Some(moment.at);
            self.delivered += 1;
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let (due, delivered) = self.due_and_delivered();
        if due == 0 {
            return Finding::Measured(Vec::new());
        }
        let of_due = |name, part, so_far| Measure {
            name,
            quantity: Quantity::Due {
                part,
                whole: due,
                so_far: (so_far, self.due),
            },
        };
        let left = self.due.saturating_sub(self.delivered);
        let mut measures = vec![
            of_due("delivery_ratio", delivered, self.delivered),
            of_due("residue", due - delivered, left),
            Measure {
                name: "atomicity",
                quantity: Quantity::Count(u64::from(delivered == due)),
            },
        ];
        measures.extend(self.rounds());
        measures.extend(Measure::per_second("throughput", delivered, end));
        Finding::Measured(measures)
    }
}
