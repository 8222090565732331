use std::sync::Mutex;

use rand::SeedableRng;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;

use super::*;

const PEER: NodeId = NodeId(0);

fn ip(host: u8) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, host], 1))
}

fn name() -> Vec<Option<Address>> {
    vec![Some("peer:1".parse().unwrap())]
}

/// Starts the lookup that is due at `now`, if any, and waits for it.
fn look_up(book: &mut AddressBook, now: Instant) {
    book.refresh(now);
    book.entries[0].await_lookup(Duration::from_secs(100), book.uses_ipv4);
}

#[test]
fn a_name_is_retried_and_follows_a_silent_peer() {
    static ANSWER: Mutex<Option<SocketAddr>> = Mutex::new(None);
    let resolver: Resolver =
        |_, _| ANSWER.lock().unwrap().map(|it| vec![it]).ok_or(io::Error::other("unknown"));
    let mut book = AddressBook::with_resolver(name(), resolver);
    let at = |seconds| Instant::now() + Duration::from_secs(seconds);
    assert_eq!(book.status(PEER).to_string(), "n0 at peer:1 (the name does not resolve: unknown)");
    *ANSWER.lock().unwrap() = Some(ip(1));
    look_up(&mut book, at(2));
    assert_eq!(book.destinations(PEER), [ip(1)]);

    *ANSWER.lock().unwrap() = Some(ip(2));
    let now = at(4);
    book.on_datagram(PEER, ip(1), now);
    look_up(&mut book, now);
    assert_eq!(book.destinations(PEER), [ip(1)]);
    // A datagram from the new address neither redirects the traffic nor prevents the lookup.
    let now = at(6);
    book.on_datagram(PEER, ip(2), now);
    assert_eq!(book.destinations(PEER), [ip(1)]);
    look_up(&mut book, now);
    assert_eq!(book.destinations(PEER), [ip(2)]);

    *ANSWER.lock().unwrap() = None;
    look_up(&mut book, at(8));
    assert_eq!(book.destinations(PEER), [ip(2)]);
}

#[test]
fn the_order_of_the_answers_does_not_matter() {
    static ANSWERS: Mutex<Vec<SocketAddr>> = Mutex::new(Vec::new());
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    for _ in 0..20 {
        let mut answers = vec![ip(1), ip(2), ip(3), "[fd00::1]:1".parse().unwrap()];
        answers.shuffle(rng);
        *ANSWERS.lock().unwrap() = answers;
        let mut book =
            AddressBook::with_resolver(name(), |_, _| Ok(ANSWERS.lock().unwrap().clone()));
        assert_eq!(book.destinations(PEER), [ip(1), ip(2), ip(3)]);
        book.on_datagram(PEER, ip(2), Instant::now());
        assert_eq!(book.destinations(PEER), [ip(2)]);
    }
}

#[test]
fn an_ip_address_selects_the_family_of_the_names() {
    let addresses = [name(), vec![Some("[fd00::9]:1".parse().unwrap())]].concat();
    let resolver: Resolver = |_, _| Ok(vec![ip(1), "[fd00::1]:1".parse().unwrap()]);
    let book = AddressBook::with_resolver(addresses, resolver);
    assert_eq!(book.status(PEER).to_string(), "n0 at peer:1 ([fd00::1]:1)");
}

#[test]
fn a_lookup_that_hangs_does_not_block() {
    static GATE: Mutex<()> = Mutex::new(());
    let _closed = GATE.lock();
    let mut book =
        AddressBook::with_resolver(vec![None], |_, _| Ok(GATE.lock().map(|_| vec![]).unwrap()));
    book.set(PEER, "peer:1".parse().unwrap());
    book.refresh(Instant::now());
    book.refresh(Instant::now());
    assert_eq!(book.status(PEER).to_string(), "n0 at peer:1 (the name has not resolved yet)");
}
