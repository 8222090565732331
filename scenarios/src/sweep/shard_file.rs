//! The file of one shard: the runs that it has done so far. It is only appended to; users call it a part of the sweep.
//!
//! Its first line says which sweep it belongs to and lists the ids of all runs, so that parts can be merged wherever they
//! come from. Each further line is a run. If a shard is killed it may leave a line without an end: readers ignore that line, and the
//! next process that continues the shard removes it.
//!
//! The first line and each row name the build of the program that made them, a hash of its executable. When another build
//! goes on with a part it says so in a line, `{"build":"4f1a90c2"}`, and does all runs itself. From then on the part is its
//! own. The rows of the build before stay, and count again should that one go on.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::plan::{Description, Plan};
use super::row::Row;

/// So many lines are forced to the disk together; in a long part a sixteenth of all, as its runs are likely to be short.
const BATCH: u32 = 32;

/// The first line of the file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Header {
    #[serde(default)]
    build: String,
    sweep: Description,
    ids: Vec<String>,
}

/// The line with which another build goes on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Successor {
    build: String,
}

/// The contents of the file.
#[derive(Clone, Debug)]
pub struct Contents {
    /// Which sweep it belongs to.
    pub description: Description,
    /// The ids of all its runs, in order.
    pub ids: Vec<String>,
    /// The build that went on with it last; "" if that is not said.
    pub build: String,
    /// The rows that are there, each with the build that made it.
    pub rows: Vec<(Row, String)>,
    /// How many bytes belong to whole lines.
    pub sound: u64,
}

/// Why parts do not go together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Conflict {
    /// Something is no part, or of another sweep or version.
    Foreign(String),
    /// Parts were made by different builds of the program: each build with its parts.
    Builds(Vec<(String, Vec<String>)>),
    /// Two parts have different rows of the same run.
    Contradiction(String),
    /// The file system would not.
    Io(String),
}

/// Reads the bytes of a part called `name`. `None` if not even its first line is whole.
///
/// # Errors
/// If it is no part.
pub fn read(name: &str, bytes: &[u8]) -> Result<Option<Contents>, Conflict> {
    let foreign = |why: &str| Conflict::Foreign(format!("{name}: {why}"));
    let whole = bytes
        .iter()
        .rposition(|byte| *byte == b'\n')
        .map_or(0, |at| at + 1);
    if whole == 0 {
        return Ok(None);
    }
    let text =
        std::str::from_utf8(&bytes[..whole]).map_err(|_| foreign("this is no part of a sweep"))?;
    let mut lines = text.lines();
    let header = lines.next().unwrap_or_default();
    let header: Header = serde_json::from_str(header).map_err(|_| {
        foreign("this is no part of a sweep, or one of another version of Stormglass")
    })?;
    let Header {
        mut build,
        sweep,
        ids,
    } = header;
    let known: BTreeSet<&str> = ids.iter().map(String::as_str).collect();
    let (mut rows, mut names) = (Vec::new(), Arc::default());
    for (number, line) in lines.enumerate() {
        let row = Row::parse_with_build(line).filter(|(row, _)| known.contains(row.id().as_str()));
        if let Some((row, by)) = row {
            rows.push((row.sharing(&mut names), by));
        } else if let Ok(successor) = serde_json::from_str::<Successor>(line) {
            build = successor.build;
        } else {
            return Err(foreign(&format!(
                "line {} is no run of this sweep",
                number + 2
            )));
        }
    }
    Ok(Some(Contents {
        description: sweep,
        ids,
        build,
        rows,
        sound: whole as u64,
    }))
}

/// The runs that were done before, by their ids.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Done {
    /// Those that this build has done: they need not be done again.
    pub here: BTreeSet<String>,
    /// Those that another build has done. Some may be in both.
    pub elsewhere: BTreeSet<String>,
}

/// The file while a shard writes it.
#[derive(Debug)]
pub struct ShardFile {
    path: PathBuf,
    file: File,
    build: String,
    unsynced: u32,
    appended: u32,
}

impl ShardFile {
    /// Opens the file at `path`, which may be there already, for this build of the program, and tells which runs it has.
    ///
    /// # Errors
    /// If it is of another sweep, or cannot be written.
    pub fn open(path: &Path, plan: &Plan, build: &str) -> Result<(ShardFile, Done), Conflict> {
        let trouble = |error: io::Error| Conflict::Io(format!("{}: {error}", path.display()));
        if let Some(folder) = path.parent() {
            fs::create_dir_all(folder).map_err(trouble)?;
        }
        let bytes = match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read.map_err(trouble)?,
        };
        let there = read(&path.display().to_string(), &bytes)?;
        let header = Header {
            build: build.to_owned(),
            sweep: plan.description.clone(),
            ids: plan.ids(),
        };
        let file = OpenOptions::new()
            .create(true)
            .append(true)
            .open(path)
            .map_err(trouble)?;
        // Windows cannot truncate a file through a handle that was opened for appending.
        let truncate = |length| OpenOptions::new().write(true).open(path)?.set_len(length);
        let mut part = ShardFile {
            path: path.to_owned(),
            file,
            build: build.to_owned(),
            unsynced: 0,
            appended: 0,
        };
        let mut done = Done::default();
        match there {
            Some(there) => {
                if there.description != header.sweep || there.ids != header.ids {
                    let text = format!("{}: this is a part of another sweep", path.display());
                    return Err(Conflict::Foreign(text));
                }
                if there.sound < bytes.len() as u64 {
                    truncate(there.sound).map_err(trouble)?;
                }
                if there.build != build {
                    let build = build.to_owned();
                    part.head(&Successor { build })?;
                }
                for (row, by) in there.rows {
                    let of = if by == build {
                        &mut done.here
                    } else {
                        &mut done.elsewhere
                    };
                    of.insert(row.id());
                }
            }
            None => {
                truncate(0).map_err(trouble)?;
                part.head(&header)?;
            }
        }
        part.sync()?;
        Ok((part, done))
    }

    /// Appends a row.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn append(&mut self, row: &Row) -> Result<(), Conflict> {
        self.line(row.line_by(&self.build))?;
        self.unsynced += 1;
        self.appended = self.appended.saturating_add(1);
        if self.unsynced >= BATCH.max(self.appended / 16) {
            self.sync()?;
        }
        Ok(())
    }

    /// Appends a line that is no row.
    fn head(&mut self, head: &impl Serialize) -> Result<(), Conflict> {
        let text = serde_json::to_string(head);
        let text = text.map_err(|error| Conflict::Io(format!("{}: {error}", self.path.display())));
        self.line(text?)
    }

    fn line(&mut self, mut text: String) -> Result<(), Conflict> {
        text.push('\n');
        let written = self.file.write_all(text.as_bytes());
        written.map_err(|error| Conflict::Io(format!("{}: {error}", self.path.display())))
    }

    /// Forces everything to the disk.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn sync(&mut self) -> Result<(), Conflict> {
        self.unsynced = 0;
        let synced = self.file.sync_data();
        synced.map_err(|error| Conflict::Io(format!("{}: {error}", self.path.display())))
    }
}

/// Whose rows are taken, where several builds of the program have worked on a sweep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Builds<'a> {
    /// Those of this one. The others' are as good as missing.
    Only(&'a str),
    /// Those of the build that went on with each part last, which has to be the same for all.
    Same,
    /// Those of the build that went on with each part last, whichever it is.
    Mixed,
}

/// What parts have together.
#[derive(Clone, Debug)]
pub struct Merged {
    /// The sweep.
    pub description: Description,
    /// The builds of the program that made the rows.
    pub builds: Vec<String>,
    /// The rows that are there, in the order of the plan.
    pub rows: Vec<Row>,
    /// The ids of the runs that are not, in the same order.
    pub missing: Vec<String>,
    /// The ids of those that are there of a build whose rows are not taken. Some may be there of another.
    pub passed_over: BTreeSet<String>,
}

/// Puts parts together, each with its name. `None` if none of them has anything.
///
/// # Errors
/// If they do not go together.
pub fn merge(parts: &[(String, Vec<u8>)], builds: Builds<'_>) -> Result<Option<Merged>, Conflict> {
    let mut first: Option<(&str, Contents)> = None;
    // By build and id, with the name of the part.
    let mut rows: BTreeMap<(String, String), (Row, &str)> = BTreeMap::new();
    let mut of_builds: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut passed_over = BTreeSet::new();
    let is_taken = |build: &str| !matches!(builds, Builds::Only(only) if only != build);
    for (name, bytes) in parts {
        let Some(mut part) = read(name, bytes)? else {
            continue;
        };
        if !part.rows.is_empty() {
            let of_build = of_builds.entry(part.build.clone()).or_default();
            of_build.push(name.clone());
        }
        for (row, build) in std::mem::take(&mut part.rows) {
            let id = row.id();
            if !is_taken(&build) {
                passed_over.insert(id);
                continue;
            }
            match rows.get(&(build.clone(), id.clone())) {
                Some((known, of)) if *known != row => {
                    let text = format!("{of} and {name} have different results of run {id}");
                    return Err(Conflict::Contradiction(text));
                }
                Some(_) => {}
                None => {
                    rows.insert((build, id), (row, name));
                }
            }
        }
        match &first {
            Some((of, known)) => same_sweep(of, known, name, &part)?,
            None => first = Some((name, part)),
        }
    }
    let Some((
        _,
        Contents {
            description, ids, ..
        },
    )) = first
    else {
        return Ok(None);
    };
    let taken: Vec<String> = match builds {
        Builds::Only(build) => vec![build.to_owned()],
        Builds::Same if of_builds.len() > 1 => {
            return Err(Conflict::Builds(of_builds.into_iter().collect()));
        }
        Builds::Same | Builds::Mixed => of_builds.into_keys().collect(),
    };
    let mut by_id: BTreeMap<String, (Row, &str)> = BTreeMap::new();
    for ((build, id), (row, name)) in rows {
        if !taken.contains(&build) {
            passed_over.insert(id);
            continue;
        }
        match by_id.get(&id) {
            Some((known, of)) if *known != row => {
                return Err(Conflict::Foreign(format!(
                    "{of} and {name} are of different builds of the program, which have different results of run {id}: \
                     merge the parts of one of them"
                )));
            }
            Some(_) => {}
            None => {
                by_id.insert(id, (row, name));
            }
        }
    }
    let (mut rows, mut missing) = (Vec::new(), Vec::new());
    for id in ids {
        match by_id.remove(&id) {
            Some((row, _)) => rows.push(row),
            None => missing.push(id),
        }
    }
    Ok(Some(Merged {
        description,
        builds: taken,
        rows,
        missing,
        passed_over,
    }))
}

fn same_sweep(of: &str, known: &Contents, name: &str, part: &Contents) -> Result<(), Conflict> {
    let (a, b) = (&known.description, &part.description);
    let difference = if a.model_version != b.model_version {
        format!("model versions {} and {}", a.model_version, b.model_version)
    } else if a.scenario_hash != b.scenario_hash {
        format!(
            "sweeps {} of {} and {} of {}",
            a.scenario_hash, a.scenario, b.scenario_hash, b.scenario
        )
    } else if a != b || known.ids != part.ids {
        "descriptions that differ".to_owned()
    } else {
        return Ok(());
    };
    Err(Conflict::Foreign(format!(
        "{of} and {name} do not go together: {difference}"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first line of a part of a sweep with the runs a, b and c.
    fn head(build: &str) -> String {
        let sweep = r#"{"stormglass":"0.1.0","format":1,"model_version":2,"scenario":"s","scenario_hash":"0","protocol":"P","about":"","axes":[],"seeds":3,"variants":[""],"points":1,"runs":3,"expect":[]}"#;
        format!("{{\"build\":\"{build}\",\"sweep\":{sweep},\"ids\":[\"a\",\"b\",\"c\"]}}\n")
    }

    fn successor(build: &str) -> String {
        format!("{{\"build\":\"{build}\"}}\n")
    }

    fn row(id: &str, messages: u32) -> Row {
        let line = format!(
            r#"{{"run":"{id}","point":0,"replicate":0,"seed":1,"variant":"","protocol":"P","verdict":"pass","unreached":null,"messages":{messages}}}"#
        );
        Row::parse(&line).expect("a row")
    }

    fn rows(build: &str, ids: &[&str], messages: u32) -> String {
        let line = |id: &&str| format!("{}\n", row(id, messages).line_by(build));
        ids.iter().map(line).collect()
    }

    fn merged(parts: &[(&str, String)], builds: Builds<'_>) -> Result<Merged, Conflict> {
        let parts: Vec<(String, Vec<u8>)> = parts
            .iter()
            .map(|(name, text)| ((*name).to_owned(), text.clone().into_bytes()))
            .collect();
        merge(&parts, builds).map(|merged| merged.expect("there are parts"))
    }

    /// Else the tables of a sweep would have a column that says the same in every row.
    #[test]
    fn the_build_stands_in_the_lines_of_a_part_and_in_no_row() {
        let line = row("a", 2).line_by("old");
        assert!(line.ends_with(r#""messages":2,"build":"old"}"#), "{line}");
        let read = Row::parse_with_build(&line);
        assert_eq!(read, Some((row("a", 2), "old".to_owned())));
        // Parts that were written before there were builds can be read.
        let read = Row::parse_with_build(&row("a", 2).line());
        assert_eq!(read, Some((row("a", 2), String::new())));
    }

    /// After a change of the protocol the rows of before would say that nothing has changed.
    #[test]
    fn a_build_takes_its_own_rows_only() {
        let part = [
            head("old"),
            rows("old", &["a", "b"], 2),
            successor("new"),
            rows("new", &["a"], 9),
        ];
        let parts = [("part", part.concat())];
        let new = merged(&parts, Builds::Only("new")).expect("sound");
        assert_eq!(new.rows, [row("a", 9)]);
        assert_eq!(
            (new.missing, new.builds),
            (texts(&["b", "c"]), texts(&["new"]))
        );
        assert_eq!(new.passed_over.into_iter().collect::<Vec<_>>(), ["a", "b"]);
        // Whoever goes back to the old build finds its rows.
        let old = merged(&parts, Builds::Only("old")).expect("sound");
        assert_eq!(old.rows, [row("a", 2), row("b", 2)]);
        // To anybody else the part is that of the build that went on with it.
        let same = merged(&parts, Builds::Same).expect("sound");
        assert_eq!((same.rows, same.builds), (new.rows, texts(&["new"])));
    }

    fn texts(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    #[test]
    fn parts_of_different_builds_are_merged_only_on_request() {
        let one = ("one", head("old") + &rows("old", &["a", "b"], 2));
        let two = ("two", head("new") + &rows("new", &["b", "c"], 2));
        let empty = ("empty", head("other"));
        let parts = [one.clone(), two, empty];
        let conflict = merged(&parts, Builds::Same).expect_err("two builds");
        let of = |build: &str, part: &str| (build.to_owned(), texts(&[part]));
        assert_eq!(
            conflict,
            Conflict::Builds(vec![of("new", "two"), of("old", "one")])
        );
        let mixed = merged(&parts, Builds::Mixed).expect("they agree on b");
        assert_eq!(mixed.rows, [row("a", 2), row("b", 2), row("c", 2)]);
        assert_eq!(mixed.builds, ["new", "old"]);

        // Where builds differ in what they find there is nothing to mix; but no build contradicts itself.
        let other = ("two", head("new") + &rows("new", &["b", "c"], 3));
        let conflict = merged(&[one, other], Builds::Mixed).expect_err("they differ in b");
        assert!(
            matches!(&conflict, Conflict::Foreign(text) if text.contains("different results of run b")),
            "{conflict:?}"
        );
    }
}
