//! The syntax of the operations in scenarios, and the properties and metrics of the port.

use kernel::port_spec::{Correlate, Correlation, Explainer, MetricSpec, PortSpec, PropertySpec};
use kernel::prelude::*;
use kernel::property::Observation;

use super::generator::Generator;
use super::{Indication, MaelstromPort, MicroOp, Operation, Outcome, Request, Workload, check};

/// An operation as a scenario specifies it.
#[derive(macros::Settings)]
pub enum OperationArguments {
    /// Broadcast a message, or add it to the set.
    Broadcast {
        /// Value. Repetitions count up from it.
        #[setting(default = 0)]
        message: i32,
    },
    /// Read the messages, the set or the counter.
    Read,
    /// Request a copy of the payload.
    Echo {
        /// Value. Repetitions count up from it.
        #[setting(default = 0)]
        payload: i32,
    },
    /// Request a unique ID.
    Generate,
    /// Add to the counter.
    Add {
        /// Amount to add. Repetitions add at most this much.
        #[setting(default = 1)]
        delta: i32,
    },
    /// Append a message to a log.
    Send {
        /// Key. Repetitions use this key or a higher one.
        #[setting(default = 0)]
        key: u32,
        /// Value. Repetitions count up from it.
        #[setting(default = 0)]
        msg: i32,
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Read new messages from the logs.
    Poll {
        /// First key.
        #[setting(default = 0)]
        key: u32,

        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Commit the offsets of the polled messages.
    CommitOffsets,
    /// Read the committed offsets.
    ListCommittedOffsets {
        /// First key.
        #[setting(default = 0)]
        key: u32,

        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Read a register.
    Get {
        /// Key. Repetitions use this key or a higher one.
        #[setting(default = 0)]
        key: u32,
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Write a register.
    Put {
        /// Key. Repetitions use this key or a higher one.
        #[setting(default = 0)]
        key: u32,
        /// Value. Repetitions add 0 to 4 to it.
        #[setting(default = 0)]
        value: i32,
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Write a register if it has the expected value.
    Cas {
        /// Key. Repetitions use this key or a higher one.
        #[setting(default = 0)]
        key: u32,
        /// Value. Repetitions add 0 to 4 to it.
        #[setting(default = 0)]
        from: i32,
        /// Value. Repetitions add 0 to 4 to it.
        #[setting(default = 0)]
        to: i32,
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Issue a random operation of a workload.
    Random {
        /// The protocol's workload.
        workload: Workload,
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=500)]
        keys: u64,
        /// Maximum number of steps in a transaction.
        #[setting(default = 4, range = 1..=100)]
        length: u64,
        /// Maximum number of writes to a key of a log or a transaction.
        #[setting(default = 16, range = 1..=1_000_000)]
        writes_per_key: u64,
    },
    /// Execute a transaction.
    Txn {
        /// Reads and writes, such as `r1 w2=7`. A write appends in `TxnListAppend`. Default:
        /// generated.
        #[setting(default = "", from = String, map = parse_steps(&steps, reader))]
        steps: Vec<MicroOp>,
        /// Maximum number of generated steps.
        #[setting(default = 4, range = 1..=100)]
        length: u64,
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
}

fn parse_steps(text: &str, reader: &dyn Reader) -> Vec<MicroOp> {
    let steps: Option<_> = text.split_whitespace().map(MicroOp::parse).collect();
    if steps.is_none() {
        let label = "expected reads such as `r1` and writes such as `w2=7`, separated by spaces";
        reader.error(ErrorKind::Malformed, "steps", "invalid transaction", label);
    }
    steps.unwrap_or_default()
}

impl PortSpec for MaelstromPort {
    type Operation = OperationArguments;

    const DISPLAYS_OPERATIONS: bool = true;

    const CORRELATE: Option<Correlate<Self>> = Some(|observation| match observation {
        Observation::Indicated(_, Indication::Completion(completion)) => {
            Some(Correlation::Finished(completion.index as u64))
        }
        _ => None,
    });

    /// Only a successful operation shows that the system serves a client.
    fn is_result(indication: &Indication) -> bool {
        matches!(indication, Indication::Completion(it) if matches!(it.outcome, Outcome::Ok(_)))
    }

    fn request(arguments: OperationArguments) -> Request {
        use OperationArguments as Arguments;
        let mut generator = Generator::DEFAULT;
        let (operation, keys) = match arguments {
            Arguments::Broadcast { message } => (Operation::Broadcast(message.into()), 1),
            Arguments::Read => (Operation::Read, 1),
            Arguments::Echo { payload } => (Operation::Echo(payload.into()), 1),
            Arguments::Generate => (Operation::Generate, 1),
            Arguments::Add { delta } => (Operation::Add(delta.into()), 1),
            Arguments::Send { key, msg, keys } => (Operation::Send(key.into(), msg.into()), keys),
            Arguments::Poll { key, keys } => (Operation::Poll(key.into(), keys), 1),
            Arguments::CommitOffsets => (Operation::CommitOffsets, 1),
            Arguments::ListCommittedOffsets { key, keys } => {
                (Operation::ListCommittedOffsets(key.into(), keys), 1)
            }
            Arguments::Get { key, keys } => (Operation::Get(key.into()), keys),
            Arguments::Put { key, value, keys } => (Operation::Put(key.into(), value.into()), keys),
            Arguments::Cas { key, from, to, keys } => {
                (Operation::Cas(key.into(), from.into(), to.into()), keys)
            }
            Arguments::Txn { steps, length, keys } => {
                generator.length = length;
                (Operation::Txn(steps), keys)
            }
            Arguments::Random { workload, keys, length, writes_per_key } => {
                generator = Generator { mix: Some(workload), keys, length, writes_per_key };
                (workload.templates().swap_remove(0), keys)
            }
        };
        Request { operation, number: 0, generator: Generator { keys, ..generator }, attempt: None }
    }

    fn nth_request(request: &Request, number: u64) -> Request {
        Request { number, ..request.clone() }
    }

    fn randomize(request: &mut Request, seed: u64) {
        request.operation = request.generator.generate(&request.operation, request.number, seed);
    }

    fn jepsen_history() -> Option<Box<dyn Explainer<Self>>> {
        Some(Box::new(check::History::default()))
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        check::properties()
    }

    /// The guarantees depend on the workload, except for this one.
    fn guarantees(property: &str) -> bool {
        property == "valid_responses"
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![check::METRICS]
    }
}
