//! Descriptions of the registered protocols and properties, for `list` and `explain`.

use std::collections::BTreeMap;

use format::confidentiality;
use kernel::property::{PropertyInfo, PropertyKind};
use registry::{Registry, RegistryEntry};

use crate::output::reference::Reference;

/// Describes one protocol: its layers, operations, properties, metrics, marks and parameters.
pub fn describe_protocol(entry: &RegistryEntry, reference: &Reference) -> String {
    let info = entry.info;
    let path = format!("scenario.protocol.{}", info.name);
    let signature = reference.signature("scenario.protocol", info.name);
    let operations_path = format!("{path}.do");
    let operations = reference.get(&operations_path).map_or(&[][..], |doc| &doc.options);
    let operations: Vec<String> = operations
        .iter()
        .map(|operation| reference.signature(&operations_path, operation))
        .collect();
    let marks: String = entry
        .marks
        .iter()
        .map(|mark| format!("  marks      {}: {}\n", mark.name, mark.description))
        .collect();
    let metrics = match &Vec::from_iter(entry.metrics.iter().map(|it| it.name))[..] {
        [] => String::new(),
        names => format!("  metrics    {}\n", names.join(", ")),
    };
    let source = match info.source {
        "" => String::new(),
        source => format!("   ({source})"),
    };
    let layers = match info.layers {
        [] => String::new(),
        layers => format!("  layers     {}\n", layers.join(" over ")),
    };
    format!(
        "{signature}: {}{source}\n\
         {layers}  faults     {}\n  operations {}\n  properties {}\n\
         {metrics}{marks}{}",
        info.description,
        entry.info.fault_model.name(),
        operations.join(", "),
        Vec::from_iter(entry.properties.iter().map(|it| it.name)).join(", "),
        reference.format_arguments(&path),
    )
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
        let mut properties = entry.properties.clone();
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
