//! The settings of the system under test, whose types only the protocol knows.

use std::sync::Arc;

use kernel::time::SimDuration;

use crate::network::links::{AssumedGuarantee, LinkSpec};
use crate::syntax::fields::Fields;
use crate::syntax::file::FileReference;
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::to_unquoted_ron;
use crate::syntax::variation::FreeSetting;
use crate::values::field_spans::FieldSpans;
use crate::values::nodes::renumber;

/// The values of `protocol`, `links`, `topology`, `routing` and `fault_model`. They are opaque, but
/// know their node IDs, their files and their durations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedSettings {
    /// A struct with those fields. Clones share it.
    fields: Arc<RonValue>,
    /// The field that replaces `protocol`, such as `services`.
    pub(crate) shorthand: Option<&'static str>,
}

impl ResolvedSettings {
    /// Collects the settings from the parsed fields of a scenario.
    pub(crate) fn new(f: &Fields<'_>, shorthand: Option<&'static str>) -> ResolvedSettings {
        let names =
            [shorthand.unwrap_or("protocol"), "links", "topology", "routing", "fault_model"];
        let fields = names.into_iter().filter_map(|it| Some((it, f.resolved_value(it)?.clone())));
        ResolvedSettings { fields: Arc::new(RonValue::Struct("", fields.collect())), shorthand }
    }

    /// Makes every saved copy state `links` if the scenario does, even as the default, and omit them
    /// otherwise.
    pub(crate) fn keep_links_as_written(&mut self, spans: &FieldSpans) {
        match self.fields_mut().field_mut("links") {
            Some(links) if spans.links.is_some() => _ = links.expand_default(),
            _ => self.fields_mut().remove("links"),
        }
    }

    pub(crate) fn field(&self, name: &str) -> Option<&RonValue> {
        self.fields.field(name)
    }

    pub(crate) fn protocol(&self) -> Option<&RonValue> {
        self.field(self.shorthand.unwrap_or("protocol"))
    }

    fn fields_mut(&mut self) -> &mut RonValue {
        Arc::make_mut(&mut self.fields)
    }

    pub(crate) fn files_mut(&mut self) -> Vec<&mut FileReference> {
        self.fields_mut().files_mut()
    }

    pub(crate) fn assume_links(&mut self, guarantee: AssumedGuarantee) {
        let name = LinkSpec::Assumed(guarantee).guarantee().name();
        self.fields_mut().set("links", RonValue::Tuple("Assumed", vec![to_unquoted_ron(&name)]));
    }

    /// Removes a node from the cluster. Returns `false` if a setting names that node.
    pub(crate) fn remove_node(&mut self, removed: u32) -> bool {
        self.fields_mut().nodes_mut().into_iter().all(|node| renumber(node, removed))
    }

    /// Takes the node IDs of `other`, if removing at most `removed` nodes can explain them.
    pub(crate) fn renumber_like(&mut self, other: &ResolvedSettings, removed: u32) {
        let pairs = self.fields_mut().node_pairs(&other.fields);
        if pairs.iter().all(|(old, new)| *new <= **old && **old - new <= removed) {
            for (old, new) in pairs {
                *old = new;
            }
        }
    }

    /// Returns the struct that contains a setting, unless that is inside a list.
    pub(crate) fn parent(&self, setting: &FreeSetting) -> Option<&RonValue> {
        setting.parent_fields().try_fold(&*self.fields, RonValue::field)
    }

    fn parent_mut(&mut self, setting: &FreeSetting) -> Option<&mut RonValue> {
        setting.parent_fields().try_fold(self.fields_mut(), RonValue::field_mut)
    }

    fn stated_value(&self, setting: &FreeSetting) -> Option<&RonValue> {
        self.parent(setting)?.field(setting.name).filter(|it| !it.is_default())
    }

    fn set(&mut self, setting: &FreeSetting, value: RonValue) {
        if let Some(parent) = self.parent_mut(setting) {
            parent.set(setting.name, value);
        }
    }

    /// Takes the value of a setting from `other`, unless that has the default.
    pub(crate) fn copy_from(&mut self, other: &ResolvedSettings, setting: &FreeSetting) {
        if let Some(value) = other.stated_value(setting) {
            self.set(setting, value.clone());
        }
    }

    /// Returns the value of a setting, if it is a duration.
    pub fn duration(&self, setting: &FreeSetting) -> Option<SimDuration> {
        match self.parent(setting)?.field(setting.name)?.resolved() {
            RonValue::Duration(duration) => Some(*duration),
            _ => None,
        }
    }

    /// Replaces the value of a setting that is a duration.
    pub fn set_duration(&mut self, setting: &FreeSetting, duration: SimDuration) {
        self.set(setting, RonValue::Duration(duration));
    }

    /// Resets a setting to its default. Returns whether it had another value.
    pub fn reset(&mut self, setting: &FreeSetting) -> bool {
        let is_stated = self.stated_value(setting).is_some();
        if is_stated && let Some(parent) = self.parent_mut(setting) {
            parent.remove(setting.name);
        }
        is_stated
    }

    /// Returns whether any duration of the protocol differs from its default.
    pub fn has_stated_duration(&self) -> bool {
        fn has_duration(value: &RonValue) -> bool {
            match value {
                RonValue::Duration(_) => true,
                RonValue::Default(_) => false,
                other => other.children().into_iter().any(has_duration),
            }
        }
        self.protocol().is_some_and(has_duration)
    }

    /// Makes the scenario's text state a setting of the protocol, even if it has its default.
    pub fn show(&mut self, name: &str) {
        let protocol = self.fields_mut().field_mut("protocol");
        if let Some(setting) = protocol.and_then(|it| it.field_mut(name)) {
            setting.expand_default();
        }
    }
}
