//! W6 on turmoil, over its UDP sockets.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tokio::time::timeout;
use turmoil::net::UdpSocket;

use crate::calls::{CLIENTS, LATENCY_MS, PARTITION_MS, TIMEOUT_MS};
use crate::measure::{RunStats, Sample, measure};
use crate::workload::Load;

static DELIVERIES: AtomicU64 = AtomicU64::new(0);

async fn server() -> io::Result<()> {
    let socket = UdpSocket::bind(("0.0.0.0", 1)).await?;
    let mut buffer = [0; 4];
    loop {
        let (_, from) = socket.recv_from(&mut buffer).await?;
        DELIVERIES.fetch_add(1, Relaxed);
        socket.send_to(&buffer, from).await?;
    }
}

async fn client(server: std::net::SocketAddr) -> io::Result<()> {
    let socket = UdpSocket::bind(("0.0.0.0", 1)).await?;
    let mut buffer = [0; 4];
    loop {
        socket.send_to(&buffer, server).await?;
        if let Ok(response) =
            timeout(Duration::from_millis(TIMEOUT_MS), socket.recv_from(&mut buffer)).await
        {
            response?;
            DELIVERIES.fetch_add(1, Relaxed);
            buffer = (u32::from_le_bytes(buffer) + 1).to_le_bytes();
        }
    }
}

pub fn run(load: Load) -> Sample {
    let Load::Calls { seconds } = load else { unreachable!("unsupported workload") };
    let latency = Duration::from_millis(LATENCY_MS);
    let names = Vec::from_iter((0..CLIENTS).map(|index| format!("client-{index}")));
    let build = || {
        let mut sim = turmoil::Builder::new()
            .rng_seed(1)
            .simulation_duration(Duration::from_secs(seconds + 1))
            .min_message_latency(latency)
            .max_message_latency(latency)
            .build();
        sim.host("server", || async { Ok(server().await?) });
        let address = (sim.lookup("server"), 1).into();
        for name in &names {
            sim.host(name.as_str(), move || async move { Ok(client(address).await?) });
        }
        sim
    };
    measure(build, |mut sim| {
        // A step is one millisecond.
        for now in 0..seconds * 1_000 {
            for name in &names {
                match now % 1_000 {
                    0 => sim.partition("server", name.as_str()),
                    PARTITION_MS => sim.repair("server", name.as_str()),
                    _ => (),
                }
            }
            sim.step().expect("no host should fail");
        }
        RunStats { deliveries: DELIVERIES.swap(0, Relaxed), ..RunStats::default() }
    })
}
