//! The subcommands. Each module declares its arguments and runs one command. Code that several
//! commands need lives outside this module.

pub(crate) mod check;
pub(crate) mod check_history;
pub(crate) mod diff;
pub(crate) mod explain;
pub(crate) mod explore;
pub(crate) mod export;
pub(crate) mod list;
pub(crate) mod lsp;
#[cfg(feature = "programs")]
pub(crate) mod maelstrom;
pub(crate) mod merge;
pub(crate) mod new;
pub(crate) mod plot;
pub(crate) mod run;
pub(crate) mod script;
pub(crate) mod sweep;
pub(crate) mod trace;
pub(crate) mod udp;
pub(crate) mod validate;
pub(crate) mod view;
