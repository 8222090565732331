//! Turns any protocol into one that loses its writes of one kind.

use std::collections::BTreeSet;
use std::convert::identity;
use std::sync::{Mutex, MutexGuard};

use stormglass::kernel::canonical::digest;
use stormglass::kernel::driver::ProbeSource;
use stormglass::kernel::env::Env;
use stormglass::kernel::invariant::{Invariant, LayerRef};
use stormglass::prelude::*;

/// The name of a write's variant, or else of its type.
pub type Kind = &'static str;

/// The link between the benchmark and the nodes, whose scenarios stay as they are.
pub struct Writes {
    /// The kind that new nodes lose.
    pub lost: Option<Kind>,
    /// The kinds that nodes have written while none was lost.
    pub seen: BTreeSet<Kind>,
}

/// Returns the state of the search in progress.
pub fn writes() -> MutexGuard<'static, Writes> {
    static WRITES: Mutex<Writes> = Mutex::new(Writes { lost: None, seen: BTreeSet::new() });
    WRITES.lock().expect("no holder of the lock should panic")
}

/// The protocol `S` with the same name and settings, but without some of its writes.
#[derive(Clone, Debug)]
pub struct Mutant<S>(S);

impl<S: Settings> Settings for Mutant<S> {
    const MARKS: &'static [MarkInfo] = S::MARKS;

    fn read(reader: &mut dyn Reader) -> Self {
        Mutant(S::read(reader))
    }

    fn expect_duplicates(&mut self) {
        self.0.expect_duplicates();
    }
}

impl<S: ProtocolSpec> ProtocolSpec for Mutant<S> {
    const INFO: ProtocolInfo = S::INFO;
    type Port = S::Port;
    type Links = S::Links;

    fn check(&self, operation: &dyn Reader, request: &Req<S::Port>) {
        self.0.check(operation, request);
    }

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        self.0.fault_assumptions(nodes)
    }

    fn roles(&self) -> Vec<Role> {
        self.0.roles()
    }

    fn read_request(&self, operation: &mut dyn Reader) -> Option<Req<S::Port>> {
        self.0.read_request(operation)
    }

    fn properties(&self, properties: &mut Properties<S::Port>) {
        self.0.properties(properties);
    }

    fn declared_invariants(&self) -> Vec<Invariant> {
        self.0.declared_invariants()
    }

    fn declared_probes(&self) -> Vec<ProbeSource> {
        self.0.declared_probes()
    }

    fn instrumentation(&self) -> Instrumentation {
        self.0.instrumentation()
    }

    fn layers(self, node: NodeId) -> impl Layers<Self> {
        Forgetful { inner: self.0.layers(node), lost: writes().lost }
    }
}

/// The layers of one node of a mutant.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Forgetful<P> {
    inner: P,
    lost: Option<Kind>,
}

impl<P: Protocol> Protocol for Forgetful<P> {
    type Offers = P::Offers;
    type Needs = P::Needs;
    type Timer = P::Timer;
    type Disk = P::Disk;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Some(event) = event.filter_map(identity, Some, Some, Some) {
            self.inner.on(event, &mut Filter { fx, lost: self.lost });
        }
    }

    fn is_tick(timer: P::Timer) -> bool {
        P::is_tick(timer)
    }

    fn invariants() -> Vec<Invariant> {
        P::invariants()
    }

    fn visit_layers<'a>(&'a self, disk: &'a P::Disk, visit: &mut dyn FnMut(LayerRef<'a>)) {
        self.inner.visit_layers(disk, visit);
    }
}

/// Passes on all effects except the lost writes.
struct Filter<'f, F> {
    fx: &'f mut F,
    lost: Option<Kind>,
}

impl<P: Protocol, F: Effects<Forgetful<P>>> Emit<P> for Filter<'_, F> {
    fn emit(&mut self, effect: Effect<P>) {
        if let Effect::Persist(write) = &effect {
            let kind = digest(write).kind;
            match self.lost {
                Some(lost) if lost == kind => return,
                Some(_) => (),
                None => _ = writes().seen.insert(kind),
            }
        }
        self.fx.emit(effect.map(identity, identity, identity, identity));
    }

    fn env(&mut self) -> &mut Env {
        self.fx.env()
    }

    fn env_ref(&self) -> &Env {
        self.fx.env_ref()
    }
}
