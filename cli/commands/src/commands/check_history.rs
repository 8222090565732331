//! `stormglass check-history`: checks a recorded operation history for linearizability or an
//! isolation level.

use std::io;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use frontend::console::{Console, sanitize};
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::shell::shell_quote;
use history_checker::{
    HistoryReport, InitialValue, Isolation, IsolationVerdict, TransactionReport,
};
use kernel::summary::pluralize;
use registry::Registry;

/// Arguments of `stormglass check-history`.
#[derive(Clone, Debug, Args)]
pub struct CheckHistoryArgs {
    /// Operation history in Jepsen or Porcupine format (EDN or JSON)
    #[arg(value_name = "HISTORY")]
    pub history: PathBuf,
    /// Sequential model of the object. Each key is checked independently. [default: transactions if
    /// the history has any, or else register]
    #[arg(long, value_name = "MODEL")]
    pub model: Option<Model>,
    /// Isolation levels of a history of transactions, separated by commas [default:
    /// strict-serializable]
    #[arg(long, value_name = "MODELS", value_delimiter = ',', value_parser = crate::args::one_of(&Isolation::ALL), conflicts_with_all = ["model", "initial", "pairs", "memory"])]
    pub consistency_models: Vec<(&'static str, Isolation)>,
    /// Initial value of every register [default: nil]
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    pub initial: Option<InitialValue>,
    /// How to read a two-element list, such as `[1 2]` [default: inferred]
    #[arg(long, value_name = "MEANING")]
    pub pairs: Option<Pairs>,
    /// Approximate memory limit. The result is inconclusive if the search reaches it.
    #[arg(long, value_name = "SIZE", default_value = "1GiB", value_parser = crate::args::parse_size)]
    pub memory: u64,
}

/// The meaning of a value with two elements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Pairs {
    /// `[1 2]` is key 1 with value 2, as in `jepsen.independent`
    KeyValue,
    /// `[1 2]` is one value, with no key
    Value,
}

/// The sequential model of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Model {
    /// read, write, append and cas; keyed registers also support get and put
    #[value(alias = "kv")]
    Register,
    /// enqueue, dequeue
    Queue,
    /// acquire, release
    Mutex,
    /// add, remove, read
    Set,
}

/// Reads a history file, or an example from the scenario library.
fn read_history_file(registry: &Registry, path: &Path) -> io::Result<String> {
    let mut library = registry.library().iter();
    if let Some(file) = library.find(|it| Path::new(it.path) == path && !path.exists()) {
        return Ok(file.text.to_owned());
    }
    frontend::files::read_data(path)
}

/// Checks a history.
pub fn check_history(
    out: Console,
    registry: &Registry,
    args: &CheckHistoryArgs,
) -> Result<Exit, Error> {
    let path = args.history.display();
    let text = read_history_file(registry, &args.history).map_err(|error| {
        Error::usage(if args.history.is_dir() {
            format!("{path} is a directory; expected an operation history in EDN or JSON")
        } else {
            format!("{path}: {error}")
        })
    })?;
    let [.., strongest] = Isolation::ALL;
    let (name, level) = args
        .consistency_models
        .iter()
        .copied()
        .max_by_key(|(_, level)| *level)
        .unwrap_or(strongest);
    match history_checker::check_transactions(&text, level)
        .map_err(|error| Error::usage(format!("{path}, {}", sanitize(&error.to_string()))))?
    {
        Some(_) if args.model.is_some() || args.initial.is_some() || args.pairs.is_some() => {
            return Err(Error::usage(
                "this history has transactions; remove `--model`, `--initial` and `--pairs`",
            ));
        }
        Some(report) => return Ok(print_transactions(out, name, &report)),
        None if args.consistency_models.is_empty() => (),
        None => {
            return Err(Error::usage(
                "this history has no transactions; remove `--consistency-models`",
            ));
        }
    }
    let model = match args.model.unwrap_or(Model::Register) {
        Model::Register => history_checker::Model::Register,
        Model::Queue => history_checker::Model::Queue,
        Model::Mutex => history_checker::Model::Mutex,
        Model::Set => history_checker::Model::Set,
    };
    if args.initial.is_some() && model != history_checker::Model::Register {
        let message =
            "`--initial` applies only to `--model register`; the other models start empty";
        return Err(Error::usage(message));
    }
    let options = history_checker::Options {
        model,
        initial: args.initial.clone(),
        pairs: args.pairs.map(|pairs| match pairs {
            Pairs::KeyValue => history_checker::PairMeaning::KeyValue,
            Pairs::Value => history_checker::PairMeaning::Value,
        }),
        memory: args.memory,
    };
    let result = history_checker::check(&text, &options)
        .map_err(|error| Error::usage(format!("{path}, {}", sanitize(&error.to_string()))))?;
    let (report, exit) = format_verdict(&result);
    out.print(report);
    Ok(exit)
}

fn print_transactions(out: Console, level: &str, report: &TransactionReport) -> Exit {
    let size = pluralize(report.committed as u64, "committed transaction");
    let (text, exit) = match report.verdict {
        IsolationVerdict::Invalid(_) => (
            format!(
                "FAIL   {level} is violated: {size}\n  ✘ {}",
                Vec::from_iter(report.explanation.iter().map(|it| sanitize(it))).join("\n    ")
            ),
            Exit::Violated,
        ),
        _ if report.committed == 0 => {
            ("?      inconclusive: no transaction committed".to_owned(), Exit::Inconclusive)
        }
        IsolationVerdict::Valid => (format!("PASS   {level}: {size}"), Exit::Success),
        _ => (
            format!("?      inconclusive for {level}: {} ({size})", IsolationVerdict::UNDECIDED),
            Exit::Inconclusive,
        ),
    };
    out.print(text + "\n");
    exit
}

fn format_verdict(result: &HistoryReport) -> (String, Exit) {
    let plural = |count: usize| if count == 1 { "" } else { "s" };
    let operations = result.operations;
    let keys = result.keys;
    let size =
        format!("{operations} operation{} on {keys} object{}", plural(operations), plural(keys));
    if let Some(violation) = &result.violation {
        let key_suffix = match violation.key.as_str() {
            "" => String::new(),
            key => format!(" of {}", sanitize(key)),
        };
        let context =
            Vec::from_iter(violation.context.iter().map(|it| sanitize(it))).join("\n       ");
        let mut text = format!(
            "FAIL   not linearizable: {size}\n  ✘ the history{key_suffix}: {}\n  why  {context}\n",
            sanitize(&violation.description)
        );
        if let Some(value) = &violation.unwritten_value {
            let value = sanitize(value);
            let option = shell_quote(&value);
            text += &format!(
                "  hint {value} was never written; if it is the initial value, add `--initial \
                 {option}`\n"
            );
        }
        return (text, Exit::Violated);
    }
    match result.inconclusive.as_slice() {
        _ if operations == 0 => {
            ("?      the history contains no operations\n".to_owned(), Exit::NothingToRun)
        }
        _ if result.completed == 0 => {
            (format!("?      inconclusive: no operation completed ({size})\n"), Exit::Inconclusive)
        }
        [] => (format!("PASS   linearizable: {size}\n"), Exit::Success),
        inconclusive_keys => {
            let count = inconclusive_keys.len();
            let text = format!(
                "?      inconclusive for {count} of {keys} object{}: the search reached its step \
                 limit or `--memory`\n",
                plural(keys)
            );
            (text, Exit::Inconclusive)
        }
    }
}
