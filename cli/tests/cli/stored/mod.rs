//! Data that releases have stored keeps opening, and no command loses or mixes a user's data.

mod database;
#[cfg(unix)]
mod files;
mod programs;
mod releases;
mod round_trips;
#[cfg(unix)]
mod signals;
mod specimens;
mod versions;
