//! The description of a protocol, before a scenario configures it.

use std::sync::LazyLock;

use kernel::id::NodeId;
use kernel::invariant::Invariant;
use kernel::message_kinds::message_kinds;
use kernel::port_spec::{PortSpec, PropertySpec, RequestSpan, ViolatedBound};
use kernel::property::{Metric, PropertyInfo};
use kernel::protocol_spec::{Declarations, FaultModel, Layers, ProtocolInfo, ProtocolSpec};
use kernel::settings::metadata::{Choices, Kind, ParameterType};
use kernel::settings::{ErrorKind, MarkInfo, Reader};
use kernel::shape::Shape;
use kernel::wire;
use links::{AnyFrame, Hop};
use serde::Deserialize;

use super::ConfiguredProtocol;
use crate::engine_builder::{AnyExplainer, EncodedObservation, property_specs};
use crate::protocol_spec::RunnableSpec;
use crate::{LinkGuarantee, LinkRequirement, PortEvent, marks, metrics};

/// A function that reads the settings of a protocol and chooses its implementation. It returns
/// `None` if the settings are invalid, or if it lacks a [permit](Reader::request_permit).
pub type Selector = fn(&mut dyn Reader) -> Option<ConfiguredProtocol>;

/// The family of a protocol that was not assigned to one.
pub(super) const NO_FAMILY: &str = "Custom";

type KindProbe = fn() -> Option<Vec<&'static str>>;
type SpanDecoder = fn(&[u8]) -> Option<RequestSpan>;

/// A protocol in the registry: everything that its types declare.
#[derive(Clone, Debug)]
pub struct RegistryEntry {
    /// The name, documentation and guarantees.
    pub info: &'static ProtocolInfo,
    /// The heading under which lists show the protocol.
    pub family: &'static str,
    /// Whether the protocol ships with Stormglass. Explanations omit the state of such a protocol.
    pub is_builtin: bool,
    /// The guarantee that the protocol requires of its links.
    pub required_links: LinkGuarantee,
    /// The properties of the port, followed by the invariants of the layers.
    pub properties: Vec<PropertyInfo>,
    /// The names of the properties that inspect the states of the nodes after each event.
    pub invariants: Vec<&'static str>,
    /// The metrics of the port, followed by those of the protocol.
    pub metrics: Vec<Metric>,
    /// The marks that the protocol declares.
    pub marks: &'static [MarkInfo],
    /// Whether the state of a node is opaque, so that it cannot be measured or compared.
    pub(super) is_opaque: bool,
    /// Whether a layer has a `Disk` type, or the loaded code uses its disk.
    pub has_disk: bool,
    /// Returns the shape of the layers' disk.
    #[doc(hidden)] // For the UDP runtime.
    pub disk_shape: fn() -> Shape,
    /// Returns the text of an encoded indication, or `None` if it cannot be decoded.
    pub describe_indication: fn(&[u8]) -> Option<String>,
    /// Converts an encoded request or indication for a script in another language.
    pub(crate) port_event: fn(&EncodedObservation) -> Option<PortEvent>,
    /// Returns the port's explainer for a violated bound, if it has one.
    pub explainer: fn(&ViolatedBound<'_>) -> Option<Box<dyn AnyExplainer>>,
    /// Returns the port's writer of Jepsen histories, if it has one.
    pub jepsen_history: fn() -> Option<Box<dyn AnyExplainer>>,
    /// Extracts a span from an encoded indication, if the port reports spans.
    pub decode_span: Option<SpanDecoder>,
    /// The workload operations.
    pub operations: &'static Choices,
    /// The value of [`PortSpec::DISPLAYS_OPERATIONS`].
    pub displays_operations: bool,
    /// The value of [`PortSpec::PAYLOAD_SCOPE`].
    pub payload_scope: kernel::port_spec::PayloadScope,
    port_guarantees: fn(&str) -> bool,
    probe_message_kinds: KindProbe,
    declared_message_kinds: Option<&'static [&'static str]>,
    /// The marks that do not depend on the settings.
    type_marks: &'static [MarkInfo],
    pub(super) selector: Option<Selector>,
    configure: fn(RegistryEntry, &mut dyn Reader) -> ConfiguredProtocol,
}

impl RegistryEntry {
    pub(super) fn new<R: RunnableSpec>() -> RegistryEntry {
        fn inspect<R: ProtocolSpec, P: Layers<R>>(
            _: fn(R, NodeId) -> P,
        ) -> (bool, bool, Vec<Invariant>, KindProbe) {
            (P::IS_OPAQUE, size_of::<P::Disk>() > 0, P::invariants(), message_kinds::<P::Message>)
        }
        fn disk_shape<R: ProtocolSpec, P: Layers<R>>(_: fn(R, NodeId) -> P) -> fn() -> Shape {
            Shape::of_disk::<P::Disk>
        }
        let (is_opaque, has_disk, invariants, probe_message_kinds) = inspect(R::layers);
        let mut entry = RegistryEntry {
            info: &R::INFO,
            family: NO_FAMILY,
            is_builtin: false,
            required_links: R::Links::GUARANTEE,
            properties: property_infos(&property_specs::<R::Port>()),
            invariants: Vec::new(),
            metrics: port_metrics::<R::Port>(),
            marks: R::MARKS,
            is_opaque,
            has_disk,
            disk_shape: disk_shape(R::layers),
            describe_indication: describe_indication::<R::Port>,
            port_event: PortEvent::decode::<R::Port>,
            explainer: explainer::<R::Port>,
            jepsen_history: || Some(Box::new(R::Port::jepsen_history()?)),
            decode_span: R::Port::SPAN.map(|_| decode_span::<R::Port> as SpanDecoder),
            operations: const {
                match <R::Port as PortSpec>::Operation::KIND {
                    Kind::Choice(choices) | Kind::Variants(choices, _) => choices,
                    _ => panic!(
                        "the operations of a port, or the requests of an `Interface`, must be an enum"
                    ),
                }
            },
            displays_operations: R::Port::DISPLAYS_OPERATIONS,
            payload_scope: R::Port::PAYLOAD_SCOPE,
            port_guarantees: R::Port::guarantees,
            probe_message_kinds,
            declared_message_kinds: None,
            type_marks: R::MARKS,
            selector: None,
            configure: |entry, reader| ConfiguredProtocol::new(entry, R::read(reader), reader),
        };
        entry.add_layers(&invariants);
        entry.validate();
        entry
    }

    /// Adds the protocol's own metrics and the invariants. A layer that appears twice contributes
    /// its invariants once.
    fn add_layers(&mut self, invariants: &[Invariant]) {
        self.metrics.extend(self.info.metrics);
        let first = self.properties.len();
        for invariant in invariants {
            if !self.properties[first..].contains(&invariant.info) {
                self.properties.push(invariant.info);
                self.add_if_inspecting(invariant);
            }
        }
    }

    fn add_if_inspecting(&mut self, invariant: &Invariant) {
        if invariant.probe_source().is_none() {
            self.invariants.push(invariant.info.name);
        }
    }

    /// Adds the invariants that a configured protocol declares, and reports the names that are taken.
    pub(super) fn declare_invariants(&mut self, invariants: &[Invariant], reader: &dyn Reader) {
        self.declare(None, &Vec::from_iter(invariants.iter().map(|it| it.info)), reader);
        for invariant in invariants {
            self.add_if_inspecting(invariant);
        }
    }

    /// Adds the names that a configured protocol declares, and reports those that are taken.
    pub(super) fn declare(
        &mut self,
        declarations: Option<Declarations>,
        properties: &[PropertyInfo],
        reader: &dyn Reader,
    ) {
        let report = |noun: &str, name: &str| {
            let title =
                format!("the protocol declares the {noun} `{name}`, but that name is taken");
            reader.error(ErrorKind::Conflict, "", title, format!("rename the {noun}"));
        };
        for property in properties {
            if !property.name.chars().all(|it| it.is_alphanumeric() || it == '_') {
                let title = format!("assertions cannot name the property `{}`", property.name);
                let help = "use only letters, digits and `_` in its name".to_owned();
                reader.error(ErrorKind::Conflict, "", title, help);
            }
            match self.property(property.name) {
                Some(_) => report("property", property.name),
                None => self.properties.push(*property),
            }
        }
        let Some(declared) = declarations else { return };
        for metric in declared.metrics {
            if metrics::is_builtin(metric.name)
                || self.metrics.iter().any(|it| it.name == metric.name)
            {
                report("metric", metric.name)
            } else {
                self.metrics.push(*metric)
            }
        }
        for mark in
            declared.marks.iter().filter(|it| properties.iter().any(|other| other.name == it.name))
        {
            report("mark", mark.name);
        }
        let links = LinkGuarantee::ALL.into_iter().find(|it| it.name() == declared.links);
        self.required_links = links.expect("the declared links should be a guarantee");
        self.marks = declared.marks;
        self.has_disk = declared.has_disk;
        self.metrics.retain(|it| !declared.has_own_outputs || it.name != metrics::DELIVERIES.name);
        self.declared_message_kinds = declared.message_kinds;
        self.operations = declared.operations.unwrap_or(self.operations);
    }

    /// Adds the names that a later version of the protocol declares.
    pub(super) fn add_version(&mut self, later: &RegistryEntry) {
        for property in &later.properties {
            match self.properties.iter_mut().find(|it| it.name == property.name) {
                Some(earlier) => *earlier = *property,
                None => self.properties.push(*property),
            }
        }
        self.invariants = union(&self.invariants, &later.invariants, |name| name);
        self.metrics = union(&self.metrics, &later.metrics, |it| it.name);
        self.has_disk |= later.has_disk;
        self.marks = static_union(self.marks, later.marks, |it| it.name);
        let kinds = self.declared_message_kinds.zip(later.declared_message_kinds);
        self.declared_message_kinds = kinds.map(|(own, later)| static_union(own, later, |it| it));
        let options = static_union(self.operations.options, later.operations.options, |it| it.0);
        if options.len() > self.operations.options.len() {
            self.operations = Box::leak(Box::new(Choices { options, ..*self.operations }));
        }
    }

    /// Panics if a name is ambiguous or unknown.
    fn validate(&self) {
        let info = self.info;
        let protocol = self.info.name;
        assert!(!protocol.is_empty(), "`ProtocolInfo::name` must be set");
        for Metric { name, .. } in &self.metrics {
            assert!(
                !metrics::is_builtin(name),
                "{protocol}: `{name}` is a built-in metric; rename the port's metric"
            );
        }
        for (index, PropertyInfo { name, .. }) in self.properties.iter().enumerate() {
            assert!(
                self.properties[..index].iter().all(|it| it.name != *name),
                "{protocol}: two properties are named `{name}`; rename one of them"
            );
        }
        for name in info.fault_free_only.iter().chain(info.not_guaranteed) {
            assert!(
                self.property(name).is_some(),
                "{protocol}: `INFO` names the unknown property `{name}`"
            );
        }
        for name in info.warning_marks {
            assert!(
                self.warning_mark(name).is_some(),
                "{protocol}: `INFO` names the unknown mark `{name}`"
            );
        }
    }

    /// Parses the protocol's parameters, such as the arguments of `EagerMulticast(relay: true)`.
    pub fn read(&self, arguments: &mut dyn Reader) -> Option<ConfiguredProtocol> {
        let Some(select) = self.selector else {
            return Some((self.configure)(self.clone(), arguments));
        };
        let mut selected = select(arguments)?;
        selected.entry.selector = self.selector;
        selected.entry.family = self.family;
        Some(selected)
    }

    /// Returns the fault model that the protocol claims. A Rust state machine with stable storage is
    /// meant to restart.
    #[must_use]
    pub fn fault_model(&self) -> FaultModel {
        let has_own_disk = self.has_disk && !self.is_opaque && self.selector.is_none();
        match self.info.fault_model {
            FaultModel::CrashStop if has_own_disk => FaultModel::CrashRecovery,
            model => model,
        }
    }

    /// Returns the names of the workload operations.
    pub fn operation_names(&self) -> impl Iterator<Item = &'static str> {
        self.operations.options.iter().map(|(name, _)| *name)
    }

    /// Returns the property with this name.
    #[must_use]
    pub fn property(&self, name: &str) -> Option<&PropertyInfo> {
        self.properties.iter().find(|it| it.name == name)
    }

    /// Returns the names of the marks that the settings of the protocol declare.
    pub fn scenario_marks(&self) -> impl Iterator<Item = &'static str> {
        self.marks
            .iter()
            .map(|it| it.name)
            .filter(|name| self.type_marks.iter().all(|it| it.name != *name))
    }

    /// Returns whether the protocol guarantees a property within its fault model.
    #[must_use]
    pub fn guarantees(&self, property: &str) -> bool {
        (self.port_guarantees)(property) && !self.info.not_guaranteed.contains(&property)
    }

    /// Returns the named mark if its occurrence in a run can explain a violation.
    pub fn warning_mark(&self, name: &str) -> Option<&'static MarkInfo> {
        let mark = self.marks.iter().find(|mark| mark.name == name)?;
        self.info.warning_marks.contains(&name).then_some(mark)
    }

    /// Returns the names of the marks of the protocol and of its links.
    #[must_use]
    pub fn mark_names(&self) -> Vec<&'static str> {
        self.marks.iter().chain(marks::common()).map(|mark| mark.name).collect()
    }

    /// Returns the message kinds of the protocol without those of its links, or `None` if they are
    /// unknown.
    pub fn own_message_kinds(&self) -> Option<Vec<&'static str>> {
        self.declared_message_kinds.map(<[_]>::to_vec).or_else(self.probe_message_kinds)
    }

    /// Returns the message kinds of the protocol followed by those of its links, or `None` if they
    /// are unknown.
    #[must_use]
    pub fn message_kinds(&self) -> Option<Vec<&'static str>> {
        let own = self.own_message_kinds()?;
        let links = LINK_KINDS[usize::from(own.is_empty())].clone()?;
        Some(append_missing(own, links))
    }
}

// These functions are compiled once per port instead of once per protocol.

pub(super) fn property_infos<P: PortSpec>(specs: &[PropertySpec<P>]) -> Vec<PropertyInfo> {
    let mut all = Vec::new();
    for spec in specs {
        all.push(spec.info);
    }
    all
}

fn describe_indication<P: PortSpec>(bytes: &[u8]) -> Option<String> {
    wire::decode::<P::Indication>(bytes).map(|it| it.to_string())
}

fn decode_span<P: PortSpec>(bytes: &[u8]) -> Option<RequestSpan> {
    P::SPAN?(&wire::decode(bytes)?)
}

fn explainer<P: PortSpec>(bound: &ViolatedBound<'_>) -> Option<Box<dyn AnyExplainer>> {
    Some(Box::new(P::explainer(bound)?))
}

fn port_metrics<P: PortSpec>() -> Vec<Metric> {
    let mut all = Vec::from_iter(P::HAS_DELIVERY_METRIC.then_some(metrics::DELIVERIES));
    for observer in &P::observers() {
        all.extend(observer.metrics);
    }
    for metric in P::LABELED_METRICS {
        if all.iter().all(|other| other.name != metric.name) {
            all.push(*metric);
        }
    }
    all
}

static LINK_KINDS: LazyLock<[Option<Vec<&str>>; 2]> =
    LazyLock::new(|| [false, true].map(link_message_kinds));

/// Returns whether a link layer has a frame of this kind.
pub fn is_frame_kind(kind: &str) -> bool {
    // An authenticated link wraps all other frames, so no message has that kind.
    kind == "Sealed" || LINK_KINDS[1].as_ref().is_some_and(|it| it.contains(&kind))
}

/// Returns the message kinds of the link layers. The kind of the frame that carries the protocol's
/// payload is included only if `payload_has_no_kind` is set.
fn link_message_kinds(payload_has_no_kind: bool) -> Option<Vec<&'static str>> {
    #[derive(Deserialize)]
    struct Named;

    if payload_has_no_kind {
        return message_kinds::<Hop<AnyFrame<()>>>();
    }
    let mut all = message_kinds::<Hop<AnyFrame<Named>>>()?;
    all.retain(|kind| *kind != "Named");
    // A TCP segment with a TLS handshake or only a part of a message has no payload.
    Some(append_missing(all, vec!["Segment"]))
}

/// Appends the items of `others` that are not already in `all`.
fn append_missing(mut all: Vec<&'static str>, others: Vec<&'static str>) -> Vec<&'static str> {
    for item in others {
        if !all.contains(&item) {
            all.push(item);
        }
    }
    all
}

/// Returns the items of `first`, followed by those of `second` that have other names.
fn union<T: Copy>(first: &[T], second: &[T], name: fn(&T) -> &str) -> Vec<T> {
    let is_new = |item: &&T| first.iter().all(|it| name(it) != name(item));
    first.iter().chain(second.iter().filter(is_new)).copied().collect()
}

/// Like [`union`], for declarations. It allocates only if `second` adds a name.
fn static_union<T: Copy>(first: &'static [T], second: &[T], name: fn(&T) -> &str) -> &'static [T] {
    let all = union(first, second, name);
    if all.len() == first.len() { first } else { all.leak() }
}
