//! Encrypts files with ChaCha20-Poly1305, using a key that is derived for each file.
//!
//! The format is `understudy-sealed-1`, a salt, and the ciphertext. Start reading at [`seal`].

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom, SystemRandom};
use secrecy::{ExposeSecret, SecretString};
use understudy_config::{SecretError, SecretRef};

/// What a sealed file begins with.
const HEAD: &[u8] = b"understudy-sealed-1\n";

const SALT_BYTES: usize = 32;

/// A shorter secret could be guessed, because the key derivation is fast.
const SHORTEST: usize = 32;

/// Why something could not be sealed or opened. It never repeats a secret.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SealError {
    #[error("it is encrypted, and the settings name no key")]
    NoKey,
    #[error("the encryption key cannot be read: {0}")]
    Unreadable(#[from] SecretError),
    #[error("the encryption key has fewer than {SHORTEST} characters")]
    TooShort,
    #[error("the encryption key is not the one that it was encrypted with, or the file is damaged")]
    WrongKey,
    #[error("this machine gives no random numbers")]
    NoRandomness,
}

impl SealError {
    /// What to do.
    pub(crate) fn remedy(&self) -> &'static str {
        match self {
            SealError::NoKey | SealError::WrongKey => "set restore.capture.encryption_key to the key of before",
            SealError::Unreadable(_) => "put the key back, readable by the daemon's user alone",
            SealError::TooShort => "write a new one: openssl rand -hex 32",
            SealError::NoRandomness => "see its system log",
        }
    }
}

/// Whether something can be encrypted with `key`.
pub(crate) fn check_key(key: &SecretRef) -> Result<(), SealError> {
    key_of(&key.read()?, &[]).map(drop)
}

/// Encrypts `text`.
pub(crate) fn seal(text: &[u8], key: &SecretRef) -> Result<Vec<u8>, SealError> {
    let mut salt = [0; SALT_BYTES];
    SystemRandom::new().fill(&mut salt).map_err(|_| SealError::NoRandomness)?;
    let key = key_of(&key.read()?, &salt)?;
    let mut sealed = text.to_vec();
    key.seal_in_place_append_tag(only_once(), Aad::from(HEAD), &mut sealed).map_err(|_| SealError::NoRandomness)?;
    Ok([HEAD, &salt, &sealed].concat())
}

/// Whether [`open`] would decrypt `bytes`.
pub(crate) fn is_sealed(bytes: &[u8]) -> bool {
    bytes.starts_with(HEAD)
}

/// Decrypts the output of [`seal`]. Bytes that are not encrypted are returned unchanged.
pub(crate) fn open(bytes: Vec<u8>, key: Option<&SecretRef>) -> Result<Vec<u8>, SealError> {
    let Some(rest) = bytes.strip_prefix(HEAD) else { return Ok(bytes) };
    let (salt, sealed) = rest.split_at_checked(SALT_BYTES).ok_or(SealError::WrongKey)?;
    let key = key_of(&key.ok_or(SealError::NoKey)?.read()?, salt)?;
    let mut text = sealed.to_vec();
    let length = key.open_in_place(only_once(), Aad::from(HEAD), &mut text).map_err(|_| SealError::WrongKey)?.len();
    text.truncate(length);
    Ok(text)
}

/// The key of the file with this salt.
fn key_of(secret: &SecretString, salt: &[u8]) -> Result<LessSafeKey, SealError> {
    let secret = secret.expose_secret().as_bytes();
    if secret.len() < SHORTEST {
        return Err(SealError::TooShort);
    }
    let derived = Salt::new(HKDF_SHA256, salt).extract(secret);
    let material = derived.expand(&[HEAD], &CHACHA20_POLY1305).expect("a key is not longer than HKDF allows");
    Ok(LessSafeKey::new(UnboundKey::from(material)))
}

/// Each key encrypts only one text, so the nonce may be constant.
fn only_once() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::secret_file;

    fn key(file: &tempfile::NamedTempFile) -> SecretRef {
        SecretRef::File(file.path().display().to_string())
    }

    #[test]
    fn only_the_same_key_opens_what_was_sealed() {
        let (right, wrong) = (secret_file(&"k".repeat(32)), secret_file(&"x".repeat(32)));

        let sealed = seal(b"hunter2", &key(&right)).unwrap();

        assert!(!sealed.windows(7).any(|part| part == b"hunter2"));
        assert_ne!(sealed, seal(b"hunter2", &key(&right)).unwrap(), "each has a salt of its own");
        assert_eq!(open(sealed.clone(), Some(&key(&right))).unwrap(), b"hunter2");
        assert!(matches!(open(sealed.clone(), Some(&key(&wrong))), Err(SealError::WrongKey)));
        assert!(matches!(open(sealed.clone(), None), Err(SealError::NoKey)));
        assert!(matches!(open(sealed[..sealed.len() - 1].to_vec(), Some(&key(&right))), Err(SealError::WrongKey)));
        assert!(matches!(open(HEAD.to_vec(), Some(&key(&right))), Err(SealError::WrongKey)));
    }

    #[test]
    fn a_key_that_could_be_guessed_is_refused() {
        assert!(matches!(seal(b"", &key(&secret_file("hunter2"))), Err(SealError::TooShort)));
    }

    #[test]
    fn what_was_never_sealed_needs_no_key() {
        assert_eq!(open(b"{}".to_vec(), None).unwrap(), b"{}");
    }
}
