//! The versions of the protocol that the upgrades of a scenario lead to.
//!
//! An upgrade overrides the present settings of its target, so the result depends on the upgrades
//! that the node has had before. A search and a rerun with fewer faults can change those. This
//! module therefore reads the protocol once for each combination that a node can reach. One that
//! the file does not declare is invalid if it would load other code or start another command.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use kernel::id::VersionId;
use kernel::time::SimDuration;
use registry::{ConfiguredProtocol, NodeKind};

use crate::faults::triggers::{TriggerSpec, start_time};
use crate::faults::upgrade::{Rollout, SettingChanges};
use crate::setting_value;
use crate::syntax::diagnostic::{Code, Diagnostic, Severity};
use crate::syntax::fields::{FieldType, Fields};
use crate::syntax::overrides::{RelativeOverride, Segment, path_segments};
use crate::syntax::raw::RawRon;
use crate::syntax::resolved::RonValue;
use crate::syntax::source_span::SourceSpan;

/// Maximum number of versions.
const VERSIONS_MAX: usize = 64;

/// The versions of a scenario. It is empty if there is no upgrade.
#[derive(Clone, Debug, Default)]
pub struct Versions {
    /// The settings of the protocol, indexed by [`VersionId`].
    pub(crate) settings: Vec<RonValue>,
    /// The effect of each distinct upgrade.
    transitions: Vec<(SettingChanges, Arc<[Option<VersionId>]>)>,
}

impl Versions {
    /// Returns the version to which an upgrade leads from each one. An entry is `None` if the
    /// settings are invalid, or if no target can have that version.
    ///
    /// # Panics
    /// Panics if no upgrade of the scenario had these changes when it was read.
    #[must_use]
    pub fn successors(&self, changes: &SettingChanges) -> Arc<[Option<VersionId>]> {
        let transition = self.transitions.iter().find(|(it, _)| it == changes);
        Arc::clone(&transition.expect("the scenario should have been read with this upgrade").1)
    }

    /// Returns the settings in which a version differs from the first, such as `node: "v2.py"`.
    #[must_use]
    pub fn differences(&self, version: VersionId) -> Vec<String> {
        self.settings[version.0].differences("", &self.settings[0])
    }
}

/// A function that reads the protocol from the top-level fields.
pub(crate) type ProtocolParser<'p> = dyn Fn(&mut Fields<'_>) -> Option<ConfiguredProtocol> + 'p;

/// Reads the versions, and adds them to `protocol`, which is the value of the top-level `field`.
/// Also returns the changes of each upgrade, in the order of the faults.
///
/// This precedes the parsing of the workload and the faults, which can refer to the operations and
/// the marks of any version.
pub(crate) fn parse_versions(
    f: &Fields<'_>,
    field: &'static str,
    protocol: Option<&mut ConfiguredProtocol>,
    parse: &ProtocolParser<'_>,
) -> (Versions, Vec<SettingChanges>) {
    let upgrades = f.peek_items("faults", "Upgrade").into_iter();
    let upgrades = Vec::from_iter(upgrades.map(|it| Declaration::read(it, field)));
    if upgrades.is_empty() {
        return Default::default();
    }
    let (Some(protocol), Some(settings)) = (protocol, f.resolved_value(field)) else {
        // This lists the files of code that lack a permit.
        for upgrade in &upgrades {
            let overrides = Vec::from_iter(upgrade.overrides());
            f.cx.without_diagnostics(|| parse(&mut f.with_overrides(&overrides)));
        }
        return Default::default();
    };
    let initial =
        Version { overrides: Vec::new(), settings: settings.clone(), protocol: protocol.clone() };
    let mut reader = VersionReader {
        f,
        field,
        parse,
        upgrades: &upgrades,
        versions: vec![initial],
        successors: BTreeMap::new(),
        changes: vec![None; upgrades.len()],
    };
    let sequences = sequences(&upgrades, f.cluster_size());
    upgrades
        .iter()
        .for_each(|it| it.check_groups(f, &Vec::from_iter(protocol.roles.named()), &upgrades));
    let is_valid = sequences.iter().all(|it| reader.read_declared_order(it).is_some());
    let declared = reader.versions.len();
    f.cx.is_undeclared.set(true);
    let is_valid = is_valid && sequences.iter().all(|it| reader.read_other_orders(it));
    f.cx.is_undeclared.set(false);
    if is_valid && declared > 1 {
        let others = Vec::from_iter(reader.versions[1..].iter().map(|it| &it.protocol));
        protocol.add_versions(&others, declared - 1, f);
    }
    reader.finish()
}

/// The parts of an upgrade that determine the versions.
struct Declaration<'r> {
    /// The location of `set`.
    span: SourceSpan,
    /// The nodes that can be targets, as inclusive ranges.
    candidates: Vec<(u32, u32)>,
    /// The earliest start, or `None` if an event triggers the upgrade.
    start: Option<SimDuration>,
    settings: Vec<(Vec<Segment>, RawRon<'r>)>,
}

impl<'r> Declaration<'r> {
    fn read(mut f: Fields<'r>, protocol_field: &str) -> Declaration<'r> {
        let cx = f.cx;
        // The parser of the faults reports the errors in the other fields.
        let targets = cx.without_diagnostics(|| Rollout::parse(&mut f));
        let set = f.take("set", FieldType::optional(""), "");
        let start = match cx.without_diagnostics(|| f.optional("at", start_time(), "")) {
            Some(TriggerSpec::At(at) | TriggerSpec::Between(at, _)) => Some(at),
            _ => None,
        };
        let mut settings = Vec::new();
        let example = format!("{{\"{protocol_field}.name\": value}}");
        for entry in f.entries("set", &set, &example, |diagnostic, _, _| diagnostic) {
            let SourceSpan { source, start, .. } = entry.key_span;
            let mut path = path_segments(source, &entry.key, start + '"'.len_utf8());
            // With an escape sequence, the offsets in the key are not those in the file.
            if entry.key_span.range().len() != entry.key.len() + 2 {
                path.iter_mut().for_each(|it| it.span = entry.key_span);
            }
            settings.push((path, entry.value));
        }
        settings.extend(set.overrides.iter().map(|it| (it.path.to_vec(), it.raw)));
        for (path, _) in settings.extract_if(.., |(path, _)| path[0].name != protocol_field) {
            let title = format!("an upgrade can change only `{protocol_field}`");
            let help = format!("start the path of each setting with `{protocol_field}`");
            let diagnostic = Diagnostic::error(Code::S106, path[0].span, title);
            cx.report(diagnostic.label("all versions share this field").help(help, Vec::new()));
        }
        let candidates = targets.candidates(f.cluster_size());
        Declaration { span: f.span_of("set"), candidates, start, settings }
    }

    /// Reports each setting that belongs to a group of nodes, none of which is a target. A rollout
    /// can be split, so the targets of `all` upgrades with the same settings count.
    fn check_groups(&self, f: &Fields<'_>, groups: &[(&str, Range<u32>)], all: &[Self]) {
        let text =
            |it: &Self| Vec::from_iter(it.settings.iter().map(|it| (join(&it.0), it.1.text)));
        let parts = all.iter().filter(|it| text(it) == text(self));
        for (path, _) in &self.settings {
            let group = |segment: &Segment| {
                let (name, nodes) = groups.iter().find(|(name, _)| *name == segment.name)?;
                Some((name, nodes, segment.span))
            };
            let Some((name, nodes, span)) = path[1..].iter().find_map(group) else { continue };
            let overlaps = |(first, last): &(u32, u32)| *first < nodes.end && nodes.start <= *last;
            let mut targets = parts.clone().flat_map(|it| &it.candidates);
            if !self.candidates.is_empty() && !targets.any(overlaps) {
                let title = format!("this upgrade restarts no node of `{name}`");
                let diagnostic = Diagnostic::error(Code::S106, span, title);
                let help = format!("add \"{name}\" to its `node`");
                f.report(
                    diagnostic.label("the setting would have no effect").help(help, Vec::new()),
                );
            }
        }
    }

    fn overrides(&self) -> impl Iterator<Item = RelativeOverride<'_>> {
        self.settings.iter().map(|(path, raw)| RelativeOverride { path, raw: *raw })
    }

    /// Returns the values that this upgrade has given to the `settings` of a protocol.
    fn changes(&self, settings: &RonValue) -> SettingChanges {
        let change = |(path, _): &(Vec<Segment>, _)| {
            // If a value has no place of its own, the enclosing one stands for it.
            let mut value = settings;
            let mut length = 1;
            while let Some(child) = path.get(length).and_then(|it| value.child(&it.name)) {
                value = child;
                length += 1;
            }
            (join(&path[..length]), value.without_defaults())
        };
        let mut changes: Vec<(String, RonValue)> = Vec::new();
        for change in self.settings.iter().map(change) {
            changes.retain(|(path, _)| *path != change.0);
            changes.push(change);
        }
        SettingChanges(changes)
    }
}

/// Returns the text that identifies a version: its settings without those that have no effect.
fn effective_settings(settings: &RonValue, protocol: &ConfiguredProtocol) -> String {
    let mut settings = settings.clone();
    if let RonValue::Struct(_, fields) = &mut settings {
        fields.retain(|(name, _)| !protocol.hosting.redundant_settings.contains(name));
    }
    settings.to_line()
}

fn join(path: &[Segment]) -> String {
    Vec::from_iter(path.iter().map(|it| it.name.as_str())).join(".")
}

/// Returns each distinct list of the upgrades that one node can have, as their positions. A list is
/// in the order of their starts. An upgrade that an event triggers follows its predecessor in the
/// file.
fn sequences(upgrades: &[Declaration<'_>], nodes: u32) -> BTreeSet<Vec<usize>> {
    let mut start = SimDuration::ZERO;
    let mut order = Vec::new();
    for (position, upgrade) in upgrades.iter().enumerate() {
        start = upgrade.start.unwrap_or(start);
        order.push((start, position));
    }
    order.sort();
    let ranges = upgrades.iter().flat_map(|it| &it.candidates);
    let boundaries = ranges.flat_map(|(first, last)| [*first, last.saturating_add(1)]);
    let sequence = |node: u32| {
        let can_reach = |position: &usize| {
            upgrades[*position].candidates.iter().any(|it| (it.0..=it.1).contains(&node))
        };
        Vec::from_iter(order.iter().map(|it| it.1).filter(can_reach))
    };
    let mut sequences = BTreeSet::from_iter(boundaries.filter(|it| *it < nodes).map(sequence));
    // An upgrade without a target must be valid too.
    let unused = (0..upgrades.len()).filter(|it| upgrades[*it].candidates.is_empty());
    sequences.extend(unused.map(|it| vec![it]));
    sequences
}

struct Version<'r> {
    /// One list of overrides that results in these settings.
    overrides: Vec<RelativeOverride<'r>>,
    settings: RonValue,
    protocol: ConfiguredProtocol,
}

struct VersionReader<'r> {
    f: &'r Fields<'r>,
    field: &'static str,
    parse: &'r ProtocolParser<'r>,
    upgrades: &'r [Declaration<'r>],
    versions: Vec<Version<'r>>,
    /// The result of each upgrade in each version, as far as it has been read.
    successors: BTreeMap<(usize, VersionId), Option<VersionId>>,
    /// The changes of each upgrade that has been read.
    changes: Vec<Option<SettingChanges>>,
}

impl VersionReader<'_> {
    /// Reads the versions of a node that has all upgrades of a sequence. Returns the last one, or
    /// `None` after reporting an error.
    fn read_declared_order(&mut self, sequence: &[usize]) -> Option<VersionId> {
        sequence.iter().try_fold(VersionId::INITIAL, |it, upgrade| self.successor(it, *upgrade))
    }

    /// Reads the versions of a node that misses upgrades or has them in another order. These may be
    /// invalid. Returns `false` after reporting that there are too many.
    fn read_other_orders(&mut self, sequence: &[usize]) -> bool {
        let cx = self.f.cx;
        let mut reached = vec![VersionId::INITIAL];
        let mut next = 0;
        while let Some(&version) = reached.get(next) {
            next += 1;
            for &upgrade in sequence {
                let successor = cx.without_diagnostics(|| self.successor(version, upgrade));
                reached.extend(successor.filter(|it| !reached.contains(it)));
                if self.versions.len() > VERSIONS_MAX {
                    let title = format!(
                        "the upgrades can be combined to more than {VERSIONS_MAX} versions"
                    );
                    let help = "let the upgrades of one node set the same paths";
                    let span = self.upgrades[upgrade].span;
                    cx.report(Diagnostic::error(Code::S105, span, title).help(help, Vec::new()));
                    return false;
                }
            }
        }
        true
    }

    fn successor(&mut self, version: VersionId, upgrade: usize) -> Option<VersionId> {
        if let Some(known) = self.successors.get(&(upgrade, version)) {
            return *known;
        }
        let successor = self.read(version, upgrade);
        self.successors.insert((upgrade, version), successor);
        successor
    }

    /// Reads the protocol with the settings of a version and those of an upgrade.
    fn read(&mut self, version: VersionId, upgrade: usize) -> Option<VersionId> {
        let declaration = &self.upgrades[upgrade];
        let mut overrides = self.versions[version.0].overrides.clone();
        overrides.extend(declaration.overrides());
        let cx = self.f.cx;
        let mut f = self.f.with_overrides(&overrides);
        let free_settings = cx.free_settings.take();
        cx.is_upgrade.set(true);
        let (protocol, has_errors) = cx.annotating(
            |diagnostic| self.cite_upgrade(diagnostic, version, upgrade),
            || cx.catching_errors(|| (self.parse)(&mut f)),
        );
        cx.is_upgrade.set(false);
        cx.free_settings.replace(free_settings);
        if has_errors {
            return None;
        }
        let protocol = protocol?;
        let settings = f.resolved_value(self.field)?.clone();
        if let Some(part) = self.forbidden_change(&protocol, &settings) {
            let title = format!("an upgrade cannot change {part}");
            let diagnostic = Diagnostic::error(Code::S106, declaration.span, title);
            let help = "all versions run in one cluster, so they must agree on that";
            cx.report(diagnostic.label("differs from the first version").help(help, Vec::new()));
            return None;
        }
        self.changes[upgrade].get_or_insert_with(|| declaration.changes(&settings));
        let line = effective_settings(&settings, &protocol);
        let mut versions = self.versions.iter();
        let known = versions.position(|it| effective_settings(&it.settings, &it.protocol) == line);
        let has_commands = matches!(protocol.nodes, NodeKind::Program | NodeKind::BlackBox);
        if known.is_none() && has_commands && cx.is_undeclared.get() {
            return None;
        }
        Some(VersionId(known.unwrap_or_else(|| {
            self.versions.push(Version { overrides, settings, protocol });
            self.versions.len() - 1
        })))
    }

    /// Explains an error that may be due to the settings which earlier upgrades have left.
    fn cite_upgrade(
        &self,
        diagnostic: Diagnostic,
        version: VersionId,
        upgrade: usize,
    ) -> Diagnostic {
        let span = self.upgrades[upgrade].span;
        let is_inside =
            diagnostic.span.source == span.source && span.range().contains(&diagnostic.span.start);
        if diagnostic.severity != Severity::Error || is_inside {
            return diagnostic;
        }
        let note = format!(
            "an upgrade keeps the other settings of {version}; to drop them, set all of `{}`",
            self.field
        );
        diagnostic.secondary_label(span, "invalid after this upgrade").note(note)
    }

    /// Names the part in which a version must not differ from the first, if it does.
    fn forbidden_change(
        &self,
        protocol: &ConfiguredProtocol,
        settings: &RonValue,
    ) -> Option<String> {
        let initial = &self.versions[0];
        let [text, initial_text] = [settings, &initial.settings].map(RonValue::to_line);
        let differs =
            |name: &&&str| setting_value(&text, name) != setting_value(&initial_text, name);
        let info = &initial.protocol.entry.info;
        let setting = info.fixed_settings.iter().chain(info.disk_settings).find(differs);
        let is_same_protocol = protocol.entry.info.name == info.name;
        match setting {
            Some(name) if is_same_protocol => Some(format!("`{name}`")),
            _ => initial.protocol.incompatibility(protocol).map(str::to_owned),
        }
    }

    fn finish(self) -> (Versions, Vec<SettingChanges>) {
        let changes = Vec::from_iter(self.changes.into_iter().map(Option::unwrap_or_default));
        let successors = |own: &SettingChanges| {
            let mut successors = vec![None; self.versions.len()];
            for ((upgrade, version), successor) in &self.successors {
                if changes[*upgrade] == *own {
                    successors[version.0] = *successor;
                }
            }
            successors.into()
        };
        let transitions = changes.iter().map(|it| (it.clone(), successors(it))).collect();
        let settings = self.versions.into_iter().map(|it| it.settings).collect();
        (Versions { settings, transitions }, changes)
    }
}
