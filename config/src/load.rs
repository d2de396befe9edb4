//! Loads a [`Config`] from a file and the environment.
//!
//! The file is parsed, `UNDERSTUDY__…` variables override its values, and the short form is expanded. The result is
//! then deserialized. Start reading at [`Config::load`].

mod digest;
pub(crate) mod document;
pub(crate) mod expand;
pub(crate) mod merged;
pub(crate) mod spellings;
pub(crate) mod variables;

use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

pub(crate) use self::digest::digest;
use self::merged::{MergedSettings, SettingError};
use self::variables::InvalidVariable;
use crate::Config;
use crate::host::site::{HERE, site};
use crate::yaml::explain::Problem;
pub(crate) use crate::yaml::text::read_bounded;
use crate::yaml::tree::{Key, Position, Tree};
use crate::yaml::{MAX_NODES, options};

/// Settings, and where they came from.
#[derive(Debug, Clone)]
pub struct Loaded {
    /// The settings.
    pub config: Config,
    /// SHA-256 of the effective settings, hexadecimal. It covers references to secrets, never their values.
    pub digest: String,
    /// The file, then each variable that overrides a value.
    pub sources: Vec<String>,
    pub(crate) written: MergedSettings,
}

/// Why settings could not be read.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The file is missing or unreadable: name another, or give the daemon's user the right to read it.
    #[error("failed to read {}", path.display())]
    Read {
        /// The path of the file.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// The file exceeds the size limit, and is probably not a settings file.
    #[error("{} is {source}; see that it is the settings file, or give some of its pairs to a daemon of their own", path.display())]
    TooLarge {
        /// The path of the file.
        path: PathBuf,
        /// The cause, with the size.
        source: std::io::Error,
    },
    /// The file is not text.
    #[error("{} is not UTF-8 text: save it as UTF-8", path.display())]
    NotText {
        /// The path of the file.
        path: PathBuf,
    },
    /// Correct the file at the place named.
    #[error("{0}")]
    File(Problem),
    /// Correct or unset the variable.
    #[error("variable {name:.200}: {message}")]
    Variable {
        /// The name of the variable.
        name: String,
        /// What is wrong and what to write instead.
        message: String,
    },
}

/// 3,000 pairs with every setting and every comment of the example take 50 MB.
const MAX_FILE_BYTES: u64 = 64 * 1024 * 1024;

impl Config {
    /// Reads the file at `path` and the `UNDERSTUDY_HERE` and `UNDERSTUDY__…` variables of this process.
    ///
    /// # Errors
    /// [`LoadError`], which names the place and the remedy.
    pub fn load(path: &Path) -> Result<Loaded, LoadError> {
        let given = site().map(|site| (HERE.into(), site.into()));
        let others = std::env::vars_os().filter(|(name, _)| given.is_none() || name != HERE);
        Self::load_with(path, others.chain(given.clone()))
    }

    /// Reads the file at `path` and applies the overrides in `variables`: `UNDERSTUDY_HERE` and `UNDERSTUDY__…`.
    ///
    /// # Errors
    /// [`LoadError`], which names the place and the remedy.
    pub fn load_with(
        path: &Path,
        variables: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> Result<Loaded, LoadError> {
        Self::from_text(&path.display().to_string(), &read(path)?, variables)
    }

    /// Parses `text` and applies the overrides in `variables`. Errors name `file`, and relative paths
    /// start in its directory.
    ///
    /// # Errors
    /// [`LoadError`], which names the place and the remedy.
    pub fn from_text(
        file: &str,
        text: &str,
        variables: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> Result<Loaded, LoadError> {
        // YAML reads a non-ASCII space as the start of a key, so the parser's own error would be misleading.
        Self::read_text(file, text, variables).map_err(|error| match (error, Problem::of_indentation(file, text)) {
            (LoadError::File(_), Some(problem)) => LoadError::File(problem),
            (error, _) => error,
        })
    }

    fn read_text(
        file: &str,
        text: &str,
        variables: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> Result<Loaded, LoadError> {
        let refused = |error: &serde_saphyr::Error| LoadError::File(Problem::of(error, file, text));
        let mut written = MergedSettings::new(Tree::read(text).map_err(|error| refused(&error))?);
        let variables = variables::ours(variables)?;
        // A variable may name a key of the full spelling, and may itself have a natural one.
        written.rewrite(spellings::normalize);
        variables::lay_over(&mut written, &variables)?;
        written.rewrite(|tree| !variables.is_empty() && spellings::normalize(tree));
        let wrong = |wrong: SettingError, written: &MergedSettings| LoadError::of(wrong, written, file, text);
        if let Err(incomplete) = expand::complete(&mut written, Path::new(file)) {
            // An unknown key may be a misspelling of the missing one.
            let misspelt = written.read::<Config>(&Key::root()).err().filter(|wrong| wrong.shown > 0);
            return Err(wrong(misspelt.unwrap_or(incomplete), &written));
        }
        let config: Config = if written.is_changed() {
            written.read(&Key::root()).map_err(|error| wrong(error, &written))?
        } else {
            serde_saphyr::from_str_with_options(text, options()).map_err(|error| refused(&error))?
        };
        let sources = [file.to_owned()].into_iter().chain(variables.into_iter().map(|v| v.name)).collect();
        Ok(Loaded { digest: digest(&config), config, sources, written })
    }
}

impl LoadError {
    /// An error in a value from a variable names that variable.
    fn of(wrong: SettingError, written: &MergedSettings, file: &str, text: &str) -> Self {
        let SettingError { key, at, message, shown } = wrong;
        match written.given_by(&key) {
            Some(name) => LoadError::Variable { name: name.to_owned(), message },
            None => LoadError::File(Problem::at(file, text, Some(at), message, shown)),
        }
    }
}

impl From<InvalidVariable> for LoadError {
    fn from(InvalidVariable { name, message }: InvalidVariable) -> Self {
        LoadError::Variable { name, message }
    }
}

impl Loaded {
    /// The position of `key` in the file, or of the nearest enclosing key if it is not written.
    pub fn place(&self, key: &Key) -> Position {
        self.written.tree().place(key)
    }

    /// The file's name, as it was given.
    pub fn file(&self) -> &str {
        self.sources.first().map_or("", String::as_str)
    }
}

/// Parser options for manifests, which are larger than settings and follow Kubernetes' rules. Errors have no snippet,
/// because it may show a secret.
pub fn manifest_options() -> serde_saphyr::Options {
    serde_saphyr::options! {
        with_snippet: false,
        budget: serde_saphyr::budget! { max_nodes: MAX_NODES, max_events: 2 * MAX_NODES, max_documents: MAX_NODES },
    }
}

pub(crate) fn read(path: &Path) -> Result<String, LoadError> {
    read_bounded(path, MAX_FILE_BYTES).map_err(|source| match source.kind() {
        ErrorKind::FileTooLarge => LoadError::TooLarge { path: path.to_owned(), source },
        ErrorKind::InvalidData => LoadError::NotText { path: path.to_owned() },
        _ => LoadError::Read { path: path.to_owned(), source },
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{LEAST, changed, load, load_with, refusal};
    use crate::{ProbeKind, Span};

    #[test]
    fn an_unknown_key_is_named_with_its_place_and_the_likely_word() {
        let text = changed("rpo_max: 15m", "rpo_mx: 15m");

        let message = refusal(&text);

        assert!(
            message.starts_with(
                "understudy.yaml:12:5: unknown key \"rpo_mx\": did you mean \"rpo_max\"? Known here: name, mode, "
            ),
            "{message}"
        );
        assert!(message.ends_with("\n  12 |     rpo_mx…\n     |     ^^^^^^"), "{message}");
    }

    #[test]
    fn what_is_nested_too_deep_is_refused_and_ends_no_stack() {
        for depth in [40, 60, 1000, 100_000] {
            let text = changed("rpo_max: 15m", &format!("rpo_max: {}15m{}", "[".repeat(depth), "]".repeat(depth)));

            assert!(load(&text).is_err(), "{depth}");
        }
    }

    #[test]
    fn a_duplicate_key_is_refused() {
        let text = changed("rpo_max: 15m", "rpo_max: 15m\n    rpo_max: 16m");

        let message = refusal(&text);

        assert!(
            message.starts_with("understudy.yaml:13:5: duplicate key \"rpo_max\": keep one of the two"),
            "{message}"
        );
    }

    #[test]
    fn a_duration_without_its_unit_is_refused_at_its_place() {
        let text = changed("rpo_max: 15m", "rpo_max: 15");

        let message = refusal(&text);

        assert!(message.starts_with("understudy.yaml:12:14: 15 has no unit: write 15s, 15m or 15ms"), "{message}");
    }

    #[test]
    fn a_probe_of_two_kinds_is_refused() {
        let text = changed("kubernetes: primary }", "kubernetes: primary, tcp: { address: '10.1.0.1:1' } }");

        let message = refusal(&text);

        assert!(message.starts_with("understudy.yaml:10:"), "{message}");
        assert!(message.contains("\"api\" has 2 kinds (kubernetes, tcp): keep one"), "{message}");
    }

    #[test]
    fn a_probe_without_a_kind_is_refused() {
        let message = refusal(&changed("{ name: api, kubernetes: primary }", "{ name: api }"));

        assert!(message.starts_with("understudy.yaml:10:"), "{message}");
        assert!(message.contains("\"api\" has no kind"), "{message}");
    }

    #[test]
    fn a_secret_written_out_is_never_repeated() {
        for (from, to) in [
            ("'https://lb.example.org/switch' }", "'https://lb.example.org/switch', secret: hunter2 }"),
            ("'https://lb.example.org/switch' }", "'https://lb.example.org/switch', secrt: hunter2 }"),
            ("name: nexus-ddrs", "name: nexus-ddrs\n    nexus: hunter2"),
        ] {
            let message = refusal(&changed(from, to));

            assert!(!message.contains("hunter2"), "{message}");
        }
    }

    #[test]
    fn garbage_is_refused_without_a_panic() {
        for text in ["", "[", "\u{0}", "a: b: c", "- 1", "{}", "site: [", "&a [*a]", "---\na: 1\n---\nb: 2"] {
            refusal(text);
        }
    }

    #[test]
    fn a_bomb_of_aliases_is_refused() {
        let mut text = "a0: &a0 [x,x,x,x,x,x,x,x,x]\n".to_owned();
        for n in 1..9 {
            let before = format!("*a{}", n - 1);
            text += &format!("a{n}: &a{n} [{}]\n", vec![before; 9].join(","));
        }

        let refusal = refusal(&text);
        assert!(refusal.contains("aliases (*) repeat more than 300000 keys and values"), "{refusal}");
    }

    #[test]
    fn what_many_pairs_take_is_read_and_one_anchor_may_serve_them_all() {
        let words = vec!["x"; 300_000].join(",");
        let many = changed("[/bin/role]", &format!("[{words}]"));
        assert!(load(&many).is_ok());

        let aliases = vec!["*role"; 10_000].join(",");
        let shared = changed("[/bin/role]", &format!("[&role /bin/role, {aliases}]"));
        assert!(load(&shared).is_ok());
    }

    #[test]
    fn a_file_that_is_too_large_is_refused_before_it_is_read_completely() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("large.yaml");
        std::fs::File::create(&path).unwrap().set_len(MAX_FILE_BYTES + 1).unwrap();

        let error = Config::load_with(&path, []).unwrap_err();

        assert!(error.to_string().contains("is too large: 65537 kB, at most 65536 kB are read; see that"), "{error}");
        let endless = Config::load_with(Path::new("/dev/zero"), []).unwrap_err().to_string();
        assert!(endless.starts_with("/dev/zero is too large: it does not end, at most 65536 kB"), "{endless}");
    }

    #[test]
    fn a_file_that_is_no_text_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("garbage.yaml");
        std::fs::write(&path, [0xff, 0xfe, 0x00]).unwrap();

        let error = Config::load_with(&path, []).unwrap_err();

        assert!(matches!(error, LoadError::NotText { .. }), "{error}");
    }

    #[test]
    fn a_missing_file_is_named() {
        let error = Config::load_with(Path::new("/nowhere/understudy.yaml"), []).unwrap_err();

        assert_eq!(error.to_string(), "failed to read /nowhere/understudy.yaml");
    }

    #[test]
    fn a_variable_overrides_the_file() {
        let loaded = load_with(
            LEAST,
            &[
                ("UNDERSTUDY__PAIRS__0__HOLD_DOWN", "2m"),
                ("UNDERSTUDY__PAIRS__0__PROBES__1__FALL", "5"),
                ("UNDERSTUDY__DOUBT__STALL", "3s"),
                ("HOME", "/root"),
                ("UNDERSTUDY_PAIR", "of a hook"),
            ],
        )
        .unwrap();

        let pair = &loaded.config.pairs[0];
        assert_eq!(pair.hold_down, Span::secs(120));
        assert_eq!(pair.probes[1].fall, 5);
        assert!(matches!(pair.probes[0].kind, ProbeKind::Http(_)), "what no variable names stays as it was");
        assert_eq!(loaded.config.doubt.stall, Span::secs(3));
        assert_eq!(
            loaded.sources,
            [
                "understudy.yaml",
                "UNDERSTUDY__DOUBT__STALL",
                "UNDERSTUDY__PAIRS__0__HOLD_DOWN",
                "UNDERSTUDY__PAIRS__0__PROBES__1__FALL"
            ]
        );
    }

    #[test]
    fn the_merge_changes_nothing_but_what_a_variable_names() {
        let text = changed(
            "url: 'https://lb.example.org/switch'",
            "url: 'https://lb.example.org/switch', headers: { X-Site.Name: 'yes' }, body: { apiVersion: 1, a.b: [null, 1.5, '07'] }",
        );

        let plain = load(&text).unwrap();
        let merged = load_with(&text, &[("UNDERSTUDY__SITE", "standby-b")]).unwrap();

        assert_eq!(plain.config, merged.config);
        assert_eq!(plain.digest, merged.digest);
    }

    #[test]
    fn the_variable_that_does_not_fit_is_named() {
        let good = ("UNDERSTUDY__SITE", "b");
        for (name, value, expected) in [
            (
                "UNDERSTUDY__MODE",
                "yolo",
                "variable UNDERSTUDY__MODE: unknown value \"yolo\": known here: observe, confirm, auto",
            ),
            (
                "UNDERSTUDY__PAIRS__0__HOLD_DOWN",
                "30",
                "variable UNDERSTUDY__PAIRS__0__HOLD_DOWN: 30 has no unit: write 30s, 30m or 30ms",
            ),
            (
                "UNDERSTUDY__PAIRS__3__HOLD_DOWN",
                "30s",
                "variable UNDERSTUDY__PAIRS__3__HOLD_DOWN: the file has 1 items in pairs, counted from 0: write the item into the file",
            ),
            (
                "UNDERSTUDY__NO-KEY",
                "1",
                "variable UNDERSTUDY__NO-KEY: no key has this name: write UNDERSTUDY__KEY__KEY, such as UNDERSTUDY__PAIRS__0__MODE",
            ),
            (
                "UNDERSTUDY__SITE",
                "[",
                "variable UNDERSTUDY__SITE: its value cannot be read: write it as you would in the file",
            ),
        ] {
            let error = load_with(LEAST, &[good, (name, value)]).unwrap_err();

            assert_eq!(error.to_string(), expected);
        }
    }

    #[test]
    fn a_secret_in_the_wrong_variable_is_never_repeated() {
        let error = load_with(LEAST, &[("UNDERSTUDY__PAIRS__0__NEXUS", "hunter2")]).unwrap_err();

        assert_eq!(error.to_string(), "variable UNDERSTUDY__PAIRS__0__NEXUS: write a map of keys and values here");
    }

    #[test]
    fn the_digest_follows_the_settings_and_not_the_formatting_of_the_file() {
        let digest = |text: &str| load(text).unwrap().digest;

        assert_eq!(digest(LEAST), digest(&format!("# a comment\n{LEAST}")));
        assert_eq!(digest(LEAST), digest(&changed("rpo_max: 15m", "rpo_max: 15m\n    hold_down: 1m 30s")));
        assert_ne!(digest(LEAST), digest(&changed("rpo_max: 15m", "rpo_max: 16m")));
        assert_eq!(digest(LEAST).len(), 64);
    }
}
