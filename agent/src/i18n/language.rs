//! The two languages, and the macro that defines a message in both.

use understudy_words::text::duration;

/// A language of the web UI and of notifications.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Language {
    /// English.
    English,
    /// Simplified Chinese.
    Chinese,
}

impl Language {
    /// The language of a reader: the one that the address asks for, or else the first that the browser prefers.
    #[must_use]
    pub fn of(asked: Option<&str>, accepted: Option<&str>) -> Self {
        let tags = asked.into_iter().chain(accepted.unwrap_or_default().split(','));
        tags.filter_map(Self::named).next().unwrap_or(Language::English)
    }

    fn named(tag: &str) -> Option<Self> {
        match tag.trim().split(['-', ';', '_']).next()?.to_ascii_lowercase().as_str() {
            "en" => Some(Language::English),
            "zh" => Some(Language::Chinese),
            _ => None,
        }
    }

    /// Its name in addresses and in HTML.
    #[must_use]
    pub fn tag(self) -> &'static str {
        match self {
            Language::English => "en",
            Language::Chinese => "zh",
        }
    }

    /// The other one.
    #[must_use]
    pub fn other(self) -> Self {
        match self {
            Language::English => Language::Chinese,
            Language::Chinese => Language::English,
        }
    }

    /// `text` with the full stop of this language.
    pub(crate) fn sentence(self, text: String) -> String {
        let stop = if self == Language::English { "." } else { "。" };
        capitalized(format!("{}{stop}", text.trim_end_matches(stop)))
    }

    /// A length of time.
    #[must_use]
    pub fn length(self, ms: u64) -> String {
        let english = duration(ms);
        if self == Language::English {
            return english;
        }
        let unit = |word| match word {
            "d" => "天",
            "h" => "小时",
            "min" => "分",
            "s" => "秒",
            "ms" => "毫秒",
            number => number,
        };
        english.split(' ').map(unit).collect::<Vec<_>>().join(" ")
    }
}

/// `text` with a capital first letter, where it begins with "the active site" or its like.
pub fn capitalized(mut text: String) -> String {
    if text.starts_with("the ") {
        text.replace_range(..1, "T");
    }
    text
}

/// Defines each message as a method of [`Language`]: `key: "English", "中文";` or `key(a, b): "{a} {b}", "{b} {a}";`.
///
/// A message does not compile unless both languages are given and use every argument. Each table also gets a test that its
/// Chinese is a translation.
macro_rules! messages {
    ($($key:ident $(($($argument:ident),+))?: $english:literal, $chinese:literal;)*) => {
        impl $crate::i18n::language::Language {
            $($crate::i18n::language::messages!(@one $key $(($($argument),+))? $english $chinese);)*
        }

        #[test]
        fn every_message_has_both_languages() {
            for (english, chinese) in [$(($english, $chinese),)*] {
                assert!($crate::i18n::language::is_translated(english, chinese), "{english}: {chinese}");
            }
        }
    };
    (@one $key:ident $english:literal $chinese:literal) => {
        pub(crate) fn $key(self) -> &'static str {
            match self {
                Self::English => $english,
                Self::Chinese => $chinese,
            }
        }
    };
    (@one $key:ident ($($argument:ident),+) $english:literal $chinese:literal) => {
        pub(crate) fn $key(self, $($argument: impl std::fmt::Display),+) -> String {
            match self {
                Self::English => $crate::i18n::language::capitalized(format!($english, $($argument = $argument),+)),
                Self::Chinese => format!($chinese, $($argument = $argument),+),
            }
        }
    };
}
pub(super) use messages;

/// Whether `chinese` has Chinese characters and no run of four English words outside quotes.
#[cfg(test)]
pub fn is_translated(english: &str, chinese: &str) -> bool {
    let is_word = |word: &&str| word.len() > 1 && word.bytes().all(|byte| byte.is_ascii_lowercase());
    let words: Vec<&str> = chinese.split(' ').collect();
    !english.is_empty() && !chinese.is_ascii() && !words.windows(4).any(|four| four.iter().all(is_word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_decides_the_language_then_the_browser_then_english() {
        let of = Language::of;

        assert_eq!(of(Some("zh"), Some("en-GB,en;q=0.9")), Language::Chinese);
        assert_eq!(of(None, Some("de-DE,de;q=0.9,zh-CN;q=0.8,en;q=0.7")), Language::Chinese);
        assert_eq!(of(Some("fr"), Some("en-GB,zh;q=0.9")), Language::English);
        assert_eq!(of(None, Some("de")), Language::English);
        assert_eq!(of(None, None), Language::English);
    }

    #[test]
    fn a_message_without_its_translation_is_found() {
        assert!(!is_translated("Nexus at {site} is down.", "Nexus at {site} is down."));
        assert!(!is_translated("Down", ""));
        assert!(!is_translated("Run {run} is stuck", "运行 {run} is still being stuck"));
        assert!(is_translated("Nexus at {site} is down.", "{site} 的 Nexus 已中断。"));
    }

    #[test]
    fn lengths_of_time_have_chinese_units() {
        assert_eq!(Language::Chinese.length(61_500), "1 分 01 秒");
        assert_eq!(Language::English.length(61_500), "1 min 01 s");
    }
}
