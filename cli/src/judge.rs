//! `stormglass judge`: is a history that others have recorded linearizable?

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use scenarios::history::{self, InitialValue, Judged};

use crate::exit::Exit;
use crate::out::Out;

/// `stormglass judge`
#[derive(Clone, Debug, Args)]
pub struct JudgeArgs {
    /// A log of operations, in EDN or JSON, as Jepsen and Porcupine have them
    #[arg(value_name = "HISTORY")]
    pub history: PathBuf,
    /// What the operations are about; each key by itself
    #[arg(long, value_name = "MODEL", default_value = "register")]
    pub model: Model,
    /// Initial value of every register [default: nil]
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    pub initial: Option<InitialValue>,
    /// Meaning of a value with two elements, such as `[1 2]` [default: inferred]
    #[arg(long, value_name = "MEANING")]
    pub pairs: Option<Pairs>,
    /// Approximate memory limit of the search; reaching it makes the result inconclusive
    #[arg(long, value_name = "SIZE", default_value = "1GiB", value_parser = crate::args::size)]
    pub memory: u64,
}

/// The meaning of a value with two elements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Pairs {
    /// A key and its value, as `jepsen.independent` writes them
    KeyValue,
    /// A single value
    Value,
}

/// What the operations are about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Model {
    /// read, write, append, cas; get, put with a key
    #[value(alias = "kv")]
    Register,
    /// enqueue, dequeue
    Queue,
    /// acquire, release
    Mutex,
    /// add, remove, read
    Set,
}

/// Reads a history file of at most 256 MiB.
fn read(path: &Path) -> io::Result<String> {
    const BYTES_MAX: u64 = 256 << 20;
    let mut file = File::open(path)?.take(BYTES_MAX + 1);
    let mut text = String::new();
    file.read_to_string(&mut text)?;
    if file.limit() == 0 {
        return Err(io::Error::other(
            "the history is larger than 256 MiB; split it by key",
        ));
    }
    Ok(text)
}

/// Judges a history.
pub fn judge(out: Out, args: &JudgeArgs) -> Exit {
    let path = args.history.display();
    let text = match read(&args.history) {
        Ok(text) => text,
        Err(_) if args.history.is_dir() => {
            out.complain(format_args!(
                "error: {path} is a folder, and a history is a file: a log of operations in EDN or JSON"
            ));
            return Exit::Usage;
        }
        Err(error) => {
            out.complain(format_args!("error: {path}: {error}"));
            return Exit::Usage;
        }
    };
    let model = match args.model {
        Model::Register => history::Model::Register,
        Model::Queue => history::Model::Queue,
        Model::Mutex => history::Model::Mutex,
        Model::Set => history::Model::Set,
    };
    if args.initial.is_some() && args.model != Model::Register {
        out.complain(
            "error: `--initial` applies only to `--model register`; the other models start empty",
        );
        return Exit::Usage;
    }
    let options = history::Options {
        model,
        initial: args.initial.clone(),
        pairs: args.pairs.map(|pairs| match pairs {
            Pairs::KeyValue => history::Pairs::KeyValue,
            Pairs::Value => history::Pairs::Value,
        }),
        memory: args.memory,
    };
    let judged = match history::check(&text, &options) {
        Ok(judged) => judged,
        Err(error) => {
            out.complain(format_args!("error: {path}, {error}"));
            return Exit::Usage;
        }
    };
    let (said, exit) = told(&judged);
    out.answer(said);
    exit
}

fn told(judged: &Judged) -> (String, Exit) {
    let s = |count: usize| if count == 1 { "" } else { "s" };
    let (operations, keys) = (judged.operations, judged.keys);
    let size = format!(
        "{operations} operation{} on {keys} object{}",
        s(operations),
        s(keys)
    );
    if let Some(wrong) = &judged.wrong {
        let of = match wrong.key.as_str() {
            "" => String::new(),
            key => format!(" of {key}"),
        };
        let around = wrong.around.join("\n       ");
        let mut text = format!(
            "FAIL   not linearizable: {size}\n  ✘ the history{of}: {}\n  why  {around}\n",
            wrong.what
        );
        if let Some(value) = &wrong.unwritten {
            let option = crate::plan::quoted(value);
            text += &format!(
                "  hint {value} was never written; if it is the initial value, add `--initial {option}`\n"
            );
        }
        return (text, Exit::Violated);
    }
    match judged.undecided.as_slice() {
        _ if operations == 0 => (
            "?      there is no operation in it\n".to_owned(),
            Exit::Nothing,
        ),
        _ if judged.completed == 0 => (
            format!("?      inconclusive: no operation completed ({size})\n"),
            Exit::Inconclusive,
        ),
        [] => (format!("PASS   linearizable: {size}\n"), Exit::Held),
        some => {
            let count = some.len();
            let text = format!(
                "?      inconclusive for {count} of {keys} object{}: the search reached its step limit or `--memory`\n",
                s(keys)
            );
            (text, Exit::Inconclusive)
        }
    }
}
