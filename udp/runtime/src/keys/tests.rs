#![expect(clippy::disallowed_methods, reason = "the tests prepare files in temporary directories")]

use std::fs;
#[cfg(unix)]
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};

use super::*;

const N0: NodeId = NodeId(0);
const N1: NodeId = NodeId(1);

/// The secret and public keys of Alice and Bob from RFC 7748, §6.1.
const ALICE: [&str; 2] = [
    "77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a",
    "8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a",
];
const BOB: [&str; 2] = [
    "5dab087e624a8a4b79e17f8b83800ee66f3bb1292618b6fd1c2f8b27ff88e0eb",
    "de9edb7d7b7dc1b4d35b61c2ece435373f8343c85b78674dadfc7e146f882b4f",
];

fn write_key_file(directory: &Path, name: &str, text: &[u8]) -> PathBuf {
    let path = directory.join(name);
    fs::write(&path, text).unwrap();
    #[cfg(unix)]
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
    path
}

fn secret(digits: &str) -> SecretKey {
    let directory = tempfile::tempdir().unwrap();
    let text = [file::HEADER, digits.as_bytes(), b"\n"].concat();
    SecretKey::read(&write_key_file(directory.path(), "key", &text)).unwrap()
}

fn alice_and_bob() -> [(NodeId, PublicKey); 2] {
    [(N0, ALICE[1].parse().unwrap()), (N1, BOB[1].parse().unwrap())]
}

#[test]
fn public_keys_match_rfc_7748_vectors() {
    assert_eq!(secret(ALICE[0]).public_key().to_string(), ALICE[1]);
    assert_eq!(secret(BOB[0]).public_key().to_string(), BOB[1]);
}

/// The expected keys were computed from the shared secret in RFC 7748 with another HMAC
/// implementation.
#[test]
fn derived_keys_match_reference_hkdf() {
    let hex = |text: &str| <[u8; 32]>::try_from(lower::decode_vec(text).unwrap()).unwrap();
    let sending = hex("eb86ea8e680d3f23cf5982a2c8d36cf0c49110801ad0c6f4b3236ff990f5a157");
    let receiving = hex("3ed8026f08d4e4613a9fbb9298637ce2cfd9b4e8583e760f33cb775599cb36f7");
    let loopback_keys = |secret_key: &SecretKey, node: NodeId| {
        let shared = secret_key.0.diffie_hellman(&(&secret_key.0).into());
        let key = derive_key(&Hkdf::new(Some(b"demo"), shared.as_bytes()), node, node);
        let sending = key;
        let receiving = key;
        (node, PairKeys { sending, receiving })
    };
    let secret_key = secret(ALICE[0]);
    let to_bob = PairKeys { sending, receiving };
    assert_eq!(
        secret_key.derive_keyring("demo", N0, &alice_and_bob()).unwrap(),
        Keyring::from_keys(N0, [loopback_keys(&secret_key, N0), (N1, to_bob.clone())])
    );
    let secret_key = secret(BOB[0]);
    let (sending, receiving) = (receiving, sending);
    let to_alice = PairKeys { sending, receiving };
    assert_eq!(
        secret_key.derive_keyring("demo", N1, &alice_and_bob()).unwrap(),
        Keyring::from_keys(N1, [loopback_keys(&secret_key, N1), (N0, to_alice)])
    );
    assert!(
        secret_key.derive_keyring("demo", N1, &alice_and_bob()).unwrap()
            != secret_key.derive_keyring("other", N1, &alice_and_bob()).unwrap(),
        "different clusters should derive different keys"
    );
}

#[test]
fn key_agreement_rejects_mismatched_and_weak_keys() {
    let secret_key = secret(ALICE[0]);
    let fingerprint = "300c9c9603b92a4b".to_owned();
    assert_eq!(secret_key.fingerprint(), fingerprint);
    let node = N1;
    let mismatch = KeyError::Mismatch { node, fingerprint };
    assert_eq!(secret_key.derive_keyring("demo", N1, &alice_and_bob()), Err(mismatch.clone()));
    assert_eq!(secret_key.derive_keyring("demo", N1, &[]), Err(mismatch));
    // These low-order points yield an all-zero shared secret with every secret key (RFC 7748,
    // §6.1).
    let low_order_points = ["00", "01"].map(|first| format!("{first}{}", "00".repeat(31)));
    for weak in low_order_points {
        let [alice, _] = alice_and_bob();
        let public_keys = [alice, (N1, weak.parse().unwrap())];
        assert_eq!(
            secret_key.derive_keyring("demo", N0, &public_keys),
            Err(KeyError::Weak { node })
        );
    }
}

#[test]
fn keygen_creates_owner_only_files() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path().join("new/keys");
    let generated = generate(&directory, &[N0, N1]).unwrap();
    assert_ne!(generated[0].1, generated[1].1);
    for (node, public) in generated {
        let path = path(&directory, node);
        #[cfg(unix)]
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o7777, 0o600);
        let secret = SecretKey::read(&path).unwrap();
        assert_eq!(secret.public_key(), public);
        let digits = lower::encode_string(&secret.0.to_bytes());
        assert!(fs::read_to_string(&path).unwrap().contains(&digits));
        let debug_output = format!("{secret:?}");
        assert_eq!(debug_output, format!("SecretKey({}, ..)", public.fingerprint()));
    }
}

/// Key generation is all or nothing, because nodes whose keys come from different runs of
/// `udp keygen` cannot communicate.
#[test]
fn failed_keygen_leaves_directory_unchanged() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let existing = write_key_file(directory, "node-1.key", b"precious");
    let exists = KeyError::Exists { path: existing.clone() };
    assert_eq!(generate(directory, &[N0, N1]), Err(exists));
    assert_eq!(fs::read(&existing).unwrap(), b"precious");
    assert!(!path(directory, N0).exists());
}

#[test]
#[cfg(unix)]
fn keygen_does_not_follow_a_symbolic_link() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let existing = path(directory, N1);
    let link_target = directory.join("elsewhere");
    symlink(&link_target, &existing).unwrap();
    assert!(matches!(generate(directory, &[N1]), Err(KeyError::Exists { .. })));
    assert!(!link_target.exists());
}

#[test]
#[cfg(unix)]
fn key_with_insecure_permissions_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    generate(directory.path(), &[N0]).unwrap();
    let path = path(directory.path(), N0);
    for mode in [0o640, 0o604, 0o620, 0o601, 0o666] {
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        let error = SecretKey::read(&path).unwrap_err();
        let expected = KeyError::InsecurePermissions { path: path.clone(), mode };
        assert_eq!(error, expected);
        let advice = format!("chmod 600 '{}'", path.display());
        assert!(error.to_string().contains(&advice), "{error}");
    }
    fs::set_permissions(&path, fs::Permissions::from_mode(0o400)).unwrap();
    assert!(SecretKey::read(&path).is_ok());
    let link = directory.path().join("link");
    symlink(&path, &link).unwrap();
    assert_eq!(SecretKey::read(&link).unwrap_err(), KeyError::Symlink { path: link });
}

#[test]
fn malformed_key_file_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let with_header = |rest: &str| [file::HEADER, rest.as_bytes()].concat();
    let texts = [
        Vec::new(),
        file::HEADER.to_vec(),
        ALICE[0].into(),
        with_header(&ALICE[0][1..]),
        with_header(&ALICE[0][2..]),
        with_header(&format!("{}00", ALICE[0])),
        with_header(&format!("{}\n\n", ALICE[0])),
        with_header(&ALICE[0].replace('f', "g")),
        vec![0; 10_000],
    ];
    for text in texts {
        let path = write_key_file(directory.path(), "key", &text);
        let malformed = KeyError::Malformed { path: path.clone() };
        assert_eq!(SecretKey::read(&path).unwrap_err(), malformed);
    }
    let missing = directory.path().join("missing");
    let error = SecretKey::read(&missing).unwrap_err();
    assert!(error.to_string().contains("(os error 2)"), "{error}");
    assert!(matches!(SecretKey::read(directory.path()), Err(KeyError::Malformed { .. })));
}

#[test]
fn public_key_encoding_is_canonical() {
    let key: PublicKey = ALICE[1].parse().unwrap();
    assert_eq!(key.to_string().parse(), Ok(key));
    assert_eq!(ALICE[1].to_uppercase().parse(), Ok(key));
    let top_bit_set = format!("{}ea", &ALICE[1][..62]); // 0x6a with the top bit set
    for text in ["", "00", &ALICE[1][1..], &top_bit_set] {
        assert_eq!(text.parse::<PublicKey>(), Err(ParsePublicKeyError));
    }
}
