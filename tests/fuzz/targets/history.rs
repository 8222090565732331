//! Fuzzes the history formats (EDN, JSON, JSON Lines and Jepsen logs) and the linearizability check
//! behind them.

#![no_main]

use history_checker::{Model, Options, check};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|text: &str| {
    for model in [Model::Register, Model::Queue, Model::Mutex, Model::Set] {
        if let Err(error) = check(text, &Options::new(model)) {
            assert!((1..=text.lines().count() + 1).contains(&error.line), "{error}");
        }
    }
});
