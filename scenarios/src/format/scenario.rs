//! A scenario, read and checked: plain values, every default filled in.

use super::entry::Configured;
use super::expect::Expectation;
use super::faults::Fault;
use super::links::Links;
use super::network::{Network, Routing, Timing};
use super::nodes::NodeSet;
use super::sweep::Sweep;
use crate::overlay::Shape;
use crate::reader::file::FileName;
use crate::reader::place::{Place, Sources};
use crate::reader::resolved::Ron;
use crate::reader::variation::FreeSetting;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::random::Delay;
use sim_core::kernel::time::Span;
use sim_core::sim::Ramp;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

/// Everything that a run depends on.
#[derive(Debug)]
pub struct Scenario {
    /// Its name; `name/variant` when a variant is chosen. Fit for a path.
    pub name: String,
    /// In one sentence; may be empty.
    pub about: String,
    /// The seed of every draw.
    pub seed: u64,
    /// Parameters in the order of the file, resolved, as text.
    pub params: Vec<(String, String)>,
    /// How many nodes: 1 to 10,000,000.
    pub nodes: u32,
    /// Who can talk to whom.
    pub topology: Shape,
    /// The graph itself.
    pub overlay: Overlay,
    /// How long messages take on its edges because of their lengths.
    pub lengths: BTreeMap<(NodeId, NodeId), Span>,
    /// How a message finds its way in it.
    pub routing: Routing,
    /// What the network does to a message.
    pub network: Network,
    /// What is known of how long things take.
    pub timing: Timing,
    /// The protocol with its parameters and the operations of the workload.
    pub protocol: Box<dyn Configured>,
    /// The protocol with all its parameters, as a file would say it.
    pub protocol_text: String,
    /// The same without what has its default: `EagerMulticast(relay: false)`.
    pub protocol_brief: String,
    /// The protocol settings that `check --vary-settings` may change.
    pub(crate) free_settings: Vec<FreeSetting>,
    /// What lies between the protocol and the network.
    pub links: Links,
    /// What the clients ask for.
    pub workload: Vec<Job>,
    /// What goes wrong.
    pub faults: Vec<Fault>,
    /// What must hold.
    pub expect: Vec<Expectation>,
    /// Names of properties that this scenario is meant to break.
    pub expect_violation: Vec<String>,
    /// When the run ends.
    pub stop: Stop,
    /// How much is written down.
    pub trace: Trace,
    /// What is to be varied in a sweep. A single run is none: the resolved scenario says nothing of it.
    pub sweep: Sweep,
    /// What is measured besides what expectations ask for.
    pub measure: Vec<String>,
    /// Where the fields are written that a report may have to point at.
    pub places: Places,
    /// The scenario with every default filled in.
    pub(crate) tree: Ron,
}

/// Where fields of a scenario are written; none that is not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Places {
    /// `protocol`, or what overrides it.
    pub protocol: Option<Place>,
    /// `network.loss`.
    pub loss: Option<Place>,
    /// `network.duplicate`.
    pub duplicate: Option<Place>,
    /// `network.corrupt`.
    pub corrupt: Option<Place>,
}

/// A file that a scenario takes along: its name below the folder of the scenario, and its content.
pub type FileBeside = (String, Vec<u8>);

impl Scenario {
    /// What each process is, `broker`; empty if they are all the same.
    #[must_use]
    pub fn roles(&self) -> Vec<String> {
        let role = |node| self.protocol.role(NodeId(node));
        if (1..self.nodes).all(|node| role(node) == role(0)) {
            return Vec::new();
        }
        (0..self.nodes).map(|node| role(node).to_owned()).collect()
    }

    /// The resolved scenario as a file: reading it gives this scenario again, and this text.
    #[must_use]
    pub fn resolved(&self) -> String {
        self.tree.file()
    }

    /// The same for a file in this folder, which is there: files that it names are found from there.
    #[must_use]
    pub fn resolved_in(&self, folder: &Path) -> String {
        self.tree.with_files(&|file| file.seen_from(folder)).file()
    }

    /// The same for a folder that takes along what it names: the text, and the files with their names below that folder.
    ///
    /// # Errors
    /// If a file is no longer what it was when the scenario was read.
    pub fn with_its_files(&self, sources: &Sources) -> io::Result<(String, Vec<FileBeside>)> {
        let files = RefCell::new(BTreeMap::new());
        let name = |file: &FileName| {
            let name = format!("files/{}", file.own_name());
            files
                .borrow_mut()
                .insert(name.clone(), file.content_again(sources));
            name
        };
        let text = self.tree.with_files(&name).file();
        let files = files.into_inner().into_iter();
        let files = files.map(|(name, content)| Ok((name, content?.into_bytes())));
        Ok((text, files.collect::<io::Result<_>>()?))
    }

    /// All that a run depends on: the resolved scenario, with the content of files in place of their names.
    #[must_use]
    pub fn identity(&self) -> String {
        self.tree.with_files(&FileName::content).file()
    }

    /// Gives it another seed, as if the file said so. What else depends on the seed is a drawn graph: then nothing happens, and the
    /// file has to be read again.
    #[must_use = "a scenario with a drawn graph keeps its seed"]
    pub fn reseed(&mut self, seed: u64) -> bool {
        let can = !self.topology.is_random();
        if can {
            self.seed = seed;
            self.tree.set("seed", Ron::Leaf(seed.to_string()));
        }
        can
    }

    /// The name of the scenario itself, and that of the variant if one is chosen.
    #[must_use]
    pub fn name_and_variant(&self) -> (&str, Option<&str>) {
        match self.name.split_once('/') {
            Some((name, variant)) => (name, Some(variant)),
            None => (&self.name, None),
        }
    }

    /// Does somebody ask for this metric: an expectation, or the list of what is measured besides?
    #[must_use]
    pub fn asks_for(&self, name: &str) -> bool {
        let says = |expectation: &Expectation| expectation.sentence.metric() == Some(name);
        self.measure.iter().any(|measure| measure == name)
            || self
                .expect
                .iter()
                .any(|expectation| says(expectation) && expectation.is_asked())
    }
}

/// One line of the workload.
#[derive(Clone, Debug, PartialEq)]
pub struct Job {
    /// When.
    pub schedule: Schedule,
    /// Each repetition asks for something of its own.
    pub numbered: bool,
    /// At which nodes.
    pub node: NodeSet,
    /// The job with every default filled in, on one line.
    pub text: String,
    /// Which operation, as an index into those that the protocol has read.
    pub operation: usize,
    /// Where it is written.
    pub place: Place,
}

/// When a job asks for its operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Schedule {
    /// Once.
    Once {
        /// Time since the start.
        at: Span,
    },
    /// Again and again. One of `until` and `count` is there.
    Repeated {
        /// The time between two requests.
        every: Interval,
        /// How they become more or less frequent.
        ramp: Option<Ramp>,
        /// The first time; the first gap that is drawn begins here.
        from: Span,
        /// No more from here on.
        until: Option<Span>,
        /// At most so many at each node.
        count: Option<u64>,
    },
}

/// The time between two requests at one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Interval {
    /// Always this, which is above zero.
    Period(Span),
    /// Drawn from a law, for each node by itself. Not all draws are zero.
    Drawn(Delay),
}

/// When the run ends: whatever comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stop {
    /// At this time.
    pub at: Span,
    /// Earlier, on a condition.
    pub when: StopWhen,
    /// After so many events.
    pub events: u64,
    /// At so many bytes of memory.
    pub memory: u64,
}

/// What ends a run before its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopWhen {
    /// Nothing is in flight, armed or planned.
    Quiescent,
    /// Nothing.
    Never,
}

/// How much of a run is written down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trace {
    /// Nothing.
    Off,
    /// Counts.
    Summary,
    /// Every message.
    Messages,
    /// Timers and writes to stable storage too.
    Full,
}
