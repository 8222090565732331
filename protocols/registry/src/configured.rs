//! A protocol with the settings and the operations of one scenario.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use engine::sim::{AnyEngine, PropertyVerdict};
use kernel::id::NodeId;
use kernel::port::Req;
use kernel::port_spec::{Boundary, Correlation, PortSpec};
use kernel::property::Measurement;
use kernel::property::{Observation, RunEnd};
use kernel::protocol_spec::{
    ExternalProgram, FaultAssumptions, Hosting, Instrumentation, Permit, ProtocolSpec, Roles,
};
use kernel::settings::metadata::{Kind, ParameterType, Value};
use kernel::settings::{Reader, Variation};
use kernel::text::Text;
use kernel::time::SimTime;

use super::RegistryEntry;
use super::entry::property_infos;
use crate::LinkRequirement;
use crate::engine_builder::{
    Experiment, MonitorConfig, RecordedObservation, ScheduledJob, assemble_engine,
};
use crate::protocol_spec::RunnableSpec;

/// The kind of code in the nodes. Each tool converts it into its own policy, in one table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeKind {
    /// State machines whose states can be copied and compared.
    Native,
    /// Objects in an interpreter, whose states can also be copied and compared.
    Interpreted,
    /// Third-party state machines in this process.
    Hosted,
    /// Processes that exchange their messages through the simulator.
    Program,
    /// Unmodified servers, of which only the operations and logs are meaningful.
    BlackBox,
    /// Processes that run in real time.
    RealTime,
}

impl NodeKind {
    const fn of(entry: &RegistryEntry, hosting: &Hosting) -> NodeKind {
        match &hosting.program {
            Some(program) if !program.is_reproducible => NodeKind::RealTime,
            _ if entry.info.is_black_box => NodeKind::BlackBox,
            Some(_) if !entry.is_opaque => NodeKind::Interpreted,
            Some(_) => NodeKind::Program,
            None if entry.is_opaque => NodeKind::Hosted,
            None => NodeKind::Native,
        }
    }

    /// Returns whether the state of a node can be copied, compared and measured.
    #[must_use]
    pub const fn has_comparable_states(self) -> bool {
        matches!(self, NodeKind::Native | NodeKind::Interpreted)
    }

    /// Returns whether two runs with the same seed are expected to be identical.
    #[must_use]
    pub const fn is_reproducible(self) -> bool {
        !matches!(self, NodeKind::RealTime)
    }
}

/// A protocol with parsed settings. It also stores the requests of the workload.
#[derive(Clone)]
pub struct ConfiguredProtocol {
    /// The facts that do not depend on the settings.
    pub entry: RegistryEntry,
    /// The roles of the nodes.
    pub roles: Roles,
    /// The kind of code in the nodes.
    pub nodes: NodeKind,
    /// The program or interposer of the third-party code. Decisions depend on `nodes` instead.
    pub hosting: Hosting,
    /// The facts that the metrics depend on.
    pub instrumentation: Arc<Instrumentation>,
    /// The settings and the requests, without their types.
    pub spec: Box<dyn AnySpec>,
    permit: Option<Permit>,
}

impl ConfiguredProtocol {
    /// Configures a protocol that a [selector](super::Registry::with_selector) has chosen.
    /// Conflicts between the names that it declares are reported to `reader`.
    pub fn select<R: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>>(
        spec: R,
        reader: &dyn Reader,
    ) -> Self {
        ConfiguredProtocol::new(RegistryEntry::new::<R>(), spec, reader)
    }

    pub(super) fn new<R: RunnableSpec>(
        mut entry: RegistryEntry,
        spec: R,
        reader: &dyn Reader,
    ) -> Self {
        entry.declare(spec.declarations(), &property_infos(&spec.properties()), reader);
        let hosting = spec.hosting();
        ConfiguredProtocol {
            nodes: NodeKind::of(&entry, &hosting),
            entry,
            roles: spec.roles(),
            hosting,
            instrumentation: Arc::new(spec.instrumentation()),
            spec: Box::new(TypedSpec { spec, requests: Vec::new() }),
            permit: None,
        }
    }

    /// Returns the program that the nodes would need, if they may not start it. A run then has no
    /// verdict.
    #[must_use]
    pub fn forbidden_program(&self) -> Option<&ExternalProgram> {
        if self.permit.is_none() { self.hosting.program.as_ref() } else { None }
    }

    /// Returns the permit to start the protocol's program, if it has one.
    pub const fn permit(&self) -> Option<Permit> {
        self.permit
    }

    /// Allows the protocol to start its program.
    pub fn grant(&mut self, permit: Permit) {
        self.permit = Some(permit);
        self.spec.grant(permit);
    }

    /// Checks a recorded history. Returns a verdict for each property, followed by one for each
    /// metric.
    #[must_use]
    pub fn check_history(
        &self,
        monitors: &MonitorConfig,
        history: &[RecordedObservation],
        end: &RunEnd,
    ) -> Vec<PropertyVerdict> {
        self.spec.check_history(monitors, history, end)
    }

    /// Returns the port's metrics at each of the ascending `times` of a recorded history.
    #[must_use]
    pub fn measure_history(
        &self,
        monitors: &MonitorConfig,
        history: &[RecordedObservation],
        times: &[SimTime],
    ) -> Vec<Vec<Measurement>> {
        self.spec.measure_history(monitors, history, times)
    }

    /// Returns the settings if the protocol is `R`.
    #[must_use]
    pub fn settings<R: ProtocolSpec>(&self) -> Option<&R> {
        let spec: &dyn Any = &*self.spec;
        spec.downcast_ref::<TypedSpec<R>>().map(|it| &it.spec)
    }
}

impl fmt::Debug for ConfiguredProtocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.spec.fmt(f)
    }
}

/// The operations that need the types of a protocol.
pub trait AnySpec: Any + fmt::Debug + Send + Sync {
    /// Parses a workload operation and appends its request. `index` is its position in
    /// `RegistryEntry::operations`.
    fn read_operation(&mut self, index: usize, operation: &mut dyn Reader);
    /// Returns the payload of the last parsed operation, if it has one.
    fn last_payload(&mut self) -> Option<&mut Text>;
    /// Returns whether a client can wait for the response to the last parsed operation.
    fn has_response(&self) -> bool;
    /// Returns the way in which the parsed request at this position starts an operation, if it does.
    fn operation_start(&self, index: usize) -> Option<Boundary>;
    /// Returns the encoding of the first request of a job.
    fn encode_request(&self, job: &ScheduledJob) -> Vec<u8>;
    /// Returns the operations that a search may add to the workload.
    fn sample_operations(&self) -> &'static [Variation];
    /// Returns the faults that the protocol tolerates in a cluster of this size.
    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions;
    /// Passes the permit to start a program to the settings.
    fn grant(&mut self, permit: Permit);
    /// Describes the capacities that [`Experiment::doubled_capacity`] can select.
    fn capacities(&self) -> Vec<String>;
    /// Builds the simulation of an experiment.
    fn build_engine<'s>(&self, experiment: Experiment) -> Box<AnyEngine<'s>>;
    /// Checks a recorded history. See [`ConfiguredProtocol::check_history`].
    fn check_history(
        &self,
        monitors: &MonitorConfig,
        history: &[RecordedObservation],
        end: &RunEnd,
    ) -> Vec<PropertyVerdict>;
    /// See [`ConfiguredProtocol::measure_history`].
    fn measure_history(
        &self,
        monitors: &MonitorConfig,
        history: &[RecordedObservation],
        times: &[SimTime],
    ) -> Vec<Vec<Measurement>>;

    /// Returns a copy.
    fn clone_box(&self) -> Box<dyn AnySpec>;
}

impl Clone for Box<dyn AnySpec> {
    fn clone(&self) -> Self {
        self.clone_box()
    }
}

#[derive(Debug)]
struct TypedSpec<R: ProtocolSpec> {
    spec: R,
    requests: Vec<Req<R::Port>>,
}

impl<R: RunnableSpec> AnySpec for TypedSpec<R> {
    fn read_operation(&mut self, index: usize, operation: &mut dyn Reader) {
        let request = self.spec.read_request(operation).unwrap_or_else(|| {
            let value = match <R::Port as PortSpec>::Operation::KIND {
                Kind::Variants(_, read) => read(operation),
                _ => Value::new(index),
            };
            R::Port::request(ParameterType::from_value(value))
        });
        if !operation.is_describing() {
            self.spec.check(operation, &request);
        }
        self.requests.push(request);
    }

    fn last_payload(&mut self) -> Option<&mut Text> {
        R::Port::payload(self.requests.last_mut()?)
    }

    fn has_response(&self) -> bool {
        let last = R::Port::CORRELATE.zip(self.requests.last());
        last.is_some_and(|(correlate, request)| {
            correlate(&Observation::Requested(NodeId(0), request)) != Some(Correlation::Unsupported)
        })
    }

    fn operation_start(&self, index: usize) -> Option<Boundary> {
        // No request names this node.
        let request = Observation::Requested(NodeId(u32::MAX), &self.requests[index]);
        let boundary = R::Port::BOUNDARY.map_or(Some(Boundary::Start), |it| it(&request));
        boundary.filter(|it| *it != Boundary::End)
    }

    fn encode_request(&self, job: &ScheduledJob) -> Vec<u8> {
        kernel::wire::encode(&job.first_request::<R::Port>(&self.requests))
    }

    fn sample_operations(&self) -> &'static [Variation] {
        let operations = self.spec.sample_operations(&self.requests);
        operations.unwrap_or(R::Port::SAMPLE_OPERATIONS)
    }

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        self.spec.fault_assumptions(nodes)
    }

    fn grant(&mut self, permit: Permit) {
        self.spec.grant(permit);
    }

    fn build_engine<'s>(&self, experiment: Experiment) -> Box<AnyEngine<'s>> {
        let doubled =
            experiment.doubled_capacity.map(|it| self.spec.doubled_capacities().swap_remove(it).1);
        assemble_engine(doubled.as_ref().unwrap_or(&self.spec), &self.requests, experiment)
    }

    fn check_history(
        &self,
        monitors: &MonitorConfig,
        history: &[RecordedObservation],
        end: &RunEnd,
    ) -> Vec<PropertyVerdict> {
        monitors.check_history(self.spec.properties(), history, end)
    }

    fn measure_history(
        &self,
        monitors: &MonitorConfig,
        history: &[RecordedObservation],
        times: &[SimTime],
    ) -> Vec<Vec<Measurement>> {
        monitors.measure_history::<R::Port>(history, times)
    }

    fn clone_box(&self) -> Box<dyn AnySpec> {
        Box::new(TypedSpec { spec: self.spec.clone(), requests: self.requests.clone() })
    }

    fn capacities(&self) -> Vec<String> {
        let mut all = Vec::new();
        for (description, _) in self.spec.doubled_capacities() {
            all.push(description);
        }
        all
    }
}
