//! Tests that run the whole engine. As unit tests, they would make the compiler optimize it a
//! second time.

mod memory;
mod pauses;
mod real_time;
mod reset;
