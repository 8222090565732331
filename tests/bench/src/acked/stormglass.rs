//! The layers that a scenario gets by default, on one engine for all runs, as in a search.

use engine::sim::{LinkProbe, LinkRole, Setup, Sim};
use kernel::prelude::*;
use kernel::text::Text;
use links::byzantine::Byzantine;
use links::{AnyLink, Keyring, LinkConfig, RetransmissionConfig};
use multicast::{BestEffortMulticast, EagerMulticast, Multicast, Originator};

use super::measure_runs;
use crate::measure::Sample;
use crate::stormglass::{attach_checkers, finish, ms, setup};

pub fn run(nodes: u32, runs: u64, check_properties: bool) -> Sample {
    let mut template = setup(nodes, ms(1, 5));
    template.link_role = LinkRole::Environment;
    template.limits.max_memory = Setup::new(nodes, 1).limits.max_memory;
    let keys = Keyring::all_from_seed(1);
    let program = |node| {
        let layers = || {
            let eager = EagerMulticast::<Text>::new(Originator::Immediate, true);
            eager.over(BestEffortMulticast::new())
        };
        let link = AnyLink::new(LinkConfig::Reliable(RetransmissionConfig::default()), keys(node));
        Byzantine::new(layers, Vec::new()).over::<AnyLink<_, Reliable>>(link)
    };
    let mut sim = Sim::new(template.clone(), program);
    sim.watch_link(LinkProbe {
        timer: Either::Right(links::Retransmit),
        state: |stack: &Stack<_, AnyLink<_, _>>| Some(&stack.lower),
        needed_words: Some(|stack, from, frame| stack.lower.needed_words(from, frame)),
    });
    sim.request(SimDuration::ZERO, NodeId(0), Multicast(Text::from("hello")));
    if check_properties {
        attach_checkers(&mut sim, nodes);
    }
    measure_runs(runs, &mut |seed| {
        sim.reset(Setup { seed, ..template.clone() });
        finish(&mut sim)
    })
}
