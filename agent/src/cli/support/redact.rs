//! Removes secrets from a support bundle.
//!
//! The daemon writes none. But settings may have tokens in URLs, headers, bodies and commands, and a hook or an operator may repeat a
//! secret. So those places are hidden, and so is each repetition of them, or of a secret that the settings refer to.

use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::Path;

use data_encoding::BASE64_NOPAD;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use understudy_config::decode;

const HIDDEN: &str = "[hidden]";
/// The settings whose values are free text for other systems.
const FREE_TEXT: [&str; 11] = [
    "form",
    "text",
    "not_contains",
    "expect_text",
    "headers",
    "body",
    "with",
    "patch",
    "private",
    "equals",
    "contains",
];
const COMMANDS: [&str; 6] = ["command", "rbd", "ceph", "demote", "stop", "start"];
/// The settings and options that name a file with keys.
const KEY_FILES: [&str; 4] = ["kubeconfig", "keyring", "key", "config"];
/// In such a file, the words that a key follows.
const BEFORE_KEYS: [&str; 7] = ["token", "key", "secret", "password", "client-key-data", "Bearer", "Basic"];
/// Shorter texts are in every file by chance.
const MIN_SECRET: usize = 4;
/// A shorter word of a hidden place is not taken for a token.
const MIN_TOKEN: usize = 8;
const MAX_FILE_BYTES: u64 = 16 << 20;

#[derive(Default)]
pub struct Redactor {
    secrets: BTreeSet<String>,
    /// The references of the loaded settings that could not be read.
    pub unread: BTreeSet<String>,
}

impl Redactor {
    /// Reads the secrets that a settings file refers to, even if it has a mistake.
    pub fn learn_from_file(&mut self, path: &Path) {
        let (text, folder) = (read(path), path.parent().unwrap_or(Path::new("")));
        let words = Vec::from_iter(
            text.split(|c: char| c.is_whitespace() || "'\",{}[]".contains(c)).filter(|word| !word.is_empty()),
        );
        words.windows(2).for_each(|two| self.learn_reference(two[0], two[1], folder));
        let options = words.iter().filter_map(|word| word.split_once('='));
        options.for_each(|(option, argument)| self.learn_reference(option, argument, folder));
        words.iter().filter(|word| word.contains("://")).for_each(|url| self.settings("", &mut json!(url)));
        if let Ok(mut written) = serde_saphyr::from_str(&text) {
            self.settings("", &mut written);
        }
        // Its paths were relative to the file.
        self.unread.clear();
        let of_collector = std::env::vars_os().filter(|(name, _)| {
            name.to_str().is_some_and(|name| name.starts_with("OTEL_") && name.ends_with("HEADERS"))
        });
        of_collector.for_each(|(_, value)| self.learn_tokens(&value.to_string_lossy()));
    }

    /// For settings that do not load: nothing says which words are secrets, so each one that may be counts.
    pub fn learn_from_invalid_file(&mut self, path: &Path) {
        let (text, folder) = (read(path), path.parent().unwrap_or(Path::new("")));
        let words = text.replace(['[', ']'], " ");
        self.learn_tokens(&words);
        self.learn_keys(&words);
        // It follows `secret:` in a reference.
        self.secrets.remove("file");
        // A path may have spaces.
        for value in text.split(['\'', '"', ',', '}', '\n']).filter_map(|part| Some(&part[part.rfind("file:")?..])) {
            self.learn_reference("", value.trim_end(), folder);
        }
        self.unread.clear();
    }

    /// Hides what may be a secret in the setting `key`, and remembers it.
    pub fn settings(&mut self, key: &str, value: &mut Value) {
        match value {
            _ if FREE_TEXT.contains(&key) => self.hide(value),
            Value::Array(words) if COMMANDS.contains(&key) => self.command(words),
            Value::Array(items) => items.iter_mut().for_each(|item| self.settings(key, item)),
            Value::Object(fields) => fields.iter_mut().for_each(|(key, value)| self.settings(key, value)),
            Value::String(text) => match url::Url::parse(text).ok().filter(url::Url::has_host) {
                Some(url) => {
                    self.learn(url.password().unwrap_or(url.username()));
                    self.learn_tokens(&url[url::Position::BeforePath..]);
                    *text = without_paths(&text.replace(ends_url, ""));
                }
                None => self.learn_reference(key, text, Path::new("")),
            },
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    /// `text` without the known secrets, and with only the scheme and the host of each URL.
    pub fn text(&self, text: &str) -> String {
        let mut secrets = Vec::from_iter(&self.secrets);
        // One may be a part of another.
        secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
        without_paths(&secrets.into_iter().fold(text.to_owned(), |text, secret| without(&text, secret)))
    }

    /// Only the program and the names of long options stay.
    fn command(&mut self, words: &mut [Value]) {
        let mut before = String::new();
        for value in words.iter_mut().skip(1) {
            let word = value.as_str().unwrap_or_default().to_owned();
            let (option, argument) = word.split_once('=').unwrap_or((&before, &word));
            self.learn_reference(option, argument, Path::new(""));
            if ["pass", "token", "secret"].iter().any(|name| option.contains(name))
                || option.ends_with("key")
                || option == "-u"
            {
                self.learn(argument);
            }
            if !word.starts_with("--") || word.contains(['=', ' ']) {
                self.hide(value);
            }
            before = word;
        }
    }

    fn hide(&mut self, value: &mut Value) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(|item| self.hide(item)),
            Value::Object(fields) => fields.values_mut().for_each(|value| self.hide(value)),
            Value::String(text) => {
                self.learn(text.strip_prefix("Bearer ").unwrap_or_default());
                self.learn_tokens(&std::mem::replace(text, HIDDEN.into()));
            }
            Value::Number(_) => *value = HIDDEN.into(),
            Value::Null | Value::Bool(_) => {}
        }
    }

    fn learn_reference(&mut self, key: &str, value: &str, folder: &Path) {
        let content = match value.split_once(':') {
            Some(("file", path)) => read(&folder.join(path)),
            Some(("env", name)) => std::env::var(name).unwrap_or_default(),
            _ if KEY_FILES.contains(&key.trim_matches(['-', ':'])) => {
                return self.learn_keys(&read(&folder.join(value)));
            }
            _ => return,
        };
        self.unread.extend(content.is_empty().then(|| value.to_owned()));
        self.learn(content.trim());
        self.learn_keys(&content);
        self.learn_tokens(&content);
    }

    /// Those of a kubeconfig, a keyring, a TSIG file or a private key.
    fn learn_keys(&mut self, content: &str) {
        let words = content.split(|c: char| c.is_whitespace() || "'\",:;={}".contains(c));
        let words = Vec::from_iter(words.filter(|word| word.len() > 1));
        // In a TSIG file, its name follows `key`.
        let is_key = |two: &&[&str]| {
            BEFORE_KEYS.contains(&two[0].trim_start_matches('-')) && (two[0] != "key" || !words.contains(&"algorithm"))
        };
        words.windows(2).filter(is_key).for_each(|two| self.learn(two[1]));
        if content.contains("PRIVATE KEY") {
            content.lines().for_each(|line| self.learn(line));
        }
    }

    /// Plain words such as `repository` are no tokens, and neither are paths that exist.
    fn learn_tokens(&mut self, text: &str) {
        let is_plain = |word: &str| {
            word.split(['-', '_', '.']).all(|part| part.len() < 16 && part.bytes().all(|c| c.is_ascii_alphabetic()))
        };
        let is_token =
            |word: &&str| word.len() >= MIN_TOKEN && !is_plain(word) && word.parse::<std::net::IpAddr>().is_err();
        if !Path::new(text).exists() {
            text.split(|c: char| c.is_whitespace() || "'\",:;={}/?&#@".contains(c))
                .filter(is_token)
                .for_each(|word| self.learn(word));
        }
    }

    fn learn(&mut self, secret: &str) {
        if secret.len() >= MIN_SECRET {
            let (quoted, in_url) =
                (json!(secret).to_string(), utf8_percent_encode(secret, NON_ALPHANUMERIC).to_string());
            self.secrets.extend([
                secret.into(),
                quoted[1..quoted.len() - 1].into(),
                in_url,
                BASE64_NOPAD.encode(secret.as_bytes()),
            ]);
        }
    }
}

/// Empty if it is no file that can be read.
fn read(path: &Path) -> String {
    let mut bytes = Vec::new();
    if path.is_file() {
        drop(std::fs::File::open(path).and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut bytes)));
    }
    decode(&bytes).unwrap_or_else(|| String::from_utf8_lossy(&bytes).into_owned())
}

/// A short secret stays where it is a part of a longer word or number.
fn without(text: &str, secret: &str) -> String {
    let (mut kept, mut from) = (String::new(), 0);
    let is_letter = |c: char| c.is_ascii_alphanumeric();
    for (at, _) in text.match_indices(secret) {
        if secret.len() >= MIN_TOKEN
            || !text[..at].ends_with(is_letter) && !text[at + secret.len()..].starts_with(is_letter)
        {
            kept.extend([&text[from..at], HIDDEN]);
            from = at + secret.len();
        }
    }
    kept + &text[from..]
}

fn ends_url(c: char) -> bool {
    c.is_whitespace() || "\"\\`<>".contains(c)
}

/// Also without the value of an `Authorization` header.
fn without_paths(text: &str) -> String {
    let mut is_login = false;
    let shortened = |piece: &str| {
        let word = piece.trim_end_matches(ends_url);
        if std::mem::replace(&mut is_login, piece.ends_with("Basic ") || piece.ends_with("Bearer ")) {
            return [HIDDEN, &piece[word.len()..]].concat();
        }
        let Some((scheme, rest)) = word.split_once("://") else { return piece.to_owned() };
        let (authority, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        let path = if path.contains(char::is_alphanumeric) { &format!("/{HIDDEN}") } else { path };
        format!("{scheme}://{}{path}{}", authority.rsplit('@').next().unwrap_or_default(), &piece[word.len()..])
    };
    text.split_inclusive(ends_url).map(shortened).collect()
}
