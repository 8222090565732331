//! `stormglass new protocol`: generates a crate with a protocol, a scenario and a passing test.

use format::is_portable_file_name;
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use registry::Registry;

use super::dependency::DependencySource;
use crate::output::write::create_project;

/// A file of the crate `cli/commands/template`.
macro_rules! template {
    ($path:literal) => {
        ($path, include_str!(concat!("../../../template/", $path)))
    };
}

/// The protocol, the scenario and the snapshots in a directory of `cli/commands/template/ports`.
macro_rules! port_files {
    ($port:literal $(, $snapshot:literal)*) => {
        &[
            port_files!(@file $port, "src/", "lib.rs"),
            port_files!(@file $port, "scenarios/", "crate0.ron"),
            port_files!(@file $port, "tests/snapshots/", "scenarios__crate0.snap"),
            $(port_files!(@file $port, "tests/snapshots/", $snapshot),)*
        ]
    };
    (@file $port:literal, $directory:literal, $file:literal) => {
        (
            concat!($directory, $file),
            include_str!(concat!("../../../template/ports/", $port, "/", $file)),
        )
    };
}

/// The files of every crate. `Protocol0` and `crate0` are placeholders for the protocol name and
/// the crate name.
const COMMON_FILES: [(&str, &str); 4] = [
    ("Cargo.toml", include_str!("../../../template/manifest.toml")),
    (".gitignore", "/target\n/runs\n"),
    template!("src/main.rs"),
    template!("tests/scenarios.rs"),
];

/// A port for which there is a working example.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum PortTemplate {
    /// Reliable multicast
    Multicast,
    /// A reliable point-to-point link
    Link,
    /// Uniform consensus, which uses a failure detector
    Consensus,
    /// An atomic register
    Register,
    /// Your own requests, outputs and properties
    Custom,
    /// Clients that retry, and a server with a log
    Service,
}

impl PortTemplate {
    /// Returns the features of Stormglass that provide the port.
    const fn features(self) -> &'static [&'static str] {
        match self {
            PortTemplate::Multicast => &["multicast"],
            PortTemplate::Link | PortTemplate::Custom | PortTemplate::Service => &[],
            PortTemplate::Consensus => &["consensus", "detectors"],
            PortTemplate::Register => &["replication"],
        }
    }

    const fn files(self) -> &'static [(&'static str, &'static str)] {
        match self {
            PortTemplate::Multicast => &[
                template!("src/lib.rs"),
                template!("scenarios/crate0.ron"),
                template!("tests/snapshots/scenarios__crate0.snap"),
                template!("tests/snapshots/scenarios__crate0.no-relay.snap"),
            ],
            PortTemplate::Consensus => port_files!("consensus"),
            PortTemplate::Link => port_files!("link"),
            PortTemplate::Register => port_files!("register"),
            PortTemplate::Custom => port_files!("custom", "scenarios__crate0.forgets.snap"),
            PortTemplate::Service => port_files!("service", "scenarios__crate0.no-keys.snap"),
        }
    }
}

/// Writes the crate `name` into a new directory. `source` is the path or Git URL of Stormglass.
pub fn create_protocol_crate(
    out: Console,
    registry: &Registry,
    name: &str,
    port: PortTemplate,
    source: Option<&str>,
) -> Result<Exit, Error> {
    let Some(names) = CrateNames::new(name, port) else {
        let message = format!(
            "`{name}` is not a valid crate name: use lowercase letters, digits and `-`, starting \
             with a letter, such as `token-ring`"
        );
        return Err(Error::usage(message));
    };
    if RESERVED_NAMES.split(' ').any(|it| it == name) || !is_portable_file_name(name) {
        let message =
            format!("the name `{name}` is reserved; choose another name, such as `my-{name}`");
        return Err(Error::usage(message));
    }
    let mut existing = registry.entries().iter().map(|entry| entry.info.name);
    if existing.any(|existing| existing == names.protocol_type) {
        let message = format!(
            "the protocol `{}` already exists; choose another name, such as `my-{name}`",
            names.protocol_type
        );
        return Err(Error::usage(message));
    }
    let source = match source {
        Some(location) => DependencySource::parse(location).ok_or_else(|| {
            Error::usage(format!(
                "the new crate depends on Stormglass, but `{location}` is not a checkout; pass \
                 `--stormglass PATH` or a Git URL"
            ))
        })?,
        None => DependencySource::find().unwrap_or_else(|| {
            out.note(
                "note: no checkout was found, so the crate needs this version of Stormglass on \
                 crates.io; see `--stormglass`",
            );
            DependencySource::Registry
        }),
    };
    names.write(port, &source)?;
    out.print(format_args!(
        "created  {name}/   (a protocol, a scenario, a test)\n\
                 run      cd {name} && cargo run -- run scenarios/{name}.ron\n\
                 test     cargo test\n\
                 edit     src/lib.rs\n"
    ));
    Ok(Exit::Success)
}

/// Reserved crate names: the dependencies, Rust's keywords and Cargo's build directories.
const RESERVED_NAMES: &str = "\
    abstract alloc as async await become box break build const continue core crate deps do dyn \
    else enum examples extern false final fn for gen if impl in incremental insta let loop \
    macro match mod move multicast mut override priv pub ref return self static std stormglass \
    struct super test trait true try type typeof unsafe unsized use virtual where while yield";

/// The spellings of the new crate's name.
struct CrateNames {
    /// Name of the package and its directory, such as `token-ring`.
    package: String,
    /// Name of the library, such as `token_ring`.
    library: String,
    /// Name of the protocol, such as `TokenRingMulticast`.
    protocol_type: String,
}

impl CrateNames {
    fn new(name: &str, port: PortTemplate) -> Option<CrateNames> {
        let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        let is_valid =
            name.starts_with(|c: char| c.is_ascii_lowercase()) && name.chars().all(is_allowed);
        if !is_valid || name.ends_with('-') || name.contains("--") {
            return None;
        }
        let capitalize = |word: &str| word[..1].to_uppercase() + &word[1..];
        let protocol: String = name.split('-').map(capitalize).collect();
        let suffix = match port {
            PortTemplate::Custom => "Protocol".to_owned(),
            port => format!("{port:?}"),
        };
        let stem = Some(protocol.trim_end_matches(&suffix)).filter(|it| !it.is_empty());
        Some(CrateNames {
            package: name.to_owned(),
            library: name.replace('-', "_"),
            protocol_type: stem.unwrap_or("My").to_owned() + &suffix,
        })
    }

    fn write(&self, port: PortTemplate, source: &DependencySource) -> Result<(), Error> {
        let mut files = Vec::new();
        let dependency = format!(
            "{{ {}, default-features = false, features = {:?} }}",
            source.manifest_entry(),
            port.features()
        );
        for (path, text) in COMMON_FILES.iter().chain(port.files()) {
            // The scenario and its snapshot are named after the package.
            let is_code = path.ends_with(".rs");
            let crate_name = if is_code { &self.library } else { &self.package };
            let text = text
                .replace("\r\n", "\n")
                .replace("Protocol0", &self.protocol_type)
                .replace("crate0", crate_name)
                .replace("{ source }", &dependency);
            files.push((path.replace("crate0", &self.package), text));
        }
        // Copy the lock file to use the dependency versions that Stormglass is tested with.
        files.extend(source.lock_file().map(|it| ("Cargo.lock".to_owned(), it)));
        create_project(&self.package, &files)
    }
}
