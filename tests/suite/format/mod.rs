//! The scenario language and its editor support.

mod editor;
mod environments;
mod fragments;
mod language;
mod malformed;
mod named_nodes;
mod standard_ron;
