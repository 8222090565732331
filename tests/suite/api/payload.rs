//! The `#[payload]` attribute of the `stormglass` prelude.

use kernel::spelling::Spelling;
use stormglass::prelude::*;

fn text(payload: impl Payload) -> String {
    payload.to_string()
}

#[test]
fn generic_payloads_are_displayed_as_ron() {
    #[payload(Copy)]
    enum Message<V: Ord = u8, const N: usize = 1>
    where
        V: Clone,
    {
        Give(V),
        Ack { seq: u32 },
    }

    assert_eq!(text(Message::<u8>::Give(3)), "Give(3)");
    assert_eq!(text(Message::<u8>::Ack { seq: 7 }), "Ack(seq: 7)");
}

#[test]
fn display_attributes_replace_ron() {
    #[payload]
    enum Message<V> {
        #[display("Data{{#{seq} {value}}}")]
        Data {
            seq: u32,
            value: V,
        },
        Forward(V),
        Ping,
    }

    assert_eq!(text(Message::Data { seq: 1, value: 2 }), "Data{#1 2}");
    assert_eq!(text(Message::Forward(2)), "2");
    assert_eq!(text(Message::<u8>::Ping), "Ping");
}

/// Defines the same types with `#[payload]` and with the standard `Debug`.
macro_rules! shapes {
    ($(#[$lint:meta])? $module:ident, #[$attribute:meta]) => {
        $(#[$lint])?
        mod $module {
            use super::*;

            #[$attribute]
            pub struct Unit;
            #[$attribute]
            pub struct Newtype(pub MsgId);
            #[$attribute]
            pub enum Shape<T> {
                Empty {},
                Tuple(T, Option<Unit>),
                Record {
                    r#type: Newtype,
                    #[cfg(false)]
                    absent: u8,
                },
            }

            pub fn all() -> Vec<Shape<Text>> {
                let record = Shape::Record { r#type: Newtype(MsgId::new(NodeId(4), 1)) };
                vec![Shape::Empty {}, Shape::Tuple("a".into(), Some(Unit)), record]
            }
        }
    };
}

shapes!(payloads, #[payload]);
shapes!(#[expect(dead_code, reason = "only `Debug` reads the fields")] derived, #[derive(Debug)]);

#[test]
fn a_protocol_sees_the_derived_debug() {
    assert_eq!(format!("{:?}", payloads::all()), format!("{:?}", derived::all()));
    assert_eq!(format!("{:#?}", payloads::all()), format!("{:#?}", derived::all()));
    assert_eq!(
        Spelling::Numbered.apply(|| format!("{:?}", payloads::all())),
        r#"[Empty, Tuple("a", Some(Unit)), Record(type: 4.1)]"#
    );
}

#[test]
fn a_display_can_be_built_on_debug() {
    #[payload(Display)]
    struct Inner(u8, u8);

    impl std::fmt::Display for Inner {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            write!(f, "<{self:?}>")
        }
    }

    assert_eq!(Spelling::Numbered.apply(|| text(Inner(1, 2))), "<Inner(1, 2)>");

    #[payload]
    struct Outer(Inner, u8);

    assert_eq!(Spelling::Numbered.apply(|| text(Outer(Inner(1, 2), 3))), "Outer(<Inner(1, 2)>, 3)");
}

/// A step could otherwise select the message with the next slot.
#[test]
fn the_text_of_a_step_is_never_the_ron_of_another_value() {
    #[payload]
    #[display("{}", _0 + 1)]
    struct Slot(u32);

    #[payload]
    struct Put(Slot, bool);

    assert_eq!(Spelling::Numbered.apply(|| text(Put(Slot(0), true))), "Put(0, true)");
    assert_eq!(Spelling::Named.apply(|| text(Put(Slot(0), true))), "Put(1, true)");
}

#[test]
fn associated_types_and_packed_fields_are_accepted() {
    trait Application {
        type Command: Clone + Ord + std::hash::Hash + Serialize + for<'a> Deserialize<'a>;
    }

    impl Application for () {
        type Command = u8;
    }

    #[payload]
    struct Batch<A: Application>(Vec<A::Command>, u8);

    #[payload(Copy)]
    #[repr(C, packed)]
    struct Packed(u8, u32);

    assert_eq!(text(Batch::<()>(vec![1], 2)), "Batch([1], 2)");
    assert_eq!(text(Packed(1, 2)), "Packed(1, 2)");
}
