//! `stormglass new protocol`: a crate with a small protocol, its scenario and a test, which builds, runs and passes.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};

use scenarios::registry::Registry;

use crate::exit::Exit;
use crate::out::Out;

/// A file of the crate `cli/template`.
macro_rules! template {
    ($path:literal) => {
        ($path, include_str!(concat!("../../template/", $path)))
    };
}

/// The files of the crate. `Protocol0` stands for the name of the protocol, `crate0` for that of the crate.
const FILES: [(&str, &str); 8] = [
    ("Cargo.toml", include_str!("../../template/manifest.toml")),
    (".gitignore", "/target\n/runs\n"),
    template!("src/lib.rs"),
    template!("src/main.rs"),
    template!("scenarios/crate0.ron"),
    template!("tests/scenarios.rs"),
    template!("tests/snapshots/scenarios__crate0.snap"),
    template!("tests/snapshots/scenarios__crate0.no-relay.snap"),
];

/// Writes the crate `name` into a new folder. `source` is a folder or a Git repository with Stormglass.
pub fn protocol(out: Out, registry: &Registry, name: &str, source: Option<&str>) -> Exit {
    let Some(names) = Names::of(name) else {
        out.complain(format_args!(
            "error: `{name}` cannot be the name of a crate with a protocol: use small letters, digits and `-`, with a letter first, \
             such as `token-ring`"
        ));
        return Exit::Usage;
    };
    let mut known = registry.entries().iter().map(|entry| entry.about().name);
    if known.any(|known| known == names.protocol) {
        out.complain(format_args!(
            "error: there is a protocol `{}` already; take another name, such as `my-{name}`",
            names.protocol
        ));
        return Exit::Usage;
    }
    let (found, missing) = match source {
        Some(said) => (Source::of(said), format!("`{said}` is no folder with it")),
        None => {
            let missing = "there is no checkout around this folder or this program";
            (checkout(), missing.to_owned())
        }
    };
    let Some(source) = found else {
        out.complain(format_args!(
            "error: the new crate needs Stormglass itself, and {missing}; say where it is: `--stormglass PATH`, or the address of \
             a Git repository"
        ));
        return Exit::Usage;
    };
    match names.write(&source) {
        Ok(()) => {
            out.answer(format_args!(
                "wrote  {name}/   (a protocol, a scenario, a test)\n\
                 try    cd {name} && cargo run -- run scenarios/{name}.ron\n\
                 test   cargo test\n\
                 look   src/lib.rs\n"
            ));
            Exit::Held
        }
        Err(Failed::Exists) => {
            out.complain(format_args!(
                "error: {name} is there already; nothing was changed"
            ));
            Exit::Usage
        }
        Err(Failed::Io(path, error)) => {
            out.complain(format_args!("error: {}: {error}", path.display()));
            Exit::Io
        }
    }
}

/// Where the crate finds Stormglass.
enum Source {
    /// In a folder of this machine.
    Path(PathBuf),
    /// In a repository.
    Git(String),
}

impl Source {
    /// What somebody said; `None` if it is no repository, and no folder with Stormglass either.
    fn of(said: &str) -> Option<Source> {
        if said.contains("://") || said.starts_with("git@") {
            return Some(Source::Git(said.to_owned()));
        }
        let folder = dunce::canonicalize(said).ok()?;
        is_checkout(&folder).then_some(Source::Path(folder))
    }

    /// As a dependency of a manifest.
    fn dependency(&self) -> String {
        match self {
            Source::Path(folder) => {
                format!("path = {:?}", folder.join("cli").display().to_string())
            }
            Source::Git(address) => format!("git = {address:?}"),
        }
    }
}

/// The checkout of Stormglass around the current folder, or around this program.
fn checkout() -> Option<Source> {
    let here = env::current_dir().ok();
    let program = env::current_exe().and_then(dunce::canonicalize).ok();
    let around = here
        .iter()
        .chain(&program)
        .flat_map(|path| path.ancestors());
    around
        .map(Path::to_owned)
        .find(|folder| is_checkout(folder))
        .map(Source::Path)
}

fn is_checkout(folder: &Path) -> bool {
    fs::read_to_string(folder.join("cli/Cargo.toml"))
        .is_ok_and(|manifest| manifest.contains("name = \"stormglass\""))
}

enum Failed {
    Exists,
    Io(PathBuf, std::io::Error),
}

/// Names that a crate cannot have: those of its dependencies, and the words of Rust.
const TAKEN: &[&str] = &[
    "abstract",
    "alloc",
    "as",
    "async",
    "await",
    "become",
    "box",
    "break",
    "const",
    "continue",
    "core",
    "crate",
    "do",
    "dyn",
    "else",
    "enum",
    "extern",
    "false",
    "final",
    "fn",
    "for",
    "gen",
    "if",
    "impl",
    "in",
    "insta",
    "let",
    "loop",
    "macro",
    "match",
    "mod",
    "move",
    "multicast",
    "mut",
    "override",
    "priv",
    "pub",
    "ref",
    "return",
    "self",
    "static",
    "std",
    "stormglass",
    "struct",
    "super",
    "test",
    "trait",
    "true",
    "try",
    "type",
    "typeof",
    "unsafe",
    "unsized",
    "use",
    "virtual",
    "where",
    "while",
    "yield",
];

/// One name as Rust wants it in different places.
struct Names {
    /// `token-ring`: the package and its folder.
    package: String,
    /// `token_ring`: the library.
    library: String,
    /// `TokenRingMulticast`: the protocol.
    protocol: String,
}

impl Names {
    fn of(name: &str) -> Option<Names> {
        let fit = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        let is_fit = name.starts_with(|c: char| c.is_ascii_lowercase()) && name.chars().all(fit);
        if !is_fit || name.ends_with('-') || name.contains("--") || TAKEN.contains(&name) {
            return None;
        }
        let capital = |word: &str| word[..1].to_uppercase() + &word[1..];
        let protocol: String = name.split('-').map(capital).collect();
        Some(Names {
            package: name.to_owned(),
            library: name.replace('-', "_"),
            protocol: protocol.trim_end_matches("Multicast").to_owned() + "Multicast",
        })
    }

    fn write(&self, source: &Source) -> Result<(), Failed> {
        let folder = Path::new(&self.package);
        if folder.exists() {
            return Err(Failed::Exists);
        }
        let put = |path: PathBuf, text: &str| {
            let above = path.parent().expect("it is in the new folder");
            fs::create_dir_all(above)
                .and_then(|()| fs::write(&path, text))
                .map_err(|error| Failed::Io(path.clone(), error))
        };
        for (path, text) in FILES {
            // The scenario and its snapshot bear the name of the package.
            let is_code = path.ends_with(".rs");
            let own = if is_code {
                &self.library
            } else {
                &self.package
            };
            let text = text
                .replace("\r\n", "\n")
                .replace("{ source }", &format!("{{ {} }}", source.dependency()))
                .replace("Protocol0", &self.protocol)
                .replace("crate0", own);
            put(folder.join(path.replace("crate0", &self.package)), &text)?;
        }
        // The versions that Stormglass is tested with.
        if let Source::Path(checkout) = source
            && let Ok(lock) = fs::read_to_string(checkout.join("Cargo.lock"))
        {
            put(folder.join("Cargo.lock"), &lock)?;
        }
        Ok(())
    }
}
