//! The `#[payload]` attribute of the `stormglass` prelude.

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
