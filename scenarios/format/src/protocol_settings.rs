//! Reads the settings of one protocol outside a scenario.

use kernel::port_spec::PortSpec;
use kernel::protocol_spec::ProtocolSpec;
use registry::{LinkRequirement, Registry};

use crate::modify::InvalidScenario;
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
    let name = S::INFO.name;
    let text =
        format!("Scenario(name: \"settings\", nodes: {nodes}, protocol: {name}(\n{arguments}\n))");
    let mut sources = Sources::new();
    let source = sources.add("settings", text);
    let result =
        read(&sources, source, &Overrides::default(), Registry::new().with::<S>().entries());
    let settings = result.scenario.and_then(|it| it.protocol.settings::<S>().cloned());
    let mut settings =
        settings.ok_or(InvalidScenario::Rejected { sources, diagnostics: result.diagnostics })?;
    // A real network can duplicate any message.
    settings.expect_duplicates();
    Ok(settings)
}
