//! Digital signatures (Cachin, Guerraoui and Rodrigues, §2.3.4).
//!
//! Two schemes share one interface:
//!
//! * `Ed25519` (RFC 8032) is a real signature scheme. It is deterministic, so runs are
//!   reproducible.
//! * `Symbolic` is a much faster substitute for simulations: an HMAC under the signer's key.
//!   Verifiers hold that key too, so the scheme is not secure against a real attacker. It is
//!   sufficient for the Byzantine behaviors, which have no keys and can only equivocate or alter,
//!   replay and withhold messages. An altered message has a valid tag with probability 2⁻¹²⁸.
//!
//! With both schemes, a Byzantine node signs only the statements that the correct algorithm would
//! sign. The built-in behaviors never sign two conflicting statements.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use ed25519_dalek::{Signer as _, SigningKey, VerifyingKey};
use hmac::{Hmac, KeyInit, Mac};
use kernel::id::NodeId;
use kernel::wire::encode;
use serde::{Deserialize, Serialize};
use sha2::Sha256;

/// A signature scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum SignatureScheme {
    /// An HMAC that substitutes for a signature in simulations.
    Symbolic,
    /// Ed25519 (RFC 8032).
    Ed25519,
}

/// A signature in its wire format.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Signature {
    /// An HMAC under the signer's key, truncated to 128 bits.
    Symbolic([u8; 16]),
    /// The `R` and `S` components of an Ed25519 signature (RFC 8032).
    Ed25519([u8; 32], [u8; 32]),
}

/// Prints only the first bytes, because a state can hold hundreds of signatures.
impl fmt::Debug for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Signature::Symbolic([a, b, c, d, ..]) | Signature::Ed25519([a, b, c, d, ..], _)) =
            *self;
        write!(f, "{:08x}…", u32::from_be_bytes([a, b, c, d]))
    }
}

/// The keys that the processes of a cluster use to sign and verify statements.
#[derive(Clone, PartialEq, Eq)]
pub struct SignatureKeys {
    keys: KeySource,
}

#[derive(Clone, PartialEq, Eq)]
enum KeySource {
    /// All keys are derived from the secret of a trusted dealer.
    Derived { scheme: SignatureScheme, secret: [u8; 32] },
    /// This process's secret key, and the public keys of all processes, sorted by node ID.
    Explicit { secret_key: [u8; 32], public_keys: Arc<[(NodeId, [u8; 32])]> },
}

/// Omits the secret keys.
impl fmt::Debug for SignatureKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.keys {
            KeySource::Derived { scheme, .. } => write!(f, "SignatureKeys({scheme:?}, ..)"),
            KeySource::Explicit { .. } => f.write_str("SignatureKeys(Explicit, ..)"),
        }
    }
}

/// Hashes only public data, so the hash reveals nothing about the secret keys.
impl Hash for SignatureKeys {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match &self.keys {
            KeySource::Derived { scheme, .. } => scheme.hash(state),
            KeySource::Explicit { public_keys, .. } => public_keys.hash(state),
        }
    }
}

impl SignatureKeys {
    /// Derives the keys of all processes from the `secret` of a trusted dealer.
    ///
    /// Use this only in simulations, where the driver acts as the dealer. Any holder of the secret
    /// can sign as any process.
    #[must_use]
    pub const fn from_dealer_secret(scheme: SignatureScheme, secret: [u8; 32]) -> SignatureKeys {
        SignatureKeys { keys: KeySource::Derived { scheme, secret } }
    }

    /// Creates Ed25519 keys for a real cluster from this process's secret key and the public keys
    /// of all processes. Signatures of unlisted processes fail verification.
    #[must_use]
    pub fn from_keys(
        secret_key: [u8; 32],
        public_keys: impl IntoIterator<Item = (NodeId, [u8; 32])>,
    ) -> SignatureKeys {
        let mut public_keys: Vec<_> = public_keys.into_iter().collect();
        public_keys.sort_by_key(|(node, _)| *node);
        let public_keys = public_keys.into();
        SignatureKeys { keys: KeySource::Explicit { secret_key, public_keys } }
    }

    /// Returns the Ed25519 public key for a secret key, for distribution to the other processes.
    #[must_use]
    pub fn public_key(secret_key: &[u8; 32]) -> [u8; 32] {
        SigningKey::from_bytes(secret_key).verifying_key().to_bytes()
    }

    /// Signs `statement` as process `me`.
    #[must_use]
    pub fn sign<T: Serialize>(&self, me: NodeId, statement: &T) -> Signature {
        match &self.keys {
            KeySource::Derived { scheme, secret } => {
                let secret_key = derive_key(secret, me);
                match scheme {
                    SignatureScheme::Symbolic => sign_symbolic(&secret_key, me, statement),
                    SignatureScheme::Ed25519 => sign_ed25519(&secret_key, me, statement),
                }
            }
            KeySource::Explicit { secret_key, .. } => sign_ed25519(secret_key, me, statement),
        }
    }

    /// Returns whether `signature` is a valid signature of `statement` by `signer`.
    #[must_use]
    pub fn verify<T: Serialize>(
        &self,
        signer: NodeId,
        statement: &T,
        signature: &Signature,
    ) -> bool {
        let public_keys = match &self.keys {
            KeySource::Derived { scheme, secret } => {
                let secret_key = derive_key(secret, signer);
                match scheme {
                    SignatureScheme::Symbolic => {
                        return sign_symbolic(&secret_key, signer, statement) == *signature;
                    }
                    SignatureScheme::Ed25519 => SignatureKeys::public_key(&secret_key),
                }
            }
            KeySource::Explicit { public_keys, .. } => {
                match public_keys.binary_search_by_key(&signer, |(node, _)| *node) {
                    Ok(index) => public_keys[index].1,
                    Err(_) => return false,
                }
            }
        };
        let Signature::Ed25519(r, s) = signature else {
            return false;
        };
        let signature = ed25519_dalek::Signature::from_components(*r, *s);
        // Strict verification rejects weak keys, for which one signature can be valid for several
        // statements.
        VerifyingKey::from_bytes(&public_keys).is_ok_and(|key| {
            let result = key.verify_strict(&signed_bytes(signer, statement), &signature);
            result.is_ok()
        })
    }
}

/// Domain separation label for signatures.
const SIGNATURE_LABEL: &str = "stormglass signature 1";
/// Domain separation label for key derivation.
const KEY_LABEL: &str = "stormglass signing key 1";

fn signed_bytes<T: Serialize>(signer: NodeId, statement: &T) -> Vec<u8> {
    encode(&(SIGNATURE_LABEL, signer, statement))
}

fn sign_symbolic<T: Serialize>(secret_key: &[u8; 32], me: NodeId, statement: &T) -> Signature {
    let tag = hmac(secret_key, &signed_bytes(me, statement));
    let mut truncated_tag = [0; 16];
    truncated_tag.copy_from_slice(&tag[..16]);
    Signature::Symbolic(truncated_tag)
}

fn sign_ed25519<T: Serialize>(secret_key: &[u8; 32], me: NodeId, statement: &T) -> Signature {
    let signature = SigningKey::from_bytes(secret_key).sign(&signed_bytes(me, statement));
    Signature::Ed25519(*signature.r_bytes(), *signature.s_bytes())
}

/// Derives the secret key of `node` from the dealer's secret.
fn derive_key(secret: &[u8; 32], node: NodeId) -> [u8; 32] {
    hmac(secret, &encode(&(KEY_LABEL, node)))
}

fn hmac(key: &[u8; 32], data: &[u8]) -> [u8; 32] {
    let mut tag =
        Hmac::<Sha256>::new_from_slice(key).expect("HMAC should accept keys of any length");
    tag.update(data);
    tag.finalize().into_bytes().into()
}

/// The trusted dealer's secret, from which signing keys are derived. The secret can be public
/// because simulated Byzantine nodes never use it to forge signatures.
pub const DEALER_SECRET: [u8; 32] = *b"a secret of the dealer, not kept";

/// A signature and its signer: one entry of a quorum certificate.
#[macros::payload]
pub struct SignedVote {
    /// The process that signed.
    pub signer: NodeId,
    /// The signature.
    pub signature: Signature,
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    const SCHEMES: [SignatureScheme; 2] = [SignatureScheme::Symbolic, SignatureScheme::Ed25519];

    fn decode_hex(text: &str) -> [u8; 32] {
        let byte = |at| u8::from_str_radix(&text[at..at + 2], 16).unwrap();
        core::array::from_fn(|index| byte(2 * index))
    }

    /// Checks keys and signatures against test vectors 1 and 2 of RFC 8032, §7.1.
    #[test]
    fn matches_rfc_8032_test_vectors() {
        let cases: [([&str; 2], &[u8], [&str; 2]); 2] = [
            (
                [
                    "9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60",
                    "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a",
                ],
                b"",
                [
                    "e5564300c360ac729086e2cc806e828a84877f1eb8e5d974d873e06522490155",
                    "5fb8821590a33bacc61e39701cf9b46bd25bf5f0595bbe24655141438e7a100b",
                ],
            ),
            (
                [
                    "4ccd089b28ff96da9db6c346ec114e0f5b8a319f35aba624da8cf6ed4fb8a6fb",
                    "3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c",
                ],
                &[0x72],
                [
                    "92a009a9f0d4cab8720e820b5f642540a2b27b5416503f8fb3762223ebdb69da",
                    "085ac1e43e15996e458f3613d0f11d8c387b2eaeb4302aeeb00d291612bb0c00",
                ],
            ),
        ];
        for ([secret, public], message, [r, s]) in cases {
            let secret = decode_hex(secret);
            assert_eq!(SignatureKeys::public_key(&secret), decode_hex(public));
            let signature = SigningKey::from_bytes(&secret).sign(message);
            assert_eq!(
                (*signature.r_bytes(), *signature.s_bytes()),
                (decode_hex(r), decode_hex(s))
            );
        }
    }

    #[test]
    fn signatures_verify_and_are_deterministic() {
        for scheme in SCHEMES {
            let keys = SignatureKeys::from_dealer_secret(scheme, [1; 32]);
            let signature = keys.sign(NodeId(2), &"yes");
            assert!(keys.verify(NodeId(2), &"yes", &signature), "{scheme:?}");
            assert_eq!(keys.sign(NodeId(2), &"yes"), signature, "{scheme:?}");
        }
    }

    /// Changes the signer, the statement, the secret, the scheme and each bit of the signature in
    /// turn.
    #[test]
    fn forged_signatures_are_rejected() {
        for scheme in SCHEMES {
            let keys = SignatureKeys::from_dealer_secret(scheme, [1; 32]);
            let me = NodeId(2);
            let signature = keys.sign(me, &"yes");
            let other_scheme = match scheme {
                SignatureScheme::Symbolic => SignatureScheme::Ed25519,
                SignatureScheme::Ed25519 => SignatureScheme::Symbolic,
            };
            assert!(!keys.verify(NodeId(1), &"yes", &signature));
            assert!(!keys.verify(me, &"no", &signature));
            let other_secret_keys = SignatureKeys::from_dealer_secret(scheme, [2; 32]);
            assert!(!other_secret_keys.verify(me, &"yes", &signature));
            let other_scheme_keys = SignatureKeys::from_dealer_secret(other_scheme, [1; 32]);
            assert!(!other_scheme_keys.verify(me, &"yes", &signature));
            let bits = match signature {
                Signature::Symbolic(_) => 128,
                Signature::Ed25519(..) => 512,
            };
            for bit in 0..bits {
                let mut forged = signature.clone();
                let byte = match &mut forged {
                    Signature::Symbolic(tag) => &mut tag[bit / 8],
                    Signature::Ed25519(r, _) if bit < 256 => &mut r[bit / 8],
                    Signature::Ed25519(_, s) => &mut s[bit / 8 - 32],
                };
                *byte ^= 1 << (bit % 8);
                assert!(!keys.verify(me, &"yes", &forged), "{scheme:?} bit {bit}");
            }
        }
    }

    #[test]
    fn explicit_keys_verify_only_known_signers() {
        let secret = |node: u32| [u8::try_from(node).unwrap() + 1; 32];
        let public = |node: u32| (NodeId(node), SignatureKeys::public_key(&secret(node)));
        let keys_for = |secret_key: u32, nodes: &[u32]| {
            SignatureKeys::from_keys(secret(secret_key), nodes.iter().copied().map(public))
        };
        let signature = keys_for(1, &[0, 1, 2]).sign(NodeId(1), &"yes");
        let verifier = keys_for(0, &[2, 1, 0]);
        assert!(verifier.verify(NodeId(1), &"yes", &signature));
        assert!(!verifier.verify(NodeId(2), &"yes", &signature));
        assert!(
            !keys_for(0, &[0, 2]).verify(NodeId(1), &"yes", &signature),
            "the signer's public key is unknown"
        );
        let tag = SignatureKeys::from_dealer_secret(SignatureScheme::Symbolic, [1; 32])
            .sign(NodeId(1), &"yes");
        assert!(!verifier.verify(NodeId(1), &"yes", &tag));
    }

    #[test]
    fn debug_output_omits_secrets() {
        let derived = SignatureKeys::from_dealer_secret(SignatureScheme::Symbolic, [1; 32]);
        assert_eq!(format!("{derived:?}"), "SignatureKeys(Symbolic, ..)");
        let explicit = SignatureKeys::from_keys([1; 32], []);
        assert_eq!(format!("{explicit:?}"), "SignatureKeys(Explicit, ..)");
    }
}
