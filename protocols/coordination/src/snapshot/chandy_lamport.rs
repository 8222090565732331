//! The Chandy-Lamport algorithm, which records a consistent global state without stopping the
//! computation.
//!
//! Source: Chandy and Lamport, *Distributed Snapshots: Determining Global States of Distributed
//! Systems* (1985).
//!
//! * Requires FIFO links between all pairs of processes. Provides [`Snapshot`].
//! * Cost: one marker per channel, so N(N−1) messages and two communication steps per snapshot.
//! * Fault model: no crashes. A crash prevents later snapshots from completing.
//!
//! Snapshots are numbered and may overlap. Processes that initiate the same number concurrently
//! share one snapshot. Each process indicates its own part of a snapshot. The parts are not
//! collected at the initiator.

use alloc::collections::{BTreeMap, BTreeSet};

use kernel::prelude::*;
use macros::payload;

use crate::snapshot::{INITIAL_BALANCE, Snapshot, SnapshotIndication, SnapshotRequest};

/// A message of the bank or of the snapshot algorithm. Both kinds share each channel.
#[payload(Copy)]
pub enum Message {
    /// Money in flight.
    #[display("Transfer{{{index}: {amount}}}")]
    Transfer {
        /// The number of earlier transfer requests at the sender.
        index: u64,
        /// The amount of money.
        amount: u32,
    },
    /// The boundary between the transfers that precede the snapshot with this number and those that
    /// follow it.
    #[display("Marker{{{_0}}}")]
    Marker(u32),
}

/// The local part of a snapshot that is in progress.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Recording {
    balance: i64,
    in_flight: i64,
    /// The senders whose marker has not arrived yet.
    open_channels: BTreeSet<NodeId>,
}

/// A process that holds one account and takes part in snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ChandyLamport {
    balance: i64,
    transfers: u64,
    /// The number of the last snapshot for which this process recorded its state, or 0.
    last_snapshot: u32,
    recordings: BTreeMap<u32, Recording>,
}

impl Protocol for ChandyLamport {
    type Offers = Snapshot;
    type Needs = Link<Message, Fifo>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(SnapshotRequest::Transfer { to, amount }) => {
                let index = self.transfers;
                self.transfers += 1;
                if to != fx.me() {
                    self.balance = self.balance.saturating_sub(amount.into());
                    fx.send(to, Message::Transfer { index, amount });
                }
            }
            Event::Request(SnapshotRequest::Snapshot) => {
                self.record_state(self.last_snapshot.saturating_add(1), fx);
                self.complete_if_closed(self.last_snapshot, fx);
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Transfer { index, amount } => {
                    self.on_transfer(from, amount, fx);
                    fx.indicate(SnapshotIndication::Received { from, index });
                }
                Message::Marker(snapshot) => self.on_marker(from, snapshot, fx),
            },
        }
    }
}

impl ChandyLamport {
    /// Records the local state, then applies the marker-sending rule.
    fn record_state(&mut self, snapshot: u32, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let nodes = (0..fx.nodes()).map(NodeId);
        let recording = Recording {
            balance: self.balance,
            in_flight: 0,
            open_channels: nodes.filter(|node| *node != me).collect(),
        };
        self.recordings.insert(snapshot, recording);
        self.last_snapshot = snapshot;
        fx.indicate(SnapshotIndication::Recorded(snapshot));
        fx.send(Group::Others, Message::Marker(snapshot));
    }

    /// Credits a transfer, and adds it to every snapshot that is recording its channel.
    fn on_transfer(&mut self, from: NodeId, amount: u32, fx: &mut impl Effects<Self>) {
        self.balance = self.balance.saturating_add(amount.into());
        for recording in self.recordings.values_mut() {
            if recording.open_channels.contains(&from) {
                recording.in_flight = recording.in_flight.saturating_add(amount.into());
                fx.mark("in_flight_recorded");
            }
        }
    }

    /// Applies the marker-receiving rule. FIFO links deliver the markers of each sender in
    /// increasing order.
    fn on_marker(&mut self, from: NodeId, snapshot: u32, fx: &mut impl Effects<Self>) {
        if snapshot > self.last_snapshot {
            self.record_state(snapshot, fx);
        }
        if let Some(recording) = self.recordings.get_mut(&snapshot) {
            recording.open_channels.remove(&from);
        }
        self.complete_if_closed(snapshot, fx);
    }

    fn complete_if_closed(&mut self, snapshot: u32, fx: &mut impl Effects<Self>) {
        if let Some(recording) = self.recordings.get(&snapshot)
            && recording.open_channels.is_empty()
        {
            fx.indicate(SnapshotIndication::Completed {
                snapshot,
                balance: recording.balance,
                in_flight: recording.in_flight,
            });
            self.recordings.remove(&snapshot);
        }
    }
}

/// The settings of `ChandyLamport`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(in_flight_recorded = "a snapshot recorded a transfer as part of the state of a channel")]
pub struct ChandyLamportSettings {}

impl ProtocolSpec for ChandyLamportSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "ChandyLamport",
        description: "consistent global snapshots of a bank",
        messages: MessageComplexity::Exact(&[
            MessageCost::new("n*(n-1)", "n*(n-1)", "2").kinds(&["Marker"])
        ]),
        source: "Chandy and Lamport 1985",
        layers: &["ChandyLamport"],
        template: Template {
            workload: &[r#"(at: "1ms", node: 1, do: Snapshot)"#],
            comment: &["Requests such as `Transfer(2, 10)` move money during a snapshot."],
            ..Template::DEFAULT
        },
        ..ProtocolInfo::DEFAULT
    };
    type Port = Snapshot;
    type Links = Fifo;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::NO_CRASH.into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        ChandyLamport {
            balance: INITIAL_BALANCE,
            transfers: 0,
            last_snapshot: 0,
            recordings: BTreeMap::new(),
        }
    }
}
