//! The second release of the service.

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    service::server::serve(service::Release2 {}).await
}
