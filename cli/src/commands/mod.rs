//! The subcommands. Each module declares its arguments and runs one command. Code that several commands need
//! lives outside this module, except that `compare` is built on `sweep`.

pub(crate) mod bundle;
pub(crate) mod check;
pub(crate) mod check_history;
pub(crate) mod compare;
pub(crate) mod diff;
pub(crate) mod explain;
pub(crate) mod explore;
pub(crate) mod export;
pub(crate) mod list;
pub(crate) mod maelstrom;
pub(crate) mod merge;
pub(crate) mod new;
pub(crate) mod plot;
pub(crate) mod report;
pub(crate) mod run;
pub(crate) mod show;
pub(crate) mod shrink;
pub(crate) mod sweep;
pub(crate) mod trace;
pub(crate) mod udp;
pub(crate) mod validate;
pub(crate) mod view;
