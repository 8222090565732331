//! Exports traces in the formats of other tools. The same trace always produces the same bytes.

pub mod csv;
pub mod dot;
pub mod jsonl;
pub mod mermaid;
pub mod otlp;
pub mod pcapng;
pub mod perfetto;
pub mod shiviz;
