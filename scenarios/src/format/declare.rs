//! Every field of a scenario, declared once: read top-down, this is the reference of the format.

use super::declare_churn::too_often;
use super::declare_faults::faults;
use super::declare_links::links;
use super::declare_network::{network, timing};
use super::declare_sweep::sweep;
use super::declare_topology::{nodes_of_graph, overlay, routing, topology};
use super::declare_work::{operation, too_late, workload};
use super::entry::{ConfiguredProtocol, Entry};
use super::expect::{self, Expectation, Sentence, Vocabulary as Askable};
use super::scenario::{Places, Scenario, Stop, StopWhen, Trace};
use crate::folder::is_portable_file_name;
use crate::reader::choices::words;
use crate::reader::context::Total;
use crate::reader::fields::{Fields, Notation};
use crate::reader::forms::{Built, Form, Leaf, list, structure};
use crate::reader::leaves::{plain, quoted, size, text, time, whole};
use crate::reader::params::params;
use crate::reader::place::Place;
use crate::reader::problem::{Code, Problem};
use crate::reader::raw::{Opened, Raw};
use crate::reader::resolved::Ron;
use crate::reader::units::{bytes_text, rounded_bytes};
use crate::reader::vocabulary::{NOTHING, Vocabulary};
use crate::reader::words::shown;
use sim_core::kernel::time::Span;
use sim_core::sim::BYTES_PROCESS;

/// The largest cluster.
pub const NODES_MAX: u64 = 10_000_000;

/// Reads all fields. None if what is read is no scenario; that is reported. `expects` are further sentences.
pub(super) fn scenario(
    f: &mut Fields<'_>,
    variant: Option<&str>,
    expects: &[Raw<'_>],
    registry: &[&dyn Entry],
) -> Option<Scenario> {
    let name = name(f, variant);
    let about = text().or(String::new());
    let about = f.field("about", about, "what it asks, in a sentence");
    let params = params(f);
    let seed = f.field("seed", whole(0..=u64::MAX).or(0), "the seed of every draw");
    // A graph file knows how many nodes there are.
    let written = (f.has("nodes") || f.describing()).then(|| nodes(f));
    let topology = topology(f);
    let nodes = written
        .or_else(|| nodes_of_graph(f, &topology))
        .unwrap_or_else(|| nodes(f));
    let (overlay, lengths) = overlay(f, &topology, nodes, seed);
    let routing = routing(f);
    let mut places = Places::default();
    let network = structure(|f| {
        (places.loss, places.duplicate) = (f.written_at("loss"), f.written_at("duplicate"));
        places.corrupt = f.written_at("corrupt");
        network(f)
    });
    let network = f.field("network", network, "what happens to a message on its way");
    let timing = timing(f);
    places.protocol = f.written_at("protocol");
    let protocol = protocol(f, registry);
    let protocol_text = f.recorded("protocol").map(Ron::line).unwrap_or_default();
    let protocol_brief = f.recorded("protocol").map(Ron::brief).unwrap_or_default();
    let links = links(f, protocol.as_ref(), &network, &places);
    let (about_it, mut protocol) = match protocol {
        Some((entry, protocol)) => (Some(entry), Some(protocol)),
        None => (None, None),
    };
    let workload = workload(f, protocol.as_mut());
    let faults = faults(f, protocol.as_deref());
    let words = about_it
        .zip(protocol.as_ref())
        .map(|(entry, protocol)| Askable::of(entry.about().name, &**protocol));
    let expect = expectations(f, expects, words.as_ref());
    let doc = "properties that are meant to break, and only those";
    let violations = f.field("expect_violation", list(text().placed()), doc);
    for (place, property) in &violations {
        if let Some(words) = &words {
            words.check_property(f.cx, *place, property);
        }
    }
    unasked(f, &violations, &expect);
    let stop_place = f.place_of("stop");
    let doc = "when the run ends: whatever comes first";
    let stop = f.field("stop", structure(stop), doc);
    let traces = TRACES.choice().or(Trace::Messages);
    let trace = f.field("trace", traces, "how much is written down");
    let sweep = sweep(f, words.as_ref());
    let notation = Notation::required("map of named overrides").or("{}");
    let doc = "other versions of this scenario, each a name and the fields that differ";
    f.take("variants", notation, doc);
    let read = Scenario {
        name,
        about,
        seed,
        params,
        nodes,
        topology,
        overlay,
        lengths,
        routing,
        network,
        timing,
        protocol: protocol?,
        protocol_text,
        protocol_brief,
        free_settings: f.cx.free_settings.take(),
        links,
        workload,
        faults,
        expect,
        expect_violation: violations
            .into_iter()
            .map(|(_, property)| property)
            .collect(),
        stop,
        trace,
        sweep,
        measure: Vec::new(),
        places,
        tree: Ron::List(Vec::new()),
    };
    too_late(f, &read, stop_place);
    too_large(f, &read, stop_place);
    too_often(f, &read);
    Some(read)
}

/// Refuses a cluster that cannot fit into the memory that a run may take, whatever its protocol remembers.
fn too_large(f: &mut Fields<'_>, read: &Scenario, stop: Place) {
    let least = u64::from(read.nodes) * BYTES_PROCESS + read.overlay.bytes();
    let most = read.stop.memory;
    if least > most {
        let title = format!("{} nodes do not fit into {}", read.nodes, bytes_text(most));
        let label = format!(
            "they take {} at least (`stop.memory`)",
            rounded_bytes(least)
        );
        f.cluster_problem(Problem::error(Code::S105, stop, title).label(label));
    }
}

fn name(f: &mut Fields<'_>, variant: Option<&str>) -> String {
    let variant = variant.map(|name| format!("/{name}")).unwrap_or_default();
    let name = Leaf::new("text", "unnamed".to_owned(), quoted, move |at, raw| {
        let name = at.text(raw)?;
        if is_fit_for_a_path(&name) {
            return Some(name + &variant);
        }
        let title = format!("`{}` cannot be the name of a scenario", shown(&name));
        let problem = Problem::error(Code::S105, raw.place, title);
        let label = reserved_name_label(&name).unwrap_or("not fit for a folder");
        at.f.cx.report(problem.label(label).note(at.doc));
        None
    });
    let doc = "its name, fit for a folder: letters, digits, `-`, `_`, `.`";
    f.field("name", name, doc)
}

/// `name`, or `name/variant`: no part is empty, hidden or a way out of the folder.
pub(super) fn is_fit_for_a_path(name: &str) -> bool {
    name.len() <= 100 && name.split('/').count() <= 2 && name.split('/').all(is_fit_for_a_folder)
}

/// Returns an error label if `name` is well formed but Windows does not allow it as a directory.
pub(super) fn reserved_name_label(name: &str) -> Option<&'static str> {
    let is_reserved = |part| is_plain(part) && !is_portable_file_name(part);
    name.split('/')
        .any(is_reserved)
        .then_some("Windows does not allow this directory name; choose another")
}

pub(super) fn is_fit_for_a_folder(part: &str) -> bool {
    is_plain(part) && is_portable_file_name(part)
}

fn is_plain(part: &str) -> bool {
    part.starts_with(|c: char| c.is_ascii_alphanumeric())
        && part
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}

fn nodes(f: &mut Fields<'_>) -> u32 {
    let place = f.place_of("nodes");
    let kind = format!("whole number, 1 to {NODES_MAX}");
    let nodes = Leaf::new(kind, 1, plain, move |at, raw| {
        let number = u32::try_from(at.whole(raw, &(1..=NODES_MAX))?).ok()?;
        let expression = match raw.open() {
            Opened::Text(text) => text,
            _ => String::new(),
        };
        *at.f.cx.total.borrow_mut() = Some(Total {
            number,
            place,
            expression,
        });
        Some(number)
    });
    let doc = "how many nodes there are, numbered from 0; without it, as many as the graph of `topology: File(..)` has";
    f.field("nodes", nodes, doc)
}

/// Its names are those of the registry.
static PROTOCOLS: Vocabulary = Vocabulary {
    told_by: "list protocols",
    ..NOTHING
};

fn protocol<'e>(f: &mut Fields<'_>, registry: &[&'e dyn Entry]) -> Option<ConfiguredProtocol<'e>> {
    let names = registry.iter().map(|entry| entry.about().name).collect();
    let protocol = Built::new(names, Some(&PROTOCOLS), |f| {
        let mut known = registry.iter();
        let entry = *known.find(|entry| entry.about().name == f.name())?;
        let mut protocol = entry.read(f);
        if f.describing() {
            operation(f, &mut protocol);
        }
        Some((entry, protocol))
    });
    let doc = "what the nodes run, with its parameters";
    f.field("protocol", protocol.checked(), doc).flatten()
}

fn expectations(
    f: &mut Fields<'_>,
    further: &[Raw<'_>],
    words: Option<&Askable>,
) -> Vec<Expectation> {
    let mut sentences = f.raw_texts("expect", "what must hold, in sentences");
    sentences.extend(further.iter().map(|raw| (*raw, raw.text.to_owned())));
    f.record(
        "expect",
        Ron::List(sentences.iter().map(|(_, text)| Ron::text(text)).collect()),
    );
    let read = |(raw, text): (Raw<'_>, String)| expect::read(f.cx, raw, &text, words?);
    sentences.into_iter().filter_map(read).collect()
}

/// Warns of a violation that no sentence could show.
fn unasked(f: &mut Fields<'_>, violations: &[(Place, String)], expect: &[Expectation]) {
    // A sentence that could not be read may have been the one.
    if f.cx.count() > 0 {
        return;
    }
    for (place, name) in violations {
        let shows = |one: &Expectation| match &one.sentence {
            Sentence::Always { property } | Sentence::Eventually { property, .. } => {
                property == name
            }
            _ => false,
        };
        if !expect.iter().filter(|one| one.is_asked()).any(shows) {
            let title = format!("nothing expects `{}`, so nobody sees it break", shown(name));
            let problem = Problem::warning(Code::W202, *place, title).label("not in `expect`");
            f.report(problem);
        }
    }
}

fn stop(f: &mut Fields<'_>) -> Stop {
    let at = time().or(Span::from_secs(60));
    let when = CONDITIONS.choice().or(StopWhen::Quiescent);
    let doc = "earlier, once nothing is in flight, armed or planned";
    let events = whole(1..=u64::MAX).or(10_000_000);
    Stop {
        at: f.field("at", at, "at this time at the latest"),
        when: f.field("when", when, doc),
        events: f.field("events", events, "after so many events at the latest"),
        memory: f.field(
            "memory",
            size().or(4 << 30),
            "before more memory than this is used",
        ),
    }
}

words! {
    CONDITIONS: StopWhen = {
        noun: "condition",
        around: "stop: (when: ..)",
    }
    /// as soon as nothing can happen any more
    "Quiescent" => StopWhen::Quiescent,
    /// only at one of the other limits
    "Never" => StopWhen::Never,
}

words! {
    TRACES: Trace = {
        around: "trace: ..",
    }
    /// nothing is recorded
    "Off" => Trace::Off,
    /// only counts
    "Summary" => Trace::Summary,
    /// requests, messages, deliveries, faults and marks
    "Messages" => Trace::Messages,
    /// timers and stable storage too, and every event of a simulated run, however long it is (with `--twice` the first two million)
    "Full" => Trace::Full,
}
