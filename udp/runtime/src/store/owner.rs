//! The identity of a database, and its migration from earlier releases.

use engine::trace::UnreadableFormat;
use kernel::id::NodeId;
use kernel::wire::{decode, encode};
use redb::{ReadableTable, Table};
use ron::Value;

use super::error::{InternalError, InternalResult};
use crate::text;

/// Version of the table layout. Increment it whenever an older file could be misread.
const FORMAT: u32 = 1;

/// The key of the format version, the cluster, the protocol's settings and the nodes.
const OWNER: &str = "owner";
/// The key of the protocol and the links. A file of an earlier release lacks it, and never gets it,
/// because a start with the wrong links would then lock out the right ones.
const STACK: &str = "stack";

type OwnerRecord = (u32, String, String, Vec<NodeId>);

/// The cluster, protocol and links that own a storage file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The name of the cluster.
    pub cluster: String,
    /// The name of the protocol, without its settings.
    pub protocol: String,
    /// The name of the links, without their settings. Empty if they are part of the protocol.
    pub links: String,
    /// The protocol with its settings, which identifies the files that state nothing else.
    pub settings: String,
    /// The names of the settings that must have the same values as when the file was created.
    pub disk_settings: &'static [&'static str],
}

impl Identity {
    /// Returns the identity of a hosted protocol, whose type includes its links.
    #[must_use]
    pub fn hosted(cluster: &str, protocol: &str) -> Identity {
        Identity {
            cluster: cluster.to_owned(),
            protocol: protocol.to_owned(),
            links: String::new(),
            settings: protocol.to_owned(),
            disk_settings: &[],
        }
    }
}

/// An identity with the nodes of the file, in ascending order.
#[derive(Clone, Debug)]
pub(super) struct Owner {
    pub(super) identity: Identity,
    pub(super) nodes: Vec<NodeId>,
}

impl Owner {
    /// Records this owner.
    pub(super) fn write(&self, meta: &mut Table<'_, &str, &[u8]>) -> InternalResult<()> {
        let Identity { cluster, protocol, links, settings, .. } = self.identity.clone();
        let record: OwnerRecord = (FORMAT, cluster, settings, self.nodes.clone());
        meta.insert(OWNER, encode(&record).as_slice())?;
        meta.insert(STACK, encode(&(protocol, links)).as_slice())?;
        Ok(())
    }

    /// Fails unless the file records this owner.
    pub(super) fn verify(
        &self,
        meta: &impl ReadableTable<&'static str, &'static [u8]>,
    ) -> InternalResult<()> {
        let invalid = || InternalError::corrupted("the owner record is missing or invalid");
        let record = meta.get(OWNER)?.ok_or_else(invalid)?;
        // Another format can have other fields after its version.
        let (format, _) =
            postcard::take_from_bytes::<u32>(record.value()).map_err(|_| invalid())?;
        if format != FORMAT {
            let unreadable =
                UnreadableFormat { kind: "database", found: format.into(), current: FORMAT.into() };
            return Err(InternalError::Format(unreadable));
        }
        let (_, cluster, settings, nodes): OwnerRecord =
            decode(record.value()).ok_or_else(invalid)?;
        let own = &self.identity;
        compare("cluster", &own.cluster, &cluster)?;
        match meta.get(STACK)? {
            Some(stack) => {
                let (protocol, links): (String, String) =
                    decode(stack.value()).ok_or_else(invalid)?;
                compare("protocol", &own.protocol, &protocol)?;
                compare("kind of links", &own.links, &links)?;
            }
            None => compare("protocol", protocol_in(&own.settings), protocol_in(&settings))?,
        }
        for name in own.disk_settings {
            let expected = describe_setting(&own.settings, name)?;
            let found = describe_setting(&settings, name)?;
            if expected != found {
                return Err(InternalError::SettingChanged { expected, found });
            }
        }
        compare("set of nodes", &list(&self.nodes), &list(&nodes))
    }
}

/// Returns the part of a protocol's text that identifies it: its name, or for Python the name of its
/// class's file. The name of a hosted protocol has no settings.
fn protocol_in(settings: &str) -> &str {
    match settings.split_once('(') {
        Some(("Python", rest)) => {
            let path = rest.split('"').nth(1).unwrap_or(settings);
            let file = path.rsplit(['/', '\\']).next().unwrap_or(path);
            file.split(':').next().unwrap_or(file)
        }
        Some((name, _)) if name.chars().all(char::is_alphanumeric) => name,
        _ => settings,
    }
}

/// Describes the values of a numeric setting in a protocol's text, as in `` `table: 2` ``.
fn describe_setting(settings: &str, name: &str) -> InternalResult<String> {
    let settings = ron::from_str(settings)
        .map_err(|_| InternalError::corrupted("the protocol's settings are invalid"))?;
    let values = find_numbers(&settings, name);
    if values.is_empty() {
        return Ok(format!("no `{name}`"));
    }
    Ok(format!("`{name}: {}`", values.join(", ")))
}

/// Returns the value of each numeric field with this name, at any depth.
fn find_numbers(value: &Value, name: &str) -> Vec<String> {
    let find_in_field = |field: (&Value, &Value)| match field {
        (Value::String(key), Value::Number(number)) if key == name => {
            vec![number.into_f64().to_string()]
        }
        (_, nested) => find_numbers(nested, name),
    };
    match value {
        Value::Map(fields) => fields.iter().flat_map(find_in_field).collect(),
        Value::Seq(items) => items.iter().flat_map(|item| find_numbers(item, name)).collect(),
        _ => Vec::new(),
    }
}

fn list(nodes: &[NodeId]) -> String {
    Vec::from_iter(nodes.iter().map(NodeId::to_string)).join(", ")
}

fn compare(attribute: &'static str, expected: &str, found: &str) -> InternalResult<()> {
    if expected == found {
        return Ok(());
    }
    let [expected, found] =
        text::sanitize_difference([expected, found]).map(|it| format!("`{it}`"));
    Err(InternalError::OwnerMismatch { attribute, expected, found })
}
