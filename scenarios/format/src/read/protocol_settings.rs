//! Reads the settings of one protocol outside a scenario.

use kernel::port_spec::PortSpec;
use kernel::protocol_spec::ProtocolSpec;
use registry::{LinkRequirement, Registry};

use crate::read::invalid::InvalidScenario;
use crate::read::{Overrides, read};
use crate::syntax::source_span::Sources;

/// Returns the settings of a protocol for a cluster of `nodes` nodes.
///
/// `arguments` are written as in a scenario, such as `timeout: 300ms, pre_vote: false`. An omitted
/// setting has the same default as there, so an empty string gives all defaults.
///
/// # Errors
/// Fails if an argument is invalid, or if the protocol does not support that number of nodes.
pub fn parse_settings<S>(nodes: u32, arguments: &str) -> Result<S, InvalidScenario>
where
    S: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>,
{
    let mut sources = Sources::new();
    let file = sources.add("scenario", format!("(name: \"settings\", nodes: {nodes})"));
    let protocol = sources.add("settings", format!("{}(\n{arguments}\n)", S::INFO.name));
    let values = vec![("protocol".to_owned(), protocol)];
    let overrides = Overrides { values, ..Overrides::default() };
    let result = read(&sources, file, &overrides, Registry::new().with::<S>().entries());
    let settings = result.scenario.and_then(|it| it.protocol.settings::<S>().cloned());
    let mut settings =
        settings.ok_or(InvalidScenario::Rejected { sources, diagnostics: result.diagnostics })?;
    // A real network can duplicate any message.
    settings.expect_duplicates();
    Ok(settings)
}
