//! Parses a TSIG key from a BIND key file, or from the bare secret.
//!
//! Start reading at [`TsigKey::read`].

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// A key, by its name.
pub struct TsigKey {
    pub name: Option<String>,
    pub algorithm: Option<String>,
    /// Base64.
    pub secret: String,
}

impl TsigKey {
    /// # Errors
    /// If `text` holds no key.
    pub fn read(text: &str) -> Result<Self, &'static str> {
        let after = |word: &str| {
            let rest = &text[text.find(word)? + word.len()..];
            let value = rest.trim_start().split([';', '{', '\n']).next()?;
            Some(value.trim().trim_matches('"').to_owned()).filter(|value| !value.is_empty())
        };
        let key = if text.contains('{') {
            Self { name: after("key "), algorithm: after("algorithm "), secret: after("secret ").unwrap_or_default() }
        } else {
            Self { name: None, algorithm: None, secret: text.trim().to_owned() }
        };
        if key.secret.is_empty() || STANDARD.decode(&key.secret).is_err() {
            return Err(
                "this is no TSIG key: it takes the file that `tsig-keygen` prints, or its secret alone, in base64",
            );
        }
        Ok(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_file_of_bind_and_a_bare_secret_are_read() {
        let text = "key \"dr\" {\n\talgorithm hmac-sha512;\n\tsecret \"c2VjcmV0\";\n};\n";
        let key = TsigKey::read(text).unwrap();
        assert_eq!(
            (key.name.as_deref(), key.algorithm.as_deref(), key.secret.as_str()),
            (Some("dr"), Some("hmac-sha512"), "c2VjcmV0")
        );
        assert_eq!(TsigKey::read("c2VjcmV0\r\n").unwrap().secret, "c2VjcmV0");
        assert!(TsigKey::read("hush!").is_err());
    }
}
