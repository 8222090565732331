//! Reads the settings of one protocol outside a scenario.

use std::any::type_name;
use std::fmt::Debug;

use kernel::interface::Interface;
use kernel::port_spec::PortSpec;
use kernel::prelude::*;
use kernel::settings::Settings;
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

/// Constructs settings from their `#[setting(default = ..)]` attributes, for a test or a host.
pub trait Defaults {
    /// Returns the settings that a scenario with this many nodes has if it states none.
    ///
    /// # Panics
    /// Panics if a parameter has no default, or if a default is invalid for that number of nodes.
    #[doc(alias = "default")]
    fn defaults(nodes: u32) -> Self;
}

impl<S: Settings + Clone + Debug + Send + Sync + 'static> Defaults for S {
    #[track_caller]
    fn defaults(nodes: u32) -> S {
        match parse_settings::<Bare<S>>(nodes, "") {
            Ok(Bare(settings)) => settings,
            Err(error) => {
                panic!("cannot construct `{}` from its defaults:\n{error}", type_name::<S>())
            }
        }
    }
}

/// A protocol that only has settings, because a scenario reads them as part of one.
#[derive(Clone, Debug)]
struct Bare<S>(S);

impl<S: Settings> Settings for Bare<S> {
    const MARKS: &'static [MarkInfo] = &[];

    fn read(reader: &mut dyn Reader) -> Self {
        Bare(S::read(reader))
    }

    fn expect_duplicates(&mut self) {
        self.0.expect_duplicates();
    }
}

impl<S: Settings + Clone + Debug + Send + Sync + 'static> ProtocolSpec for Bare<S> {
    const INFO: ProtocolInfo = ProtocolInfo::new("Settings", "");
    type Port = Interface<Never, Never>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Idle
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Idle;

impl Protocol for Idle {
    type Offers = Interface<Never, Never>;
    type Needs = Net<Never>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, _: Event<Self>, _: &mut impl Effects<Self>) {}
}
