//! Converts each indication to a value tree once, for all `outputs` assertions of a run.

use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;

use kernel::canonical::digest;
use kernel::port_spec::PortSpec;

use crate::value::{Record, Value};

/// An indication in the forms that patterns need.
pub(super) struct Converted {
    indication: Box<dyn Any>,
    /// The indication as it is serialized.
    pub(super) whole: Value,
    pub(super) kind: &'static str,
    /// The fields that patterns match, as a variant of that kind.
    pub(super) value: Value,
    /// That value, printed as a pattern.
    pub(super) text: Rc<str>,
}

/// The latest conversion. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Converter(Rc<RefCell<Option<Rc<Converted>>>>);

impl Converter {
    pub(super) fn convert<P: PortSpec>(&self, indication: &P::Indication) -> Rc<Converted> {
        let mut latest = self.0.borrow_mut();
        latest.take_if(|converted| converted.indication.downcast_ref() != Some(indication));
        Rc::clone(latest.get_or_insert_with(|| {
            let kind = digest(indication).kind;
            let value = with_kind(kind, Value::new(&P::output_fields(indication)));
            Rc::new(Converted {
                indication: Box::new(indication.clone()),
                whole: Value::new(indication),
                kind,
                text: value.to_string().into(),
                value,
            })
        }))
    }
}

/// Returns the fields of an indication as a variant, so that a pattern can name its kind.
fn with_kind(kind: &'static str, fields: Value) -> Value {
    match fields.without_routing() {
        value if kind.is_empty() => value,
        Value::Record(record) => {
            Value::Record(Record { variant: record.variant.or(Some(kind)), ..record })
        }
        value => Value::Record(Record {
            type_name: kind,
            variant: Some(kind),
            contents: Some(Box::new(value)),
        }),
    }
}
