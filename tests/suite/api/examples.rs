//! The protocols of the README, the guide and the template `service`.

#[path = "../../tour/acked.rs"]
pub mod acked;
#[path = "../../../examples/dispatch/src/lib.rs"]
pub mod dispatch;
#[path = "../../tour/election.rs"]
pub mod election;
#[path = "../../tour/handwritten/mod.rs"]
pub mod handwritten;
#[path = "../../tour/layer.rs"]
pub mod layer;
#[path = "../../tour/relay.rs"]
pub mod relay;
// The template has the default style, like the crates that are generated from it.
#[rustfmt::skip]
#[path = "../../../cli/commands/template/ports/service/lib.rs"]
pub mod service;
