//! The files that a run leaves behind: run directories, traces, JSON results and bundles.

pub mod bundle;
mod files;
mod output;
mod result_file;
pub mod run_directory;
pub mod trace;
mod unfinished;

pub use files::relocate;
pub use output::{OutputFile, OutputPath};
pub use result_file::{StoredReport, check_schema, is_unreadable_format};
pub use unfinished::{Unfinished, remove_unfinished};
