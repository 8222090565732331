//! A test that a protocol still reads the messages and the disks of its earlier releases.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use format::{Scenario, Trust};
use kernel::disk::Disk;
use kernel::id::NodeId;
use kernel::port_spec::PortSpec;
use kernel::protocol_spec::{HasSpec, Layers, ProtocolSpec};
use kernel::wire;
use registry::{LinkRequirement, Registry};
use ron::ser::PrettyConfig;
use run::storage::OutputPath;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::samples::{Kind, Role, Sample, collect, text_of};
use super::{ScenarioSource, read_scenarios};
use crate::files::ScenarioFile;

/// Checks that the protocol `P` can run next to the releases that stored the file `samples`.
///
/// The file has one encoded sample of each kind of message, write and disk that the scenario
/// produces, with its text. Each variant of an enum is a kind, also if it is nested. Commit the file
/// with your code.
///
/// # Panics
/// Panics, naming the kind, if a sample no longer decodes to its text, or if the scenario produces a
/// kind that has no sample. The current samples are then written to a file with the further
/// extension `.new`. To accept them, rename it. Also panics if the scenario is invalid.
#[track_caller]
pub fn assert_compatible<P: HasSpec<Spec: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>>>(
    scenario: impl Into<ScenarioSource>,
    samples: impl AsRef<Path>,
) {
    let scenario = read_scenario(&Registry::new().with::<P>(), &scenario.into());
    if let Err(message) = scenario.and_then(|it| check(P::Spec::layers, &it, samples.as_ref())) {
        panic!("{message}");
    }
}

fn read_scenario(registry: &Registry, source: &ScenarioSource) -> Result<Scenario, String> {
    let mut text = String::new();
    let file = ScenarioFile::named(registry, Trust::Received, None, &source.path);
    let planned = file.and_then(|it| read_scenarios(&mut text, registry, &[it], &source.overrides));
    let (_, mut planned) = planned.map_err(|error| text + &error.message)?;
    match (planned.pop(), planned.is_empty()) {
        (Some(only), true) => Ok(only.scenario),
        _ => Err("`assert_compatible` needs exactly one scenario".to_owned()),
    }
}

/// The first argument only names the type of the layers.
fn check<P: ProtocolSpec, L: Layers<P>>(
    _: fn(P, NodeId) -> L,
    scenario: &Scenario,
    path: &Path,
) -> Result<(), String> {
    let name = path.display();
    let stored: Vec<Sample> = match fs::read_to_string(path) {
        Ok(text) => ron::from_str(&text).map_err(|error| format!("{name}:{error}"))?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(format!("{name}: {error}")),
    };
    let current = collect::<L::Message, L::Disk>(scenario)?;
    if current.is_empty() {
        return Err("the scenario produces no message and no write".to_owned());
    }
    let is_known =
        |it: &Sample| stored.iter().any(|old| (old.role, &old.kind) == (it.role, &it.kind));
    let mut problems = Vec::new();
    let mut accepted: BTreeMap<Kind, &Sample> = BTreeMap::new();
    for sample in &stored {
        let text = match sample.role {
            Role::Message => decode::<L::Message>(&sample.bytes),
            Role::Write => decode::<<L::Disk as Disk>::Write>(&sample.bytes),
            Role::Disk => decode::<L::Disk>(&sample.bytes),
        };
        if text.as_ref() == Some(&sample.text) {
            accepted.insert((sample.role, sample.kind.clone()), sample);
        } else {
            let actual =
                text.map_or("no longer decodes".to_owned(), |it| format!("now decodes to {it}"));
            problems.push(format!("{} has changed: {} {actual}", describe(sample), sample.text));
        }
    }
    for sample in &current {
        accepted.entry((sample.role, sample.kind.clone())).or_insert(sample);
        if !is_known(sample) {
            let effect = match sample.role {
                Role::Message => "earlier releases drop it",
                Role::Write | Role::Disk => "earlier releases cannot start from it",
            };
            problems.push(format!("{} is new, and {effect}: {}", describe(sample), sample.text));
        }
    }
    let mut pending = path.as_os_str().to_owned();
    pending.push(".new");
    let pending = OutputPath::named(pending);
    if problems.is_empty() {
        _ = pending.remove_file();
        return Ok(());
    }
    let one_per_line = PrettyConfig::new().depth_limit(1).new_line("\n");
    let text = ron::ser::to_string_pretty(&Vec::from_iter(accepted.into_values()), one_per_line);
    pending
        .write(text.map_err(|error| error.to_string())? + "\n")
        .map_err(|error| error.to_string())?;
    Err(format!(
        "{name} does not match the protocol:\n  {}\nto accept this, rename {} to {name}",
        problems.join("\n  "),
        pending.display()
    ))
}

fn decode<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Option<String> {
    wire::decode::<T>(bytes).map(|it| text_of(&it))
}

fn describe(sample: &Sample) -> String {
    let role = match sample.role {
        Role::Message => "message",
        Role::Write => "write",
        Role::Disk => "disk",
    };
    match sample.kind.as_str() {
        "" => format!("the {role}"),
        kind => format!("the {role} `{kind}`"),
    }
}
