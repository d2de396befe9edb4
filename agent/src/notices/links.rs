//! Links to the web UI, and signed links to a single approval request.
//!
//! A signature covers the request, the pair and the expiry. Its key is in the state directory, so links survive a restart. Replicas
//! derive it from their common key. Start reading at [`Links::approval`].

use std::io::{self, ErrorKind};
use std::path::Path;

use data_encoding::HEXLOWER_PERMISSIVE;
use hmac::{Hmac, KeyInit, Mac};
use secrecy::ExposeSecret;
use sha2::Sha256;
use understudy_actions::state_file::{PRIVATE, replace};
use understudy_config::Config;
use understudy_core::{AlertKind, Now, Request};
use url::Url;
use uuid::Uuid;

/// Name of the key in the state directory.
const KEY: &str = "link.key";
/// As long as the code: a longer one adds nothing.
const KEY_BYTES: usize = 32;
/// Before the parts of a link in its path.
pub const APPROVALS: &str = "/questions/";

/// Makes links. Its key is secret, so that there is no `Debug`.
pub struct Links {
    public: Url,
    key: [u8; KEY_BYTES],
}

impl Links {
    /// With the key of the state directory, which is made if there is none; none if nobody reaches the page. Without a key there are
    /// no links, and everything else goes on.
    #[must_use]
    pub fn of(config: &Config) -> Option<Self> {
        let public = config.listen.as_ref()?.public_url.clone()?;
        if let Some(shared) = &config.high_availability {
            let secret = shared.encryption_key.read();
            let secret =
                secret.inspect_err(|error| tracing::error!("there are no links to approval requests: {error}")).ok()?;
            let key =
                Hmac::<Sha256>::new_from_slice(secret.expose_secret().as_bytes()).expect("a key may have any length");
            return Some(Self { public, key: key.chain_update(KEY).finalize().into_bytes().into() });
        }
        let path = config.state.file.join(KEY);
        match key(&path) {
            Ok(key) => Some(Self { public, key }),
            Err(error) => {
                let path = path.display();
                tracing::error!(
                    "there are no links to approval requests: {path} cannot be used: {error}; correct its permissions, or remove it"
                );
                None
            }
        }
    }

    /// The page of a pair.
    #[must_use]
    pub fn pair(&self, pair: &str) -> String {
        page_of(&self.public, pair)
    }

    /// A section of the runbook in the web UI.
    pub fn runbook(&self, language: &str, section: AlertKind) -> String {
        format!("{}?lang={language}#{section}", at(&self.public, "/runbook"))
    }

    /// The page of one approval request, until it expires.
    #[must_use]
    pub fn approval(&self, request: &Request) -> String {
        let asked = LinkTarget {
            pair: request.pair.as_str().to_owned(),
            request: request.id.as_str().to_owned(),
            until_ms: request.expires_wall_ms,
        };
        let code = HEXLOWER_PERMISSIVE.encode(&self.code(&asked).finalize().into_bytes());
        at(&self.public, &format!("{}/{code}", asked.path()))
    }

    /// Whether `code` was made here for `asked`. It takes the same time wherever they differ.
    #[must_use]
    pub fn made(&self, asked: &LinkTarget, code: &str) -> bool {
        let given = HEXLOWER_PERMISSIVE.decode(code.as_bytes());
        given.is_ok_and(|given| self.code(asked).verify_slice(&given).is_ok())
    }

    fn code(&self, asked: &LinkTarget) -> Hmac<Sha256> {
        let mut code = Hmac::<Sha256>::new_from_slice(&self.key).expect("a key may have any length");
        // No part of a path contains the character between the parts.
        code.update(asked.path().as_bytes());
        code
    }
}

/// The page of a pair, where people reach the page at `public`.
#[must_use]
pub fn page_of(public: &Url, pair: &str) -> String {
    at(public, &format!("/pairs/{pair}"))
}

fn at(public: &Url, path: &str) -> String {
    let mut url = public.clone();
    url.set_path(path);
    url.into()
}

/// `text` without the code of `link`: a receiver may repeat it in its answer, and whoever has it may be allowed to answer.
#[must_use]
pub fn without_code(text: &str, link: &str) -> String {
    match link.rsplit_once('/') {
        Some((path, code)) if path.contains(APPROVALS) => text.replace(code, "(hidden)"),
        _ => text.to_owned(),
    }
}

/// What a link is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkTarget {
    /// The pair.
    pub pair: String,
    /// The approval request.
    pub request: String,
    /// When the link ends, in milliseconds since the Unix epoch.
    pub until_ms: i64,
}

impl LinkTarget {
    /// The path of the link, without its code.
    #[must_use]
    pub fn path(&self) -> String {
        format!("{APPROVALS}{}/{}/{}", self.pair, self.request, self.until_ms)
    }

    /// Whether the link has ended.
    #[must_use]
    pub fn has_expired(&self, now: Now) -> bool {
        now.wall_ms >= self.until_ms
    }
}

fn key(path: &Path) -> io::Result<[u8; KEY_BYTES]> {
    match std::fs::read(path) {
        Ok(key) => key.try_into().map_err(|_| io::Error::new(ErrorKind::InvalidData, "it is no key of ours")),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let halves = [Uuid::new_v4(), Uuid::new_v4()];
            let key = halves.map(Uuid::into_bytes).concat();
            replace(path, &key, PRIVATE)?;
            Ok(key.try_into().expect("it is as long as two ids"))
        }
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use understudy_config::fuzzing::example;

    use super::*;
    use crate::samples::{at, request};

    fn links(directory: &Path) -> Links {
        let mut config = example().config.clone();
        config.state.file = directory.to_owned();
        config.listen.as_mut().unwrap().public_url = Some("https://dr.example.net".parse().unwrap());
        Links::of(&config).unwrap()
    }

    fn read(link: &str) -> (LinkTarget, String) {
        let path = link.strip_prefix("https://dr.example.net/questions/").unwrap();
        let parts: Vec<&str> = path.split('/').collect();
        let [pair, request, until, code] = parts.try_into().unwrap();
        (LinkTarget { pair: pair.into(), request: request.into(), until_ms: until.parse().unwrap() }, code.into())
    }

    #[test]
    fn a_link_holds_after_a_restart_and_its_key_is_for_the_daemon_alone() {
        let directory = tempfile::tempdir().unwrap();
        let link = links(directory.path()).approval(&request());

        let (asked, code) = read(&link);

        assert!(links(directory.path()).made(&asked, &code), "{link}");
        assert_eq!((asked.pair.as_str(), asked.request.as_str()), ("nexus", "nexus-1"));
        let mode = std::fs::metadata(directory.path().join(KEY)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn whatever_is_changed_in_a_link_it_is_none_any_more() {
        let directory = tempfile::tempdir().unwrap();
        let (own, other) = (links(directory.path()), links(tempfile::tempdir().unwrap().path()));
        let (asked, code) = read(&own.approval(&request()));

        let changed = [
            LinkTarget { pair: "other".into(), ..asked.clone() },
            LinkTarget { request: "nexus-2".into(), ..asked.clone() },
            LinkTarget { until_ms: asked.until_ms + 1, ..asked.clone() },
        ];

        assert!(changed.iter().all(|changed| !own.made(changed, &code)));
        assert!(!other.made(&asked, &code) && !own.made(&asked, "") && !own.made(&asked, &code[2..]));
        assert!(asked.has_expired(at(2_000_000)) && !asked.has_expired(at(0)));
    }

    #[test]
    fn what_a_receiver_repeats_of_a_link_opens_nothing() {
        let link = links(tempfile::tempdir().unwrap().path()).approval(&request());
        let code = link.rsplit('/').next().unwrap();

        assert!(!without_code(&format!("400: {link}"), &link).contains(code));
        let page = page_of(&"https://dr.example.net".parse().unwrap(), "nexus");
        assert_eq!(without_code("400: nexus", &page), "400: nexus");
    }

    #[test]
    fn a_key_that_was_damaged_is_named_and_not_replaced() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join(KEY), "short").unwrap();

        let found = key(&directory.path().join(KEY));

        assert_eq!(found.unwrap_err().kind(), ErrorKind::InvalidData);
        assert_eq!(std::fs::read(directory.path().join(KEY)).unwrap(), b"short");
    }
}
