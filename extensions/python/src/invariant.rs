//! The invariants that run a subclass of `Invariant` or `Eventually`.

use std::rc::Rc;
use std::sync::Arc;

use kernel::canonical::digest;
use kernel::id::NodeId;
use kernel::invariant::{Invariant, NodeView};
use kernel::port::Port;

use crate::channel::Failure;
use crate::marshal::{Reader, Writer};
use crate::node::Process;
use crate::program::InvariantClass;
use crate::settings::PythonSettings;

impl InvariantClass {
    /// Returns the invariant for the nodes of a scenario.
    pub fn declare<P: Port>(&'static self, settings: Arc<PythonSettings>) -> Invariant {
        let name = self.name.0;
        let description = self.description.as_str();
        if self.is_liveness {
            let holds = move |process: &Process<P>, node: NodeId| {
                let mut event = self.start_event(&settings, 2);
                event.integer(node.0).text(&attributes(process)?);
                Some(evaluate(&settings, &event.finish()).is_ok())
            };
            return Invariant::eventually_once_started(name, description, holds);
        }
        let invariant =
            Invariant::global(name, description, move |views: &[NodeView<'_, Process<P>>]| {
                let mut event = self.start_event(&settings, 1);
                event.tuple(views.len());
                for view in views {
                    self.write_view(view, &mut event);
                }
                evaluate(&settings, &event.finish())
            });
        if self.is_timed {
            return invariant.timed();
        }
        invariant.reading(|process: &Process<P>, disk| {
            [digest(&attributes(process).as_deref()).hash, digest(disk).hash]
        })
    }

    /// Writes the start of an event that has `count` further items.
    fn start_event(&self, settings: &PythonSettings, count: usize) -> Writer {
        let mut event = Writer::named("inspect", 3 + count);
        event.text(self.name.0).integer(settings.nodes).integers(&settings.group_sizes);
        event
    }

    fn write_view<P: Port>(&self, view: &NodeView<'_, Process<P>>, event: &mut Writer) {
        event.tuple(4).integer(view.node.0);
        match view.state().and_then(attributes) {
            Some(attributes) => event.text(&attributes),
            None => event.none(),
        };
        if view.is_byzantine() {
            event.none();
        } else {
            view.disk().write(event);
        }
        if self.is_timed {
            event.tuple(2).integer(view.now().as_nanos()).integer(view.monotonic().as_nanos());
        } else {
            event.none();
        }
    }
}

/// Returns the encoded attributes of a node, unless it has not started.
fn attributes<P>(process: &Process<P>) -> Option<Rc<str>> {
    process.object().attributes().unwrap_or_else(|failure| end_run(failure))
}

/// Runs `holds` in a new instance, and returns the reason if it is false.
fn evaluate(settings: &PythonSettings, event: &[u8]) -> Result<(), String> {
    let reasons = settings.new_object().evaluate(event).and_then(|effects| {
        Reader(&effects).list(|effect| {
            effect.named()?;
            effect.text().map(str::to_owned)
        })
    });
    reasons.unwrap_or_else(|failure| end_run(failure)).pop().map_or(Ok(()), Err)
}

/// An exception in a property is no evidence about the protocol.
fn end_run(failure: Failure) -> ! {
    Failure { is_fatal: true, ..failure }.raise()
}
