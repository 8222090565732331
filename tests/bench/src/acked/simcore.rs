//! The node on simcore.

use std::cell::RefCell;
use std::rc::Rc;

use simcore::{Event, EventHandler, EventId, Simulation, SimulationContext};

use super::measure_runs;
use super::node::{Host, Input, Node, TIMEOUT_NS, delay_ns};
use crate::measure::{RunStats, Sample};
use crate::random::Random;

struct SimcoreHost {
    context: SimulationContext,
    timer: Option<EventId>,
    random: Rc<RefCell<Random>>,
}

impl Host for SimcoreHost {
    fn now(&self) -> u64 {
        (self.context.time() * 1e9) as u64
    }

    fn send(&mut self, to: u32, frame: Input) {
        self.context.emit(frame, to, delay_ns(&mut self.random.borrow_mut()) as f64 / 1e9);
    }

    fn arm(&mut self) {
        self.timer = Some(self.context.emit_self(Input::Timeout, TIMEOUT_NS as f64 / 1e9));
    }

    fn disarm(&mut self) {
        if let Some(timer) = self.timer.take() {
            self.context.cancel_event(timer);
        }
    }
}

struct Component {
    node: Node,
    host: SimcoreHost,
    frames: u64,
}

impl EventHandler for Component {
    fn on(&mut self, event: Event) {
        if let Ok(input) = event.data.downcast::<Input>() {
            self.frames += u64::from(event.src != event.dst);
            self.node.on(event.src, *input, &mut self.host);
        }
    }
}

pub fn run(nodes: u32, runs: u64) -> Sample {
    // As for the other subjects, only the next run frees the nodes.
    let mut previous = None;
    measure_runs(runs, &mut |seed| {
        previous = None;
        let mut sim = Simulation::new(seed);
        let random = Rc::new(RefCell::new(Random::new(seed)));
        let mut components = Vec::new();
        for me in 0..nodes {
            let name = me.to_string();
            let context = sim.create_context(&name);
            if me == 0 {
                context.emit_self(Input::Multicast, 0.0);
            }
            let host = SimcoreHost { context, timer: None, random: random.clone() };
            let component = Component { node: Node::new(me, nodes), host, frames: 0 };
            let component = Rc::new(RefCell::new(component));
            assert_eq!(sim.add_handler(&name, component.clone()), me);
            components.push(component);
        }
        sim.step_until_no_events();
        let deliveries = components.iter().map(|it| it.borrow().frames).sum();
        previous = Some((sim, components));
        RunStats { deliveries, ..RunStats::default() }
    })
}
