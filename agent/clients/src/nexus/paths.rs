//! Names of files as parts of a URL. Nexus decodes the path of a request, and its web server refuses `[ ] ^ |` unless they are
//! encoded (since Jetty 12). Start reading at [`encoded`].

use std::fmt::Write;

/// `path` with each segment percent-encoded.
#[must_use]
pub fn encoded(path: &str) -> String {
    let mut text = String::with_capacity(path.len());
    for byte in path.bytes() {
        if byte.is_ascii_alphanumeric() || b"/-._~+@:,=".contains(&byte) {
            text.push(char::from(byte));
        } else {
            let _ = write!(text, "%{byte:02X}");
        }
    }
    text
}

/// Decodes a `path` that was copied from a URL; `None` if nothing in it is encoded.
#[must_use]
pub fn decoded(path: &str) -> Option<String> {
    let mut parts = path.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at_checked(2)?;
        bytes.extend(data_encoding::HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).ok()?);
        bytes.extend(rest.as_bytes());
    }
    String::from_utf8(bytes).ok().filter(|name| name != path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_web_server_refuses_or_decodes_is_encoded_and_comes_back() {
        for (name, sent) in [
            ("k/a[2]^|", "k/a%5B2%5D%5E%7C"),
            ("k/100%", "k/100%25"),
            ("k/a%20b", "k/a%2520b"),
            ("k/h#? 中;", "k/h%23%3F%20%E4%B8%AD%3B"),
        ] {
            assert_eq!((encoded(name).as_str(), decoded(sent).as_deref()), (sent, Some(name)));
        }
    }

    #[test]
    fn a_name_that_is_not_from_a_url_is_not_decoded() {
        for name in ["npm/@scope/a-1.0+b.tgz", "k/100%", "k/5%off", "k/%ff", "k/%中"] {
            assert_eq!(decoded(name), None, "{name}");
        }
    }
}
