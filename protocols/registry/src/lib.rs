//! The registry of protocols and built-in scenarios.

mod configured;
pub mod engine_builder;
mod entry;
mod library;
pub mod marks;
pub mod metrics;
pub mod outputs;
mod port_event;
mod protocol_spec;
pub mod value;
mod versions;

use kernel::port_spec::PortSpec;
use kernel::property::Metric;
use kernel::protocol_spec::{HasSpec, ProtocolSpec};

use crate::metrics::MetricInfo;

pub use configured::{AnySpec, ConfiguredProtocol, NodeKind, VersionInfo};
pub use entry::is_frame_kind;
pub use entry::{RegistryEntry, Selector};
pub use library::LibraryFile;
pub use port_event::{Indication, PortEvent};
pub use protocol_spec::{LinkGuarantee, LinkRequirement};

/// The protocols that scenarios can use.
///
/// ```ignore
/// Registry::new().with::<Flood>().with::<Echo>().and(builtin_registry())
/// ```
#[derive(Clone, Default)]
pub struct Registry {
    entries: Vec<RegistryEntry>,
    library: Vec<LibraryFile>,
    cleanups: Vec<fn()>,
}

impl Registry {
    /// Creates an empty registry.
    #[must_use]
    pub const fn new() -> Registry {
        Registry { entries: Vec::new(), library: Vec::new(), cleanups: Vec::new() }
    }

    /// Adds the protocol `R`, which is a `Node` or a [`ProtocolSpec`].
    ///
    /// # Panics
    /// Panics if a port metric has the same name as a common metric, if two properties have the
    /// same name, or if `R::INFO` names a property or a mark that does not exist.
    #[must_use]
    pub fn with<R: HasSpec<Spec: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>>>(
        mut self,
    ) -> Registry {
        self.entries.push(RegistryEntry::new::<R::Spec>());
        self
    }

    /// Adds a protocol whose port depends on its settings. `R` supplies its name and its
    /// documentation.
    ///
    /// # Panics
    /// Panics in the same cases as [`Registry::with`].
    #[must_use]
    #[doc(hidden)]
    pub fn with_selector<R: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>>(
        mut self,
        selector: Selector,
    ) -> Registry {
        let mut entry = RegistryEntry::new::<R>();
        entry.selector = Some(selector);
        self.entries.push(entry);
        self
    }

    /// Assigns the protocols that have no family yet to `family`, the heading under which lists
    /// show them.
    #[must_use]
    pub fn in_family(mut self, family: &'static str) -> Registry {
        self.entries
            .iter_mut()
            .filter(|it| it.family == entry::NO_FAMILY)
            .for_each(|it| it.family = family);
        self
    }

    /// Declares that all protocols so far ship with Stormglass.
    #[doc(hidden)] // For the registry of the built-in protocols.
    #[must_use]
    pub fn into_builtin(mut self) -> Registry {
        self.entries.iter_mut().for_each(|it| it.is_builtin = true);
        self
    }

    /// Adds a function that releases the resources that a protocol shares between runs, such as
    /// child processes.
    #[must_use]
    pub fn with_cleanup(mut self, cleanup: fn()) -> Registry {
        self.cleanups.push(cleanup);
        self
    }

    /// Calls the functions of [`Registry::with_cleanup`]. A command does this before it exits.
    pub fn clean_up(&self) {
        self.cleanups.iter().for_each(|it| it());
    }

    /// Adds the protocols and scenarios of `others`. If names conflict, the existing entry takes
    /// precedence.
    #[must_use]
    pub fn and(mut self, others: &Registry) -> Registry {
        self.entries.extend_from_slice(&others.entries);
        self.library.extend(&others.library);
        self.cleanups.extend(&others.cleanups);
        self
    }

    /// Adds built-in scenarios, which can be run by name.
    #[must_use]
    #[doc(hidden)]
    pub fn with_library(mut self, files: &[LibraryFile]) -> Registry {
        self.library.extend(files);
        self
    }

    /// Returns the built-in scenarios and the graphs that they reference.
    #[must_use]
    #[doc(hidden)]
    pub fn library(&self) -> &[LibraryFile] {
        &self.library
    }

    /// Returns the protocols, for the scenario parser.
    #[must_use]
    #[doc(hidden)]
    pub fn entries(&self) -> &[RegistryEntry] {
        &self.entries
    }

    /// Returns the metrics of all registered protocols. A name that two ports define differently
    /// appears twice.
    #[must_use]
    #[doc(hidden)]
    pub fn metrics(&self) -> Vec<MetricInfo> {
        let mut all_port_metrics: Vec<Metric> = Vec::new();
        for metric in self.entries.iter().flat_map(|entry| entry.metrics.clone()) {
            if !all_port_metrics.contains(&metric) {
                all_port_metrics.push(metric);
            }
        }
        metrics::available_metrics(all_port_metrics).collect()
    }
}
