//! W6 on madsim, over its UDP sockets.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use madsim::net::{NetSim, UdpSocket};
use madsim::time::{sleep, timeout};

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
        socket.send_to(from, &buffer).await?;
    }
}

async fn client(server: std::net::SocketAddr) -> io::Result<()> {
    let socket = UdpSocket::bind(("0.0.0.0", 1)).await?;
    let mut buffer = [0; 4];
    loop {
        socket.send_to(server, &buffer).await?;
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
    let build = || {
        let mut config = madsim::Config::default();
        config.net.send_latency = latency..latency + Duration::from_nanos(1);
        let runtime = madsim::runtime::Runtime::with_seed_and_config(1, config);
        let node =
            |index: u32| runtime.create_node().ip([10, 0, 0, 1 + index as u8].into()).build();
        let first = node(0);
        first.spawn(server());
        for index in 1..=CLIENTS {
            node(index).spawn(client(([10, 0, 0, 1], 1).into()));
        }
        (runtime, first.id())
    };
    measure(build, |(runtime, server)| {
        runtime.block_on(async move {
            for _ in 0..seconds {
                NetSim::current().clog_node(server);
                sleep(Duration::from_millis(PARTITION_MS)).await;
                NetSim::current().unclog_node(server);
                sleep(Duration::from_millis(1_000 - PARTITION_MS)).await;
            }
        });
        RunStats { deliveries: DELIVERIES.swap(0, Relaxed), ..RunStats::default() }
    })
}
