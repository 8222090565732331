//! Descriptions of the registered protocols and properties, for `list` and `explain`.

use std::collections::BTreeMap;

use format::{confidentiality, with_default_settings};
use kernel::property::{PropertyInfo, PropertyKind};
use registry::{Registry, RegistryEntry};
use run::report::wrap;

use crate::output::reference::Reference;

/// Describes one protocol: its main settings, operations and properties. A verbose description has
/// all settings, and also the layers, metrics and marks.
pub fn describe_protocol(entry: &RegistryEntry, reference: &Reference, is_verbose: bool) -> String {
    let entry = with_default_settings(entry);
    let info = entry.info;
    let path = format!("scenario.protocol.{}", info.name);
    let mut title = format!("{}: {}", info.name, info.description);
    if !info.source.is_empty() {
        title += &format!("   ({})", info.source);
    }
    let mut settings = reference.argument_names(&path);
    let mut other_settings = Vec::new();
    if !is_verbose && !info.main_settings.is_empty() {
        other_settings = std::mem::replace(&mut settings, info.main_settings.to_vec());
        other_settings.retain(|it| !settings.contains(it));
    }
    let operations_path = format!("{path}.do");
    let operations = reference.get(&operations_path).map_or(&[][..], |doc| &doc.options);
    let operations = operations.iter().map(|it| reference.signature(&operations_path, it));
    let mut facts = vec![
        ("operations", Vec::from_iter(operations).join(", ")),
        ("properties", Vec::from_iter(entry.properties.iter().map(|it| it.name)).join(", ")),
        ("faults", entry.fault_model().name().to_owned()),
    ];
    if is_verbose {
        facts.push(("layers", info.layers.join(" over ")));
        facts.push(("metrics", Vec::from_iter(entry.metrics.iter().map(|it| it.name)).join(", ")));
        let marks = entry.marks.iter();
        facts.extend(marks.map(|it| ("marks", format!("{}: {}", it.name, it.description))));
    }
    let mut text = format!("{title}\n{}", reference.format_arguments(&path, &settings, is_verbose));
    if !other_settings.is_empty() {
        text += &wrap("  other settings: ", &other_settings.join(", "), "    ");
    }
    text.extend((!settings.is_empty()).then_some('\n'));
    for (label, fact) in facts.iter().filter(|(_, it)| !it.is_empty()) {
        text += &wrap(&format!("  {label:11}"), fact, &" ".repeat(13));
    }
    if !is_verbose {
        text += "\n`-v` describes all settings, and lists the metrics and marks.\n";
    }
    text
}

/// A property and the protocols that offer it.
pub struct PropertyListing {
    /// Name, kind and definition.
    pub info: PropertyInfo,
    /// The property's labels in the literature, such as `RB4`.
    pub labels: Vec<&'static str>,
    /// Names of the protocols that offer the property.
    pub protocols: Vec<&'static str>,
    /// The families of those protocols.
    pub families: Vec<&'static str>,
}

impl PropertyListing {
    /// Returns the temporal operator that asserts the property.
    pub const fn operator(&self) -> &'static str {
        match self.info.kind {
            PropertyKind::Safety => "always",
            PropertyKind::Liveness => "eventually",
        }
    }
}

/// Returns all properties, sorted by name. Properties with the same name and definition are merged.
pub fn property_listings(registry: &Registry) -> Vec<PropertyListing> {
    let mut listings: BTreeMap<(&str, &str), PropertyListing> = BTreeMap::new();
    for entry in registry.entries() {
        let mut properties = with_default_settings(entry).properties;
        if properties.iter().all(|info| info.name != confidentiality::INFO.name) {
            properties.push(confidentiality::INFO);
        }
        for info in properties {
            let property = listings.entry((info.name, info.description)).or_insert_with(|| {
                PropertyListing { info, labels: vec![], protocols: vec![], families: vec![] }
            });
            if !info.number.is_empty() && !property.labels.contains(&info.number) {
                property.labels.push(info.number);
            }
            property.protocols.push(entry.info.name);
            if !property.families.contains(&entry.family) {
                property.families.push(entry.family);
            }
        }
    }
    listings.into_values().collect()
}
