//! The identity of a database, and its migration from earlier releases.

use std::collections::BTreeMap;

use engine::trace::UnreadableFormat;
use kernel::id::NodeId;
use kernel::invariant::LayerRef;
use kernel::shape::Shape;
use kernel::wire::{decode, encode};
use redb::{ReadableTable, Table};
use serde::de::DeserializeOwned;

use super::error::{InternalError, InternalResult};
use crate::text;

/// Version of the table layout. Increment it whenever an older file could be misread.
const FORMAT: u32 = 1;

/// The key of the format version, the cluster, the protocol's settings and the nodes.
const OWNER: &str = "owner";
/// The key of the protocol and the links. A file of an earlier release lacks it, and never gets it,
/// because a start with the wrong links would then lock out the right ones.
const STACK: &str = "stack";
/// The key of the [`DiskSettings`]. A file that lacks one of them gets it at its next start.
const DISK_SETTINGS: &str = "disk_settings";
/// The key of the [`Shape`] of the stored values, as of the latest start.
const DISK_SHAPE: &str = "disk_shape";

/// The length at which the description of a changed type is cut. The file supplies parts of it.
const CONFLICT_CHARS_MAX: usize = 300;

/// The settings on which the meaning of a disk depends, by name, each with its value if it has one.
pub type DiskSettings = BTreeMap<String, Option<String>>;

type OwnerRecord = (u32, String, String, Vec<NodeId>);

/// The cluster, protocol and links that own a storage file.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The name of the cluster.
    pub cluster: String,
    /// The name of the protocol, without its settings.
    pub protocol: String,
    /// The name of the links, without their settings. Empty if they are part of the protocol.
    pub links: String,
    /// The protocol with its settings, which identifies the files that state nothing else.
    pub settings: String,
    /// The settings that must have the same values as when the file was created.
    pub disk_settings: DiskSettings,
    /// Finds a setting by its name in a text such as `settings`, for a file that states nothing else.
    pub find_setting: fn(&str, &str) -> Option<String>,
    /// The shape of the stored values.
    pub disk_shape: Shape,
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
            disk_settings: DiskSettings::new(),
            find_setting: |_, _| None,
            disk_shape: Shape::Unknown,
        }
    }

    /// Adds the disk settings that a layer has in a cluster of this size.
    pub fn add_layer(&mut self, layer: LayerRef<'_>, nodes: u32) {
        for (name, value) in layer.disk_settings(nodes) {
            self.disk_settings.insert(name.to_owned(), Some(value.to_string()));
        }
    }

    /// Fails unless the settings are `recorded`, or else those in the file's text of all settings.
    fn verify_settings(&self, recorded: &DiskSettings, text: &str) -> InternalResult<()> {
        for (name, expected) in &self.disk_settings {
            let found = match (recorded.get(name), (self.find_setting)(text, name)) {
                (Some(found), _) => found.clone(),
                // Neither text has the default, which can depend on the number of nodes.
                (None, None) if (self.find_setting)(&self.settings, name).is_none() => continue,
                (None, found) => found,
            };
            if found != *expected {
                let [expected, found] = [expected, &found].map(|value| match value {
                    Some(value) => text::sanitize(&format!("`{name}: {value}`")),
                    None => format!("no `{name}`"),
                });
                return Err(InternalError::SettingChanged { expected, found });
            }
        }
        Ok(())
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
    pub(super) fn write(
        &self,
        meta: &mut Table<'_, &'static str, &'static [u8]>,
    ) -> InternalResult<()> {
        let Identity { cluster, protocol, links, settings, .. } = self.identity.clone();
        let record: OwnerRecord = (FORMAT, cluster, settings, self.nodes.clone());
        meta.insert(OWNER, encode(&record).as_slice())?;
        meta.insert(STACK, encode(&(protocol, links)).as_slice())?;
        self.write_contents(meta)
    }

    /// Records how this owner interprets the contents of a file that it has verified.
    pub(super) fn write_contents(
        &self,
        meta: &mut Table<'_, &'static str, &'static [u8]>,
    ) -> InternalResult<()> {
        let mut settings: DiskSettings = read(meta, DISK_SETTINGS)?.unwrap_or_default();
        settings.extend(self.identity.disk_settings.clone());
        meta.insert(DISK_SETTINGS, encode(&settings).as_slice())?;
        meta.insert(DISK_SHAPE, encode(&self.identity.disk_shape).as_slice())?;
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
        match read::<(String, String)>(meta, STACK)? {
            Some((protocol, links)) => {
                compare("protocol", &own.protocol, &protocol)?;
                compare("kind of links", &own.links, &links)?;
            }
            None => compare("protocol", protocol_in(&own.settings), protocol_in(&settings))?,
        }
        own.verify_settings(&read(meta, DISK_SETTINGS)?.unwrap_or_default(), &settings)?;
        compare("set of nodes", &list(&self.nodes), &list(&nodes))?;
        match own.disk_shape.conflict_with(&read(meta, DISK_SHAPE)?.unwrap_or_default()) {
            Some(conflict) => Err(InternalError::TypeChanged(kernel::text::sanitize(
                &conflict,
                CONFLICT_CHARS_MAX,
            ))),
            None => Ok(()),
        }
    }
}

/// Returns a record that a file of an earlier release can lack.
fn read<T: DeserializeOwned>(
    meta: &impl ReadableTable<&'static str, &'static [u8]>,
    key: &str,
) -> InternalResult<Option<T>> {
    let invalid = || InternalError::corrupted("the owner record is invalid");
    meta.get(key)?.map(|record| decode(record.value()).ok_or_else(invalid)).transpose()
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
