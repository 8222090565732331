//! The port on which replicas agree on the dependencies of the command in each numbered slot.

use std::collections::BTreeMap;

use stormglass::prelude::*;
use stormglass::property::*;

/// The number of an instance of consensus.
pub type Slot = u32;

/// The dependencies of a command: for each of three replicas, its last slot that precedes the
/// command, or 0.
pub type Deps = [Slot; 3];

/// The port of a protocol that runs one instance of consensus for each command.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Slots;

impl Port for Slots {
    type Request = Submit;
    type Indication = Chosen;
}

/// A request to submit a new command.
#[payload]
pub struct Submit;

/// A replica committed `value` in `slot`.
#[payload]
#[display("slot {slot} = {value:?}")]
pub struct Chosen {
    pub slot: Slot,
    pub value: Deps,
}

/// An operation of a workload.
#[derive(Settings)]
pub enum Operation {
    /// Submit a new command.
    Submit,
}

impl PortSpec for Slots {
    type Operation = Operation;

    fn request(Operation::Submit: Operation) -> Submit {
        Submit
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        let info = PropertyInfo::new("one_value", PropertyKind::Safety, "A slot has one value.");
        vec![PropertySpec::new(info, |_| OneValue::default())]
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        Vec::new()
    }
}

/// The first value that was chosen in each slot.
#[derive(Clone, Default, Hash)]
struct OneValue(BTreeMap<Slot, (Deps, Ignored<Moment>)>);

impl Property<Slots> for OneValue {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Slots>,
    ) -> Result<(), Violation> {
        let Observation::Indicated(node, &Chosen { slot, value }) = *observation else {
            return Ok(());
        };
        let (first, chosen_at) = self.0.entry(slot).or_insert((value, Ignored(moment)));
        if *first == value {
            return Ok(());
        }
        let message = format!("slot {slot} holds both {first:?} and {value:?}");
        let mut violation = Violation::new(moment, &[node], message);
        violation.conflicts_with = Some(chosen_at.0);
        Err(violation)
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.0.len() as u64, "slot")
    }
}
