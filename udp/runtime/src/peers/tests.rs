#![expect(clippy::disallowed_methods, reason = "the tests prepare files in temporary directories")]

use proptest::prelude::*;

use super::*;

const KEYS: [&str; 2] = [
    "8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a",
    "de9edb7d7b7dc1b4d35b61c2ece435373f8343c85b78674dadfc7e146f882b4f",
];

fn parse(text: &str) -> Result<Peers, PeersError> {
    Peers::parse(text, Path::new("peers.ron"))
}

fn error_message(text: &str) -> String {
    let message = parse(text).unwrap_err().to_string();
    assert!(message.len() < 600 && !message.contains(char::is_control), "{message}");
    message
}

#[test]
fn display_and_parse_round_trip() {
    let text = format!(
        "(
    cluster: \"demo\",
    multicast: \"239.77.1.1:4100\",
    peers: [
        (id: 0, address: \"10.0.0.1:4000\", key: \"{}\"),
        (id: 1, address: \"10.0.0.2:4000\", key: \"{}\"),
    ],
)
",
        KEYS[0], KEYS[1]
    );
    let peers = parse(&text).unwrap();
    assert_eq!(peers.to_string(), text);
    assert_eq!(peers.cluster(), "demo");
    assert_eq!(peers.multicast(), Some("239.77.1.1:4100".parse().unwrap()));
    let key = |at: u32| (NodeId(at), KEYS[at as usize].parse().unwrap());
    assert_eq!(peers.keys(), Some(vec![key(0), key(1)]));

    let ipv6 = "(cluster: \"a/b-c_d.e f\", multicast: Some(\"[ff15::1]:1\"), peers: [
        (id: 1, address: \"[fd00::2]:4000\"), (id: 0, address: \"[fd00::1]:4000\"), // in any order
    ])";
    let ipv6 = parse(ipv6).unwrap();
    assert_eq!(ipv6.peers()[1].address.to_string(), "[fd00::2]:4000");
    assert_eq!(ipv6.keys(), None);
    assert_eq!(parse(&ipv6.to_string()), Ok(ipv6));
}

#[test]
fn local_cluster_uses_consecutive_ports() {
    let keys = [0, 1].map(|at| (NodeId(at), KEYS[at as usize].parse().ok()));
    let peers = Peers::local("demo", 41000, &keys).unwrap();
    assert_eq!(peers.peers()[1].address.to_string(), "127.0.0.1:41001");
    assert_eq!(parse(&peers.to_string()), Ok(peers));
    let overflow = Peers::local("demo", 65535, &keys).unwrap_err();
    assert_eq!(overflow.to_string(), "peers[1].address: the port number exceeds 65535");
}

/// Checks only that syntax errors have a location. Their wording comes from the parser.
#[test]
fn syntax_errors_have_a_location() {
    for (text, location) in [
        ("", "peers.ron:1:1: "),
        ("(\n    cluster: \"demo\",\n    peers: [\n", "peers.ron:3:13: "),
        ("(\n    cluster: \"demo\n)\n", "peers.ron:"),
        ("(cluster: 7, peers: [])", "peers.ron:1:"),
        ("(cluster: \"demo\", peers: [], color: 7)", "peers.ron:1:"),
        ("(cluster: \"demo\")", "peers.ron:1:"),
        ("(cluster: \"a\", cluster: \"b\", peers: [])", "peers.ron:1:"),
        ("(cluster: \"d\", peers: [(id: -1, address: \"\")])", "peers.ron:1:"),
        ("(cluster: \"d\", peers: [(id: 4294967296, address: \"\")])", "peers.ron:1:"),
        ("(cluster: \"d\", peers: [(address: \"\")])", "peers.ron:1:"),
        ("(cluster: \"d\", peers: []) 8", "peers.ron:1:"),
    ] {
        let message = error_message(text);
        assert!(message.starts_with(location), "{text}: {message}");
    }
    let long_input = format!("(cluster: \"demo\", {}\u{1b}: 8)", "x".repeat(5000));
    error_message(&long_input);
    error_message(&"[".repeat(200_000));
}

#[test]
fn validation_errors_name_the_field() {
    let peers_error =
        |peers: &str| error_message(&format!("(cluster: \"demo\", peers: [{peers}])"));
    let address_error = |first: &str, second: &str| {
        peers_error(&format!("(id: 0, address: \"{first}\"), (id: 1, address: \"{second}\")"))
    };
    let keys = |first: &str, second: &str| {
        peers_error(&format!(
            "(id: 0, address: \"1.1.1.1:1\" {first}), (id: 1, address: \"1.1.1.2:1\" {second})"
        ))
    };
    let key = |key: &str| format!(", key: \"{key}\"");
    let group = |group: &str| {
        error_message(&format!(
            "(cluster: \"demo\", multicast: \"{group}\", peers: [(id: 0, address: \"1.1.1.1:1\")])"
        ))
    };
    let name = |name: &str| {
        error_message(&format!("(cluster: \"{name}\", peers: [(id: 0, address: \"1.1.1.1:1\")])"))
    };
    let valid_address = "1.1.1.1:1";
    for (message, expected) in [
        (peers_error(""), "peers: the cluster must have at least one peer"),
        (
            peers_error("(id: 1, address: \"1.1.1.1:1\")"),
            "peers[0].id: 1 is out of range: with a peer count of 1, IDs must be 0 to 0",
        ),
        (
            peers_error("(id: 0, address: \"1.1.1.1:1\"), (id: 0, address: \"1.1.1.2:1\")"),
            "peers[1].id: ID 0 is already used by peers[0]",
        ),
        (
            address_error(valid_address, valid_address),
            "peers[1].address: 1.1.1.1:1 is already used by peers[0]",
        ),
        (
            address_error(valid_address, "[fd00::1]:1"),
            "peers[1].address: `[fd00::1]:1`: cannot mix IPv4 and IPv6",
        ),
        (
            address_error("localhost:0", valid_address),
            "peers[0].address: `localhost:0`: port 0 is not allowed",
        ),
        (
            address_error("1.1.1.1", valid_address),
            "peers[0].address: `1.1.1.1`: expected an IP address",
        ),
        (address_error("\\u{1b}[2J", valid_address), "peers[0].address: `\\u{1b}[2J`: expected"),
        (address_error("1.1.1.1:0", valid_address), "peers[0].address: `1.1.1.1:0`: port 0"),
        (
            address_error(valid_address, "0.0.0.0:1"),
            "peers[1].address: `0.0.0.0:1`: peers cannot send to the unspecified address",
        ),
        (
            address_error(valid_address, "[::]:1"),
            "peers[1].address: `[::]:1`: peers cannot send to the unspecified address",
        ),
        (
            address_error(valid_address, "224.0.0.1:1"),
            "peers[1].address: `224.0.0.1:1`: expected a unicast address",
        ),
        (address_error(valid_address, "255.255.255.255:1"), "expected a unicast address"),
        (
            address_error("[::ffff:1.1.1.1]:1", valid_address),
            "IPv4-mapped IPv6 addresses are not supported",
        ),
        (keys(&key(KEYS[0]), ""), "peers[1].key: missing key: peers[0] has"),
        (keys("", &key(KEYS[0])), "peers[0].key: missing key: peers[1] has"),
        (keys(&key(KEYS[0]), &key(KEYS[0])), "peers[1].key: this key is already used by peers[0]"),
        (keys(&key("abc"), &key(KEYS[0])), "peers[0].key: `abc`: a public key must be 64"),
        (keys(&key(&"g".repeat(64)), ""), "peers[0].key: `ggg"),
        (group("1.1.1.2:1"), "multicast: `1.1.1.2:1`: expected a multicast address"),
        (group("239.1.1.1:0"), "multicast: `239.1.1.1:0`: port 0"),
        (group("[ff15::1]:1"), "multicast: `[ff15::1]:1`: cannot mix IPv4 and IPv6"),
        (group("x"), "multicast: `x`: expected an IP address"),
        (name(""), "cluster: ``: a name must have 1 to 64"),
        (name(&"x".repeat(65)), "cluster: `xxx"),
        (name("a\\nb"), "cluster: `a\\u{a}b`"),
        (name("\\u{202e}"), "cluster: `\\u{202e}`"),
    ] {
        assert!(message.starts_with("peers.ron: "), "{message}");
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn unreadable_files_are_errors() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("peers.ron");
    let error_message = |path: &Path| Peers::read(path).unwrap_err().to_string();
    assert!(error_message(&path).contains("(os error 2)"));
    assert!(error_message(directory.path()).contains("directory"));
    std::fs::write(&path, b"(\n  cluster: \"\xff").unwrap();
    assert!(error_message(&path).contains("line 2 is not valid UTF-8"), "{}", error_message(&path));
    std::fs::write(&path, vec![b' '; 2 << 20]).unwrap();
    assert!(error_message(&path).ends_with("larger than the limit of 1 MiB"));
    let peers = Peers::local("demo", 41000, &[(NodeId(0), None)]).unwrap();
    std::fs::write(&path, peers.to_string()).unwrap();
    assert_eq!(Peers::read(&path), Ok(peers));
}

proptest! {
    /// Any input either parses or produces a short, printable, single-line error.
    #[test]
    fn parsing_never_panics(at in 0..200_usize, with in any::<char>()) {
        let mut text: Vec<char> = Peers::local("demo", 41000, &[(NodeId(0), None), (NodeId(1), None)])
            .unwrap()
            .to_string()
            .chars()
            .collect();
        let at = at % text.len();
        text[at] = with;
        let text: String = text.into_iter().collect();
        if let Err(error) = parse(&text) {
            let error_message = error.to_string();
            prop_assert!(error_message.len() < 1000 && !error_message.contains(char::is_control), "{error_message}");
        }
    }
}

#[test]
fn names_and_empty_slots_need_no_lookup() {
    let text = r#"(cluster: "c", peers: [(id: 0, address: "a.invalid:1"), (id: 1)])"#;
    let peers = parse(text).unwrap();
    assert_eq!((peers.nodes(), peers.peers()), (2, &[][..]));
    assert_eq!(parse(&peers.to_string()), Ok(peers));
    for address in ["10.1:1", "four"] {
        let error = parse(&text.replace("a.invalid:1", address)).unwrap_err().to_string();
        assert!(error.contains("expected an IP address or a host name"), "{error}");
    }
}
