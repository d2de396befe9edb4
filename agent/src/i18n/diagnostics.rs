//! Free text that steps and probes have reported, as the journal stores it.
//!
//! It has no key, so the common texts are recognized by their wording. Any other is shown as a quotation, marked as English.
//! Nothing that the web UI says by itself passes through here.

use maud::{Markup, html};
use understudy_words::text::one_line;

use super::language::Language;

/// A text of a step or a probe, translated if it is known.
pub fn diagnostic(text: &str, language: Language) -> Markup {
    match translated(text, language) {
        Some(text) => html! { (one_line(&text)) },
        None => html! { samp lang="en" title=(language.diagnostic()) { (one_line(text)) } },
    }
}

/// The text in `language`, if all of it is known.
pub fn translated(text: &str, language: Language) -> Option<String> {
    if language == Language::English || text.is_empty() {
        return Some(text.to_owned());
    }
    let known = |text: &str| {
        PATTERNS.iter().find_map(|(english, chinese)| {
            // Two sentences are no name.
            let names = values(text, english).filter(|names| !names.iter().any(|name| name.contains("; ")))?;
            Some(fill(chinese, &names))
        })
    };
    known(text).or_else(|| Some(text.split("; ").map(known).collect::<Option<Vec<_>>>()?.join("；")))
}

/// `template` with `values` in place of their numbers.
fn fill(template: &str, values: &[&str]) -> String {
    let mut parts = template.split('{');
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for (number, rest) in parts.filter_map(|part| part.split_once('}')) {
        filled.extend(number.parse::<usize>().ok().and_then(|n| values.get(n).copied()));
        filled.push_str(rest);
    }
    filled
}

/// What stands in `text` at the places of `template`, if the rest of it is the same. Its places are numbered in their order.
fn values<'a>(text: &'a str, template: &str) -> Option<Vec<&'a str>> {
    let mut parts = template.split('{').map(|part| part.split_once('}').map_or(part, |(_, fixed)| fixed));
    let mut rest = text.strip_prefix(parts.next()?)?;
    let (mut found, mut parts) = (Vec::new(), parts.peekable());
    while let Some(fixed) = parts.next() {
        let end = if parts.peek().is_none() { rest.len().checked_sub(fixed.len())? } else { rest.find(fixed)? };
        let value = rest.get(..end).filter(|value| !value.is_empty())?;
        rest = rest[end..].strip_prefix(fixed)?;
        found.push(value);
    }
    rest.is_empty().then_some(found)
}

const PATTERNS: &[(&str, &str)] = &[
    // Details of probes.
    ("no answer within {0}", "{0} 内没有应答"),
    ("no connection within {0}", "{0} 内未能建立连接"),
    ("{0} did not end within {1} and was killed", "{0} 在 {1} 内未结束，已被终止"),
    ("Connection refused (os error 111)", "连接被拒绝"),
    ("Connection reset by peer (os error 104)", "连接被对方重置"),
    // Why a run or an attempt was cancelled.
    ("nothing points to an outage any more", "已没有故障迹象"),
    ("an outage is suspected", "怀疑发生了故障"),
    ("called off", "已中止"),
    // Details of steps.
    ("quorum Down in new readings; no sign of life", "新的读取仍显示多数中断；没有存活迹象"),
    (
        "workload of {0}: its API server refused the connection {1} times in a row, which proves nothing",
        "{0} 的工作负载：其 API 服务器连续 {1} 次拒绝连接，这不能证明任何事",
    ),
    ("rbd-mirror left running", "rbd-mirror 保持运行"),
    ("rbd-mirror was left running", "rbd-mirror 一直在运行"),
    ("blocklisted {0}", "已封锁 {0}"),
    ("no watcher left", "没有剩余的观察者"),
    ("{0} addresses off the blocklist", "解除封锁 {0} 个地址"),
    ("{0} is primary: its promote ended with exit 0", "{0} 已是主镜像：提升成功结束"),
    ("Nexus {0} is ready", "Nexus {0} 已就绪"),
    ("pod {0} Running", "Pod {0} 正在运行"),
    ("{0} is in sync at snapshot {1}", "{0} 已同步到快照 {1}"),
    ("{0} created, {1} already correct, {2} corrected", "新建 {0}，原已正确 {1}，已修正 {2}"),
    ("bound {0} to {1}", "{0} 已绑定到 {1}"),
    ("{0} kept", "保留 {0}"),
    ("promoting {0} for {1} s", "正在提升 {0}，已 {1} 秒"),
    ("a new mirror snapshot", "新的镜像快照"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_stand_where_the_template_has_places() {
        assert_eq!(values("bound a to b", "bound {0} to {1}"), Some(vec!["a", "b"]));
        for other in ["run nexus-1 is over", "run  is open", "is open", ""] {
            assert_eq!(values(other, "run {0} is open"), None, "{other}");
        }
        assert_eq!(fill("{1} and {0}", &["{1}", "b"]), "b and {1}");
    }

    #[test]
    fn a_known_text_is_translated_and_any_other_is_quoted() {
        let shown = |text| diagnostic(text, Language::Chinese).into_string();

        assert_eq!(shown("blocklisted 10.0.0.1; no watcher left"), "已封锁 10.0.0.1；没有剩余的观察者");
        let unknown = shown("no watcher left; <pump> 3 is off");
        assert!(unknown.starts_with("<samp lang=\"en\"") && unknown.contains("no watcher left; &lt;pump&gt;"));
        assert_eq!(diagnostic("no watcher left", Language::English).into_string(), "no watcher left");
    }

    #[test]
    fn both_languages_have_the_same_places() {
        for (english, chinese) in PATTERNS {
            let places: Vec<String> = (0..english.matches('{').count()).map(|n| format!("{{{n}}}")).collect();
            assert_eq!(english.split('{').count(), chinese.split('{').count(), "{english}");
            assert!(places.iter().all(|place| english.contains(place) && chinese.contains(place)), "{english}");
        }
    }
}
