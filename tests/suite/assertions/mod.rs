//! The results of assertions on properties and outputs.

mod cases;
mod confidentiality;
mod late_failures;
mod membership;
mod metamorphic;
mod obligations;
mod outputs;
