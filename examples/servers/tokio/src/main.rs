//! An ordinary tokio service: a durable set that writes to all replicas and reads from one. Usage:
//! replicated-set HOST...

use std::env;
use std::error::Error;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::fs::{self, File};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

const PORT: u16 = 7000;
const LOG: &str = "elements";

static IS_READ_ONLY: AtomicBool = AtomicBool::new(false);

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

#[tokio::main(worker_threads = 2)]
async fn main() -> Result<()> {
    File::options().append(true).create(true).open(LOG).await?;
    File::open(".").await?.sync_all().await?;
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    loop {
        let (stream, peer) = listener.accept().await?;
        tokio::spawn(async move {
            if let Err(error) = serve(stream).await {
                eprintln!("the request from {peer} failed: {error}");
                IS_READ_ONLY
                    .store(env::var_os("READ_ONLY_AFTER_ERROR").is_some(), Ordering::Relaxed);
            }
        });
    }
}

async fn serve(mut stream: TcpStream) -> Result<()> {
    let mut request = String::new();
    BufReader::new(&mut stream).read_line(&mut request).await?;
    let response = match request.strip_suffix('\n').ok_or("incomplete request")?.split_once(' ') {
        Some(("add", element)) => replicate(element.parse()?).await?,
        Some(("store", element)) => store(element.parse()?).await?,
        _ => read().await?,
    };
    Ok(stream.write_all(response.as_bytes()).await?)
}

async fn replicate(element: i64) -> Result<String> {
    if IS_READ_ONLY.load(Ordering::Relaxed) {
        return Err("the server is read-only".into());
    }
    for host in Vec::from_iter(env::args().skip(1)) {
        let mut replica = TcpStream::connect((host, PORT)).await?;
        replica.write_all(format!("store {element}\n").as_bytes()).await?;
        replica.read_exact(&mut [0; 2]).await?;
    }
    Ok("{}".into())
}

/// Appends a record. It never crosses a sector boundary, so it cannot be torn.
async fn store(element: i64) -> Result<String> {
    let mut log = File::options().append(true).open(LOG).await?;
    log.write_i64(element).await?;
    log.flush().await?;
    if env::var_os("NO_SYNC").is_none() {
        log.sync_data().await?;
    }
    Ok("{}".into())
}

async fn read() -> Result<String> {
    let bytes = fs::read(LOG).await?;
    let elements = bytes.as_chunks().0.iter().map(|it| i64::from_be_bytes(*it));
    Ok(format!("{:?}", Vec::from_iter(elements)))
}
