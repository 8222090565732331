//! Workloads on anysystem, the successor of dslab-mp. Its processes exchange strings over a
//! built-in network, and it logs every event. It supports only uniform delays, so W2 uses 1 to 9 ms
//! instead of exponential delays. The mean is 5 ms in both cases.

use std::cell::Cell;
use std::rc::Rc;

use anysystem::python::PyProcessFactory;
use anysystem::{Context, Message, Process, System};

use crate::measure::{RunStats, Sample, measure};
use crate::random::Random;
use crate::workload::Load;

#[derive(Clone)]
struct Node {
    me: u32,
    load: Load,
    seen: bool,
    random: Random,
    names: Rc<Vec<String>>,
    delivered: Rc<Cell<u64>>,
}

impl Node {
    fn forward(&mut self, msg: &Message, ctx: &mut Context) {
        let nodes = self.load.nodes();
        let mut send = |to: u32| ctx.send(msg.clone(), self.names[to as usize].clone());
        match self.load {
            Load::Log { .. } | Load::Calls { .. } | Load::Acked { .. } => {
                unreachable!("unsupported workload")
            }
            Load::PingPong { .. } => send(1 - self.me),
            Load::Hold { .. } => send(self.random.other(self.me, nodes)),
            Load::Eager { .. } => (0..nodes).filter(|to| *to != self.me).for_each(send),
            Load::Gossip { .. } => {
                let to = self.random.three_others(self.me, nodes);
                to.into_iter().for_each(send);
            }
        }
    }
}

impl Process for Node {
    fn on_message(&mut self, msg: Message, _: String, ctx: &mut Context) -> Result<(), String> {
        self.delivered.set(self.delivered.get() + 1);
        let once = matches!(self.load, Load::Eager { .. } | Load::Gossip { .. });
        if !(once && std::mem::replace(&mut self.seen, true)) {
            self.forward(&msg, ctx);
        }
        Ok(())
    }

    fn on_local_message(&mut self, msg: Message, ctx: &mut Context) -> Result<(), String> {
        self.seen = true;
        self.forward(&msg, ctx);
        Ok(())
    }

    fn on_timer(&mut self, _: String, _: &mut Context) -> Result<(), String> {
        Ok(())
    }
}

pub fn run(load: Load) -> Sample {
    let delivered = Rc::new(Cell::new(0));
    let build = || {
        let mut system = System::new(1);
        match load {
            Load::Log { .. } | Load::Calls { .. } | Load::Acked { .. } => {
                unreachable!("unsupported workload")
            }
            Load::PingPong { .. } => system.network().set_delay(0.001),
            Load::Hold { .. } => system.network().set_delays(0.001, 0.009),
            Load::Eager { .. } | Load::Gossip { .. } => {
                system.network().set_delays(0.001, 0.010);
            }
        }
        let names: Rc<Vec<String>> = Rc::new((0..load.nodes()).map(|n| n.to_string()).collect());
        for me in 0..load.nodes() {
            let name = &names[me as usize];
            system.add_node(name);
            let node = Node {
                me,
                load,
                seen: false,
                random: Random::new(u64::from(me) + 2),
                names: names.clone(),
                delivered: delivered.clone(),
            };
            system.add_process(name, Box::new(node), name);
        }
        (system, names)
    };
    measure(build, |(mut system, names)| {
        let message = || Message::new("Data", "7");
        let (starts, deliveries) = match load {
            Load::Log { .. } | Load::Calls { .. } | Load::Acked { .. } => {
                unreachable!("unsupported workload")
            }
            Load::PingPong { deliveries } => (1, deliveries),
            Load::Hold { in_flight, deliveries, .. } => (in_flight as usize, deliveries),
            Load::Eager { .. } | Load::Gossip { .. } => (1, u64::MAX),
        };
        for index in 0..starts {
            system.send_local_message(&names[index % names.len()], message());
        }
        while delivered.get() < deliveries && system.step() {}
        RunStats { deliveries: delivered.get(), ..RunStats::default() }
    })
}

/// A local message of `python/peer.py`.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
struct Delivery {
    origin: String,
    payload: String,
}

/// Runs eager multicast in Python on five nodes, once for each seed, and checks the properties of
/// `python/eager.ron`: each node delivers exactly the multicast payloads, each once and in time.
pub fn search_python(file: &str, class: &str, runs: u64, multicasts: u32) {
    let factory = PyProcessFactory::new(file, class);
    let names = ["0", "1", "2", "3", "4"];
    let delivery = |number| Delivery { origin: "0".to_owned(), payload: format!("m {number}") };
    let mut expected = Vec::from_iter((0..multicasts).map(delivery));
    expected.sort();
    for seed in 0..runs {
        let mut system = System::new(seed);
        system.network().set_delays(0.001, 0.005);
        for name in names {
            system.add_node(name);
            system.add_process(name, Box::new(factory.build((name, names), seed)), name);
        }
        for number in 0..multicasts {
            let message = Message::new("multicast", &format!(r#"{{"payload": "m {number}"}}"#));
            system.send_local_message("0", message);
            system.step_for_duration(0.01);
        }
        system.step_until_no_events();
        assert!(system.time() <= 0.01 * f64::from(multicasts) + 1.0);
        for name in names {
            let deliveries = system.read_local_messages(name);
            let parse = |it: &Message| {
                serde_json::from_str::<Delivery>(&it.data).expect("a delivery should be JSON")
            };
            let mut delivered = Vec::from_iter(deliveries.iter().map(parse));
            delivered.sort();
            assert_eq!(delivered, expected);
        }
    }
}
