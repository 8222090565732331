//! Unmodified network servers as nodes.
//!
//! Each node is a supervised [`Machine`](supervisor::Machine) whose sockets use the simulated
//! network. The last nodes run a client program, which translates the operations of a Maelstrom
//! workload for the servers, or drives itself.

mod antithesis;
mod host;
mod layer;
mod transport;

use std::net::Ipv4Addr;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use kernel::id::VersionId;
use kernel::prelude::*;
use kernel::protocol_spec::{
    Declarations, ExternalProgram, FaultModel, FinalPhase, Permit, Properties, RecoverySchedule,
};
use kernel::settings::{MarkInfo, Named, Settings as _};
use kernel::text::intern;
use links::tcp::TcpSettings;
use macros::Settings;

use crate::maelstrom::{
    FinalOperations, MaelstromPort, Request, SET_TEMPLATE, Workload, assertions,
};

const SHELL: &str = "/bin/sh";
/// The name of the group of client nodes.
const CLIENT: &str = "client";
/// The address of node 0. Those of the other nodes follow it.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
const NODES_MAX: u32 = 250;

/// The settings of the protocol `Servers`.
#[derive(Clone, Debug, Settings)]
#[settings(validate = ServersSettings::validate)]
#[marks(
    sync = "a program started to sync a file or a directory",
    damaged_file_read = "a program read a file that a fault had damaged",
    ..TcpSettings::MARKS
)]
pub struct ServersSettings {
    /// Operations that the client program implements. Without it, the client drives itself.
    workload: Option<Workload>,
    /// Groups of servers. The members of `etcd` have the host names `etcd-0`, `etcd-1` and so on.
    servers: Named<ServerGroup>,
    /// Shell command of the remaining nodes. With a `workload`, it reads requests and writes
    /// responses, as one JSON object per line.
    client: String,
    /// Environment variables, in addition to `PATH`, `HOME`, `HOSTNAME`, `ADDRESS`, `INDEX` and
    /// `SERVERS`.
    env: Named<String>,
    /// Marks, each with a text. A node emits the mark for each log line or satisfied assertion that
    /// contains the text.
    marks: Named<String>,
    /// Directory that the commands see as `/scenario`, relative to the scenario file.
    directory: PathBuf,
    /// Time after which an operation without a response counts as timed out.
    #[setting(default = "5s", positive)]
    timeout: SimDuration,
    /// Maximum CPU time that a node takes for one second of virtual time. More is reported as a
    /// hang.
    #[setting(default = "1min", positive)]
    busy_timeout: SimDuration,
    #[setting(value = reader.nodes())]
    nodes: u32,
    #[setting(value = None)]
    permit: Option<Permit>,
    /// The settings of all versions, if there are several.
    #[setting(value = Arc::default())]
    versions: Arc<[ServersSettings]>,
}

#[derive(Clone, Debug, Settings)]
struct ServerGroup {
    /// Shell command that runs the server in the foreground. It starts in the node's private
    /// directory, `/data`.
    command: String,
    /// Shell command that initializes an empty disk. It takes no time, has no network and does not
    /// depend on the seed. Its files are synced.
    setup: Option<String>,
    /// Number of nodes.
    #[setting(default = 1, range = 1..=100)]
    count: u32,
}

impl ServersSettings {
    fn validate(&mut self, reader: &dyn Reader) {
        for (name, _) in &self.servers.0 {
            let text = name.as_str();
            let is_word = text.starts_with(|it: char| it.is_ascii_lowercase())
                && text.bytes().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit());
            if !is_word || text.len() > 50 || text == CLIENT {
                let label = "expected a word of lowercase letters and digits, other than `client`";
                reader.error(ErrorKind::Malformed, name.span, "invalid host name", label);
            }
        }
        for (name, text) in &self.marks.0 {
            let is_word = name.as_str().starts_with(|it: char| it.is_ascii_lowercase())
                && name.as_str().bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_');
            if !is_word || text.is_empty() || Self::MARKS.iter().any(|it| it.name == name.as_str())
            {
                reader.error(
                    ErrorKind::Malformed,
                    name.span,
                    "invalid mark",
                    "expected a new name such as `became_leader`, with a text that is not empty",
                );
            }
        }
        for (name, _) in &self.env.0 {
            if ["ANTITHESIS_SDK_LOCAL_OUTPUT", "ANTITHESIS_OUTPUT_DIR"].contains(&name.as_str()) {
                let label = "remove it, because assertions in another file would not be checked";
                reader.error(ErrorKind::Conflict, name.span, "this variable is reserved", label);
            }
        }
        let (title, label) = match self.server_count() {
            0 => (
                "there are no servers".to_owned(),
                r#"add a group, such as `servers: {"db": (command: "..")}`"#.to_owned(),
            ),
            count if count >= self.nodes => (
                "no node is left for the client".to_owned(),
                format!("set `nodes` to at least {}", count + 1),
            ),
            _ if (NODES_MAX + 1..u32::MAX).contains(&self.nodes) => {
                ("too many nodes".to_owned(), format!("the limit is {NODES_MAX}"))
            }
            _ => return,
        };
        reader.error(ErrorKind::OutOfRange, "servers", title, label);
    }

    /// Replaces these settings with those of a version.
    fn switch_to(&mut self, version: VersionId) {
        if let Some(next) = self.versions.get(version.0).cloned() {
            *self = ServersSettings {
                permit: self.permit,
                versions: Arc::clone(&self.versions),
                ..next
            };
        }
    }

    /// Returns the group of a node, or `None` if it is a client.
    fn group_of(&self, node: NodeId) -> Option<ServerGroup> {
        let position = self.groups().partition_point(|(_, nodes)| nodes.end <= node.0);
        self.servers.0.get(position).map(|(_, group)| group.clone())
    }

    fn server_count(&self) -> u32 {
        self.servers.0.iter().map(|(_, group)| group.count).sum()
    }

    /// Returns the name and the nodes of each group of servers, and then those of the clients.
    fn groups(&self) -> Vec<(String, Range<u32>)> {
        let mut groups = Vec::new();
        let mut start = 0;
        for (name, group) in &self.servers.0 {
            groups.push((name.as_str().to_owned(), start..start + group.count));
            start += group.count;
        }
        groups.push((CLIENT.to_owned(), start..self.nodes.min(NODES_MAX).max(start + 1)));
        groups
    }

    /// Returns the host name of each node.
    fn host_names(&self) -> Vec<String> {
        let members = |(name, nodes): (String, Range<u32>)| {
            (0..nodes.len()).map(move |index| format!("{name}-{index}"))
        };
        self.groups().into_iter().flat_map(members).collect()
    }
}

const fn address_of(node: NodeId) -> Ipv4Addr {
    Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + node.0)
}

const fn node_at(address: Ipv4Addr) -> NodeId {
    NodeId(address.to_bits() - FIRST_ADDRESS.to_bits())
}

impl ProtocolSpec for ServersSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        fault_model: FaultModel::CrashRecovery,
        unsupported_faults: &[
            ("LostWrites", "use `Crash`, which loses unsynced writes"),
            ("Leave", "use `Kill` or `Crash`"),
            ("Churn", "use `Kill` or `Crash` with `every`"),
            ("FullDisk", "use `SlowDisk` or `Crash`"),
            ("FailingDisk", "use `SlowDisk` or `Crash`"),
            ("BrownOut", "use `Slow` or `SlowDisk`"),
            ("Byzantine", "run a modified server in a separate group"),
        ],
        is_black_box: true,
        has_final_phase: true,
        implied_property: Some(assertions::NAME),
        has_own_transport: true,
        fault_free_only: &["total_availability"],
        fixed_settings: &["workload", "directory"],
        sync_mark: Some("sync"),
        template: Template {
            parameters: r#"workload: GSet, servers: {"db": (command: "/scenario/server")}, client: "/scenario/client""#,
            comment: &[
                "Node 0 runs your server, and all others run your client, which translates the operations.",
                "`/scenario` is the directory of this file. The guide's page `servers.md` has an example of both.",
            ],
            ..SET_TEMPLATE
        },
        ..ProtocolInfo::new(
            "Servers",
            "unmodified network servers on x86-64 Linux, with a client program",
        )
    };
    type Port = MaelstromPort;
    type Links = FairLoss;

    fn check(&self, reader: &dyn Reader, request: &Request) {
        match self.workload {
            Some(workload) => request.check(reader, workload),
            None => reader.error(
                ErrorKind::Conflict,
                "do",
                "this client drives itself, and accepts no operations",
                "give the protocol a `workload`, or remove this entry",
            ),
        }
    }

    fn declarations(&self) -> Option<Declarations> {
        let own = self.marks.0.iter().map(|(name, text)| MarkInfo {
            name: intern(name.as_str()).unwrap_or_default(),
            description: intern(&format!("a node logged \"{text}\"")).unwrap_or_default(),
        });
        (!self.marks.0.is_empty()).then(|| Declarations {
            has_own_outputs: false,
            has_disk: true,
            links: "FairLoss",
            message_kinds: None,
            marks: Vec::from_iter(Self::MARKS.iter().copied().chain(own)).leak(),
            metrics: &[],
            operations: None,
        })
    }

    fn properties(&self, properties: &mut Properties<MaelstromPort>) {
        let clients = if self.workload.is_some() { 0..0 } else { self.server_count()..self.nodes };
        properties.add(assertions::property(clients));
    }

    fn final_phase(
        &self,
        schedule: RecoverySchedule,
    ) -> Option<Box<dyn FinalPhase<MaelstromPort>>> {
        let clients = self.server_count()..self.nodes;
        Some(Box::new(FinalOperations::new(self.workload?, clients, schedule)))
    }

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        let reason = "the number of servers that may stay down is unknown (`--chaos crashes` stops \
            one anyway)";
        FaultAssumptions::default().exclude(FaultFamily::Crashes, reason)
    }

    fn roles(&self) -> Vec<Role> {
        let servers = self.servers.0.iter();
        let servers =
            servers.map(|(name, group)| Role::exactly(group.count, name.as_str().to_owned()));
        servers.chain([Role::at_least(1, CLIENT).takes_requests()]).collect()
    }

    fn hosting(&self) -> Hosting {
        let groups = self.servers.0.iter().map(|(_, group)| group);
        let commands = groups.flat_map(|group| group.setup.iter().chain([&group.command]));
        let words = commands.chain([&self.client]).flat_map(|command| command.split_whitespace());
        let hosting = Hosting::external(ExternalProgram {
            path: SHELL.to_owned(),
            arguments: words.map(|word| word.replace("/scenario/", "./")).collect(),
            directory: self.directory.clone(),
            is_reproducible: true,
            code_hash: None,
            interpreter: None,
            interpreter_limit: None,
        });
        Hosting { system_calls: Some(supervisor::system_calls), ..hosting }
    }

    fn grant(&mut self, permit: Permit) {
        self.permit = Some(permit);
    }

    fn link_versions(versions: &mut [Self], _: &dyn Reader) {
        let all: Arc<[ServersSettings]> = Arc::from(&*versions);
        for version in versions {
            version.versions = Arc::clone(&all);
        }
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        layer::Layer::new(self)
    }
}
