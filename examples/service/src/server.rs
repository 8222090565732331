//! The service: a hosted node behind a TCP port. A client sends one command per line.
//!
//! | Command            | Reply                                               |
//! | ------------------ | --------------------------------------------------- |
//! | `add TEXT`         | `ok`, once the text is durable at this node         |
//! | `list`             | All texts that this node has, separated by spaces   |
//! | `peer ID ADDRESS`  | `ok`, after this node has taken the peer's address  |

use std::collections::BTreeSet;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use stormglass::multicast::{Deliver, Multicast};
use stormglass::prelude::*;
use stormglass::udp::{Host, NodeHandle, OpenMode, Peers};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::StorePort;

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

const USAGE: &str = "usage: service ID PEERS DIRECTORY [--fresh]";

struct Service {
    node: NodeHandle<StorePort>,
    /// The texts that the node has delivered. The channel closes if the node stops.
    texts: watch::Receiver<BTreeSet<String>>,
}

/// Runs a node with the command line's arguments, and prints the address for its clients.
pub async fn serve<S: ProtocolSpec<Port = StorePort, Links = FairLoss>>(release: S) -> Result<()> {
    // The host logs a peer whose name does not resolve, or whose messages do not decode.
    env_logger::init_from_env(env_logger::Env::new().default_filter_or("warn"));
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let (id, peers, directory, mode) = match &arguments[..] {
        [id, peers, directory] => (id, peers, directory, OpenMode::Existing),
        [id, peers, directory, flag] if flag == "--fresh" => {
            (id, peers, directory, OpenMode::Fresh)
        }
        _ => return Err(USAGE.into()),
    };
    let me = NodeId(id.parse()?);
    let directory = Path::new(directory);
    let started_at = UNIX_EPOCH.elapsed()?.as_millis();

    let (delivered, texts) = watch::channel(BTreeSet::new());
    let node = Host::new(me, &Peers::read(Path::new(peers))?)
        .state(directory.join(format!("{me}.redb")), mode)
        // The default is the name of the protocol's type, which a release may change.
        .protocol_name("store")
        .recording(directory.join(format!("{me}-{started_at}.recording")))
        .on_indication(move |delivery: Deliver<Text>| {
            delivered.send_modify(|texts| _ = texts.insert(delivery.payload.as_str().to_owned()));
        })
        .start(move |context| release.clone().layers(context.me))?;

    let service = Arc::new(Service { node, texts });
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("{}", listener.local_addr()?);
    loop {
        let (client, _) = listener.accept().await?;
        tokio::spawn(Arc::clone(&service).serve_client(client));
    }
}

impl Service {
    async fn serve_client(self: Arc<Self>, mut client: TcpStream) -> Result<()> {
        let (reader, mut writer) = client.split();
        let mut lines = BufReader::new(reader).lines();
        while let Some(line) = lines.next_line().await? {
            let reply = self.execute(&line).await.unwrap_or_else(|error| format!("error: {error}"));
            writer.write_all(format!("{reply}\n").as_bytes()).await?;
        }
        Ok(())
    }

    async fn execute(&self, command: &str) -> Result<String> {
        match Vec::from_iter(command.split_whitespace())[..] {
            ["add", text] => {
                self.node.try_request(&Multicast(Text::from(text)))?;
                self.texts.clone().wait_for(|texts| texts.contains(text)).await?;
            }
            ["list"] => return Ok(Vec::from_iter(self.texts.borrow().iter().cloned()).join(" ")),
            ["peer", id, address] => self.node.set_peer(NodeId(id.parse()?), address)?,
            _ => return Err("expected `add TEXT`, `list` or `peer ID ADDRESS`".into()),
        }
        Ok("ok".to_owned())
    }
}
