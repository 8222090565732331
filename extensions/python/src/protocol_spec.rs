//! The protocol `Python(..)`.

use std::marker::PhantomData;
use std::sync::Arc;

use kernel::driver::ProbeSource;
use kernel::either::Either;
use kernel::invariant::Invariant;
use kernel::port::Transmit;
use kernel::port_spec::{PortSpec, PropertySpec};
use kernel::prelude::*;
use kernel::protocol_spec::{Declarations, ExternalProgram, HostContext, Permit, Properties};
use kernel::settings::Settings;
use kernel::settings::metadata::{Kind, ParameterType};
use kernel::wire;
use serde_json::Value as Json;

use crate::message::Message;
use crate::name::Name;
use crate::node::Process;
use crate::open_port::{Extended, Request};
use crate::program::{Description, PortName, Program};
use crate::property::Checker;
use crate::settings::{PythonSettings, read_parameter};

/// A Python node on the port `P`. A [selector](PythonSettings::load) creates it, because the class
/// determines the port.
#[derive(Clone, Debug)]
pub struct Python<P> {
    settings: Arc<PythonSettings>,
    port: PhantomData<fn() -> P>,
}

impl<P> Python<P> {
    /// Connects a class to its port.
    #[must_use]
    pub fn new(settings: PythonSettings) -> Self {
        Python { settings: Arc::new(settings), port: PhantomData }
    }
}

/// Reads an operation that the class declares, or returns `None` for one of its port.
fn read_request(settings: &PythonSettings, reader: &mut dyn Reader) -> Option<Request> {
    let Description { operations, port, .. } = settings.program.description;
    let Some(operation) = operations.iter().find(|it| it.name.0 == reader.variant()) else {
        // The parser has reported the name, and needs a placeholder.
        let operation = Message { kind: Name(""), fields: Vec::new() };
        return (*port == PortName::Open).then_some(Request { operation, unique: None });
    };
    let fields = operation.parameters.iter().filter_map(|&(name, has_default, hint)| {
        let help = "Parameter of the Python method";
        let value: Json = read_parameter(reader, name, help, Kind::Json(hint), has_default)?.take();
        Some((name.0.into(), value.into()))
    });
    Some(Request {
        operation: Message { kind: operation.name, fields: fields.collect() },
        unique: operation.unique,
    })
}

impl<P: Port> Settings for Python<P> {
    const MARKS: &'static [MarkInfo] = &[];

    fn read(_: &mut dyn Reader) -> Self {
        unreachable!("a selector should read the settings")
    }
}

impl<P: PortSpec> ProtocolSpec for Python<P> {
    const INFO: ProtocolInfo = ProtocolInfo {
        template: Template { parameters: r#""node.py""#, ..Template::LONG_DEADLINE },
        ..ProtocolInfo::new("Python", "nodes that are instances of a Python class")
    };

    type Port = Extended<P>;
    type Links = FairLoss;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        self.settings.fault_assumptions(nodes)
    }

    fn roles(&self) -> Vec<Role> {
        self.settings.roles()
    }

    fn instrumentation(&self) -> Instrumentation {
        let display_name = Some(self.settings.program.description.name.clone());
        Instrumentation { display_name, ..Instrumentation::default() }
    }

    fn hosting(&self) -> Hosting {
        let Program { interpreter, source, description, .. } = self.settings.program;
        let hosting = Hosting::external(ExternalProgram {
            path: interpreter.path(),
            arguments: Vec::new(),
            directory: source.directory.clone(),
            is_reproducible: true,
            code_hash: Some(description.code_hash),
            interpreter: Some(description.interpreter.clone()),
            interpreter_limit: description.interpreter_limit.clone(),
        });
        Hosting { redundant_settings: self.settings.redundant_attributes(), ..hosting }
    }

    fn grant(&mut self, permit: Permit) {
        Arc::make_mut(&mut self.settings).permit = Some(permit);
    }

    fn set_context(&mut self, context: HostContext) {
        Arc::make_mut(&mut self.settings).context = context;
    }

    fn declarations(&self) -> Option<Declarations> {
        let (Kind::Choice(inherited) | Kind::Variants(inherited, _)) = P::Operation::KIND else {
            unreachable!("the operations of a port should be an enum")
        };
        Some(self.settings.program.declarations(inherited))
    }

    fn read_request(&self, operation: &mut dyn Reader) -> Option<Req<Extended<P>>> {
        read_request(&self.settings, operation).map(Either::Right)
    }

    fn properties(&self, properties: &mut Properties<Extended<P>>) {
        for class in &self.settings.program.description.properties {
            let settings = Arc::clone(&self.settings);
            properties.add(PropertySpec::new(class.info(), move |overlay| {
                Checker::new(settings.new_object(), class, overlay.nodes())
            }));
        }
    }

    fn declared_invariants(&self) -> Vec<Invariant> {
        let classes = self.settings.program.description.invariants.iter();
        classes.map(|class| class.declare::<P>(Arc::clone(&self.settings))).collect()
    }

    fn declared_probes(&self) -> Vec<ProbeSource> {
        let classes = self.settings.program.description.properties.iter();
        let encode = |send: &Transmit<Message>| Some(wire::encode(send));
        classes
            .filter(|class| class.observes_messages)
            .map(|class| ProbeSource::of_requests::<Process<P>, _>(class.name.0, encode))
            .collect()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process::<P>::new(self.settings)
    }
}
