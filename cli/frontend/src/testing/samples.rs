//! Collects one encoded sample of each kind of message, write and disk that a scenario produces.

use std::collections::{BTreeMap, BTreeSet};

use engine::sim::{BootState, InstanceConfig, Output};
use format::Scenario;
use kernel::disk::{Disk, DiskPair};
use kernel::either::Either;
use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::wire;
use links::{LinkStorage, WireMessage};
use registry::value::Value;
use ron::extensions::Extensions;
use serde::{Deserialize, Serialize};

/// The number of writes after which the disks are no longer sampled, because they only get larger.
const DISK_SAMPLES_MAX: usize = 200;

/// The use of an encoded value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Role {
    Message,
    Write,
    /// The snapshot that replaces many writes in a state file.
    Disk,
}

/// The role of a value, and the names of its nested variants, such as `Append/Put`.
pub(super) type Kind = (Role, String);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Sample {
    pub(super) role: Role,
    pub(super) kind: String,
    pub(super) text: String,
    pub(super) bytes: Vec<u8>,
}

/// The best sample of each kind so far, with the number of its fields that have a value.
#[derive(Default)]
struct Samples(BTreeMap<Kind, (usize, Sample)>);

/// Returns a value as RON. It has the names of all fields, and no names of types.
pub(super) fn text_of(value: &impl Serialize) -> String {
    let options = ron::Options::default().with_default_extension(Extensions::UNWRAP_NEWTYPES);
    options.to_string(value).unwrap_or_else(|error| error.to_string())
}

/// Runs a scenario whose protocol has the messages `M` and the disk `D`.
pub(super) fn collect<M: Payload, D: Disk>(scenario: &Scenario) -> Result<Vec<Sample>, String> {
    // A segment has only a part of a message.
    let scenario = scenario.edited(|it| it.network.mtu = Some(u32::MAX.into()));
    let scenario = scenario.map_err(|error| error.to_string())?;
    // Only the engine's real-time mode reveals the bytes, but it takes any clock.
    let instance = InstanceConfig::all_nodes(scenario.nodes, scenario.seed);
    let mut runner = run::unchecked_runner(&scenario, instance);
    let states = Vec::from_iter((0..scenario.nodes).map(NodeId).map(BootState::initial));
    runner.start(&states).map_err(|error| error.to_string())?;
    let mut samples = Samples::default();
    let mut writes = 0;
    loop {
        let now = runner.position().at;
        for output in std::mem::take(runner.real_time.outputs()) {
            match output {
                Output::Sent(packet) => {
                    if let Some(frame) = wire::decode::<WireMessage<M>>(&packet.body) {
                        let messages = frame.into_messages().ok_or(
                            "a message exceeds 64 KiB; sample a scenario with smaller payloads",
                        )?;
                        messages.iter().for_each(|it| samples.add(Role::Message, it));
                    }
                    // As on a real network, the receiver drops a corrupted message.
                    _ = runner.receive(now, &packet);
                }
                Output::Wrote(node, bytes) => {
                    if let Some(Either::Left(write)) = wire::decode::<Either<D::Write, ()>>(&bytes)
                    {
                        samples.add(Role::Write, &write);
                        writes += 1;
                        let disk = (writes <= DISK_SAMPLES_MAX).then(|| runner.nodes().disk(node));
                        let disk =
                            disk.and_then(|it| wire::decode::<DiskPair<D, LinkStorage<M>>>(&it));
                        disk.iter().for_each(|it| samples.add(Role::Disk, &it.upper));
                    }
                }
                Output::Indicated(..) => runner.release(now, 1),
                _ => (),
            }
        }
        if runner.next_at().is_none_or(|next| runner.advance(next).is_some()) {
            return Ok(samples.0.into_values().map(|(_, sample)| sample).collect());
        }
    }
}

impl Samples {
    /// Keeps a value for each of its kinds that has no sample with as many fields.
    fn add(&mut self, role: Role, value: &impl Serialize) {
        let mut shape = Shape::default();
        shape.add(&Value::new(value), "", "");
        if shape.kinds.is_empty() {
            shape.kinds.insert(String::new());
        }
        let fields = shape.fields.len();
        for kind in shape.kinds {
            let key = (role, kind.clone());
            if self.0.get(&key).is_none_or(|(best, _)| *best < fields) {
                let sample =
                    Sample { role, kind, text: text_of(value), bytes: wire::encode(value) };
                self.0.insert(key, (fields, sample));
            }
        }
    }
}

/// The parts of its type that a value exercises.
#[derive(Default)]
struct Shape {
    /// The path of variants to each variant.
    kinds: BTreeSet<String>,
    /// The paths of the fields that are not zero or empty, which many types encode alike.
    fields: BTreeSet<String>,
}

impl Shape {
    fn add(&mut self, value: &Value, kind: &str, path: &str) {
        let has_content = match value {
            Value::None => false,
            Value::Bool(flag) => *flag,
            Value::Number(number) => number.as_u64() != Some(0),
            Value::Text(text) => !text.is_empty(),
            Value::List(items) => return items.iter().for_each(|it| self.add(it, kind, path)),
            Value::Map(entries) => {
                for (key, item) in entries {
                    self.add(key, kind, &format!("{path}.key"));
                    self.add(item, kind, path);
                }
                return;
            }
            Value::Fields(fields) => {
                return fields
                    .iter()
                    .for_each(|(name, it)| self.add(it, kind, &format!("{path}.{name}")));
            }
            Value::Record(record) => {
                let names =
                    Some(kind).filter(|it| !it.is_empty()).into_iter().chain(record.variant);
                let kind = Vec::from_iter(names).join("/");
                self.kinds.extend(record.variant.map(|_| kind.clone()));
                return record.contents.iter().for_each(|it| self.add(it, &kind, path));
            }
        };
        self.fields.extend(has_content.then(|| format!("{kind}{path}")));
    }
}
