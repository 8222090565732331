//! The backend of the playground: a function from a request to replies, both in JSON.
//!
//! Each request carries the whole scenario, and the backend keeps no state. The host, which is a
//! web worker or a child process, can therefore be terminated to cancel any request.
//! `extensions/playground/page/src/backend.ts` has the types of the results. Positions in the text
//! count UTF-16 code units, as in JavaScript.
//!
//! No request contains code. A protocol reads its files from the host's file system.

mod action;
mod document;
mod export;
mod loaded_run;
mod search;
mod sweep;
pub mod time_series;
mod view;

use format::editor::{Change, edit};
use format::{Overrides, Scenario, Trust, read};
use registry::Registry;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use action::Action;
use document::Document;

pub use loaded_run::{LoadedRun, failure_time};

/// The playground's web page: the trace viewer with an editor. It is built from
/// `extensions/playground/page`.
pub static PAGE: &str = include_str!("../assets/playground.html");

/// The built-in scenarios with which the gallery starts, if the registry has them.
const FEATURED: [&str; 9] = [
    "crash-the-sender",
    "eager-sender-crash",
    "push",
    "textbook-vector-clocks",
    "stubborn-duplicates",
    "lost-reply",
    "equivocating-sender",
    "raft",
    "retry-storm",
];

/// The directories of the library that hold inputs for searches and sweeps. A single run of those
/// shows little.
const FIXTURES: [&str; 4] = ["chaos", "exhaustive", "published", "sweeps"];

/// The result of a request, or a message for the user.
type Outcome<T = Value> = Result<T, String>;

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Gallery {},
    Open {
        name: String,
    },
    Complete {
        text: String,
        cursor: usize,
    },
    Validate {
        document: Document,
    },
    /// Of a long run, returns the window of events around the time `at_ns`, or else around the
    /// failure.
    Run {
        document: Document,
        at_ns: Option<u64>,
    },
    State {
        document: Document,
        node: u32,
        event: u64,
    },
    /// Unlike after an action, the new text may have errors, which the user then fixes.
    Set {
        document: Document,
        path: Vec<String>,
        value: String,
    },
    Edit {
        document: Document,
        action: Action,
    },
    Sweep {
        document: Document,
        protocols: Vec<String>,
        with_faults: bool,
    },
    Search {
        document: Document,
    },
    /// Returns the scenario and its data files, for a directory of their own.
    Export {
        document: Document,
    },
}

/// A message to the page. Every variant except `Progress` ends the request.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The current activity, its completed runs and its total runs, if they are known.
    Progress(&'static str, u64, Option<u64>),
    /// The result.
    Result(Value),
    /// The reason why the request was rejected.
    Error(String),
    /// The reason why the backend ended unexpectedly.
    Crash(String),
}

impl Reply {
    /// Returns one line of JSON.
    #[must_use]
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a reply should have only string keys")
    }
}

/// A handler of untrusted requests. By default, they can neither read files nor start programs.
pub struct Backend<'a> {
    registry: &'a Registry,
    send: &'a (dyn Fn(&Reply) + Sync),
    /// The variants of the file that the user opened. A request can use only their data files and
    /// permits.
    opened: Vec<Scenario>,
    trust: Trust,

    /// The command that starts this program.
    pub command: &'a str,
    /// The reason why the file that the user opened cannot be read, so that it grants no permit.
    pub file_error: Option<String>,
}

impl<'a> Backend<'a> {
    /// Creates a backend that passes its replies to `send`.
    pub fn new(registry: &'a Registry, send: &'a (dyn Fn(&Reply) + Sync)) -> Self {
        Backend {
            registry,
            send,
            opened: Vec::new(),
            trust: Trust::Received,
            command: "stormglass",
            file_error: None,
        }
    }

    /// Sets the origin of all requests, which determines whether they can run any program.
    #[must_use]
    pub fn with_trust(self, trust: Trust) -> Self {
        Backend { trust, ..self }
    }

    /// Shares the data files and the permit of the scenario file at `path`, whose content is
    /// `text`, with requests.
    pub fn open(&mut self, path: &str, text: &str, trust: Trust) {
        let mut sources = format::library_sources(self.registry);
        let file = sources.add_with_trust(path, text, trust);
        let base = read(&sources, file, &Overrides::default(), self.registry.entries());

        self.opened.extend(base.scenario);
        for variant in base.variants {
            let overrides = Overrides {
                variant: Some(sources.add("variant", variant.name)),
                ..Overrides::default()
            };
            self.opened.extend(read(&sources, file, &overrides, self.registry.entries()).scenario);
        }
    }

    /// Handles one request.
    pub fn handle(&self, request: &[u8]) {
        let request =
            serde_json::from_slice(request).map_err(|error| format!("invalid request: {error}"));
        (self.send)(
            &request.and_then(|it| self.dispatch(it)).map_or_else(Reply::Error, Reply::Result),
        );
    }

    fn gallery(&self) -> Value {
        let files = self.registry.library().iter();
        let featured = FEATURED.iter().filter_map(|name| {
            Some(("start here", files.clone().find(|it| it.matches_name(name))?))
        });
        let others = files.clone().map(|it| (it.directory(), it));
        let entries = featured.chain(others.filter(|(topic, _)| !FIXTURES.contains(topic)));
        entries
            .filter_map(|(topic, it)| {
                Some(json!({
                    "name": it.scenario_name()?,
                    "topic": topic,
                    "summary": format::scenario_summary(it),
                }))
            })
            .collect()
    }

    fn dispatch(&self, request: Request) -> Outcome {
        match request {
            Request::Gallery {} => Ok(self.gallery()),
            Request::Open { name } => {
                match self.registry.library().iter().find(|it| it.matches_name(&name)) {
                    Some(file) => {
                        Ok(json!({ "path": file.path, "text": file.text, "variant": null }))
                    }
                    None => Err(format!("there is no built-in scenario `{name}`")),
                }
            }
            Request::Complete { text, cursor } => Ok(self.complete(&text, cursor)),
            Request::Validate { document } => self.validate(&document),
            Request::Run { document, at_ns } => self.run(&document, at_ns),
            Request::State { document, node, event } => self.state(&document, node, event),
            Request::Set { path, value, .. } if value.trim().is_empty() => {
                Err(format!("`{}` needs a value", path.join(".")))
            }
            Request::Set { document, path, value } => {
                let path = Vec::from_iter(path.iter().map(String::as_str));
                let text =
                    edit(&document.text, document.variant.as_deref(), &path, &Change::Set(value));
                Ok(text.ok_or("the scenario has a syntax error")?.into())
            }
            Request::Edit { document, action } => self.edit(document, action),
            Request::Sweep { document, protocols, with_faults } => {
                self.sweep(&document, &protocols, with_faults)
            }
            Request::Search { document } => self.search(&document),
            Request::Export { document } => self.export(document),
        }
    }
}
