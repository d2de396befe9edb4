//! What the daemon says in English, in Chinese: values of conditions, details of probes and steps, the account of a run.
//!
//! In: a sentence from the journal, from the core or from a probe. Out: the same for a reader of Chinese, or as it was said, marked as
//! English, if it is not known here. Start reading at [`said`].

use maud::{Markup, html};
use understudy_words::text::one_line;

use super::texts::{Language, fill};

/// A text that the daemon has said, for this reader.
pub fn said(text: &str, language: Language) -> Markup {
    match language {
        Language::English => html! { (one_line(text)) },
        Language::Chinese => match chinese(text) {
            Some(chinese) => html! { (one_line(&chinese)) },
            None => html! { span lang="en" { (one_line(text)) } },
        },
    }
}

/// The same inside a sentence of ours.
pub fn told(text: &str, language: Language) -> String {
    let chinese = if language == Language::Chinese { chinese(text) } else { None };
    chinese.unwrap_or_else(|| text.to_owned())
}

/// The text in Chinese, if all of it is known.
fn chinese(text: &str) -> Option<String> {
    let whole = |(english, chinese): &(&str, &str)| {
        // Two sentences are no name.
        let names = values(text, english).filter(|names| !names.iter().any(|name| name.contains("; ")))?;
        let names: Vec<String> = names.into_iter().map(|name| name.replacen("token ", "令牌 ", 1)).collect();
        Some(fill(chinese, &names.iter().map(String::as_str).collect::<Vec<_>>()))
    };
    let framed = |(english, chinese): &(&str, &str)| {
        let parts = values(text, english)?.into_iter().map(part).collect::<Option<Vec<_>>>()?;
        Some(fill(chinese, &parts.iter().map(String::as_str).collect::<Vec<_>>()))
    };
    let several = || {
        let parts = text.contains("; ").then(|| text.split("; ").map(self::chinese).collect::<Option<Vec<_>>>())??;
        Some(parts.join("；"))
    };
    FRAMES.iter().find_map(framed).or_else(|| PHRASES.iter().find_map(whole)).or_else(several)
}

/// A sentence inside another one, or a name.
fn part(text: &str) -> Option<String> {
    chinese(text).or_else(|| (!text.contains(' ')).then(|| text.to_owned()))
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

/// Sentences around names, numbers and what people have written, which stay as they are.
const PHRASES: &[(&str, &str)] = &[
    // Readings and verdicts.
    ("Up", "正常"),
    ("Suspect", "可疑"),
    ("SiteDown", "站点中断"),
    ("ServiceDown", "服务中断"),
    ("StorageDown", "存储中断"),
    ("Blind", "无法判断"),
    // Why a reading is not Up.
    ("refused", "连接被拒绝"),
    ("reset", "连接被重置"),
    ("timed out", "超时"),
    ("server error", "服务器错误"),
    ("wrong identity", "身份不符"),
    ("not writable", "不可写"),
    ("system check failed", "系统检查失败"),
    ("canary refused", "探测文件被拒绝"),
    ("canary damaged", "探测文件损坏"),
    ("storage silent", "存储无响应"),
    ("program says down", "程序报告中断"),
    ("wrong answer", "应答不符"),
    ("not read yet", "尚未读取"),
    ("stale", "已过时"),
    ("late", "迟到"),
    ("unauthorized", "未授权"),
    ("forbidden", "无权限"),
    ("tls", "TLS 错误"),
    ("local dns", "本地 DNS 故障"),
    ("no route from here", "从此处不可达"),
    ("unparsable", "无法解析"),
    ("too large", "过大"),
    ("no advance", "没有进展"),
    ("tool missing", "缺少工具"),
    ("local fault", "本地故障"),
    ("bad signature", "签名无效"),
    ("witness blind", "见证者自检失败"),
    ("starting", "正在启动"),
    ("no vote", "不计入"),
    ("unmapped", "未归类"),
    ("probe {0}", "探测 {0}"),
    ("witness {0}", "见证者 {0}"),
    // Details of probes.
    ("no answer within {0}", "{0} 内没有应答"),
    ("no connection within {0}", "{0} 内未能建立连接"),
    ("{0} did not end within {1} and was killed", "{0} 在 {1} 内未结束，已被终止"),
    ("Connection refused (os error 111)", "连接被拒绝"),
    ("Connection reset by peer (os error 104)", "连接被对方重置"),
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
    // Conditions.
    ("verdict", "判定"),
    ("mode", "模式"),
    ("pause", "暂停"),
    ("recovery block", "恢复锁定"),
    ("witness", "见证者"),
    ("blast radius", "影响范围"),
    ("rpo", "RPO（数据丢失上限）"),
    ("readiness", "准备情况"),
    ("lease", "租约"),
    ("role", "角色"),
    ("approval", "批准"),
    ("SiteDown, needs SiteDown", "站点中断，满足要求"),
    ("Up, needs SiteDown", "正常，需要：站点中断"),
    ("Suspect, needs SiteDown", "可疑，需要：站点中断"),
    ("ServiceDown, needs SiteDown", "服务中断，需要：站点中断"),
    ("StorageDown, needs SiteDown", "存储中断，需要：站点中断"),
    ("Blind, needs SiteDown", "无法判断，需要：站点中断"),
    ("confirm", "询问操作员"),
    ("auto", "自动执行"),
    ("observe; set `mode: confirm` and reload to leave observe", "仅观察；设置 `mode: confirm` 并重新加载即可退出"),
    ("not paused", "未暂停"),
    ("no run is open", "没有进行中的运行"),
    ("run {0} is open", "运行 {0} 正在进行"),
    ("{0} is active", "{0} 处于活动状态"),
    ("{0} is active already", "{0} 已处于活动状态"),
    ("{0} is ready", "{0} 已就绪"),
    ("{0} was not checked yet", "{0} 尚未检查"),
    ("ours for {0} s", "由本守护进程持有，还有 {0} 秒"),
    ("held by {0}, until that daemon ends", "由 {0} 持有，直到该守护进程结束"),
    ("possible loss unknown, limit {0} s", "可能丢失：未知，上限 {0} 秒"),
    ("possible loss {0} s, limit {1} s", "可能丢失 {0} 秒，上限 {1} 秒"),
    ("no sign of life for {0} s; the last came from {1}", "{0} 秒内没有存活迹象；最近一次来自 {1}"),
    ("{0} s more of hold-down, {1} of {2} rounds witnessed", "确认等待还需 {0} 秒，已确认 {1}/{2} 轮"),
    ("{0} s of hold-down, witnessed without a break", "连续 {0} 秒的确认等待"),
    ("at least {0} domains go Down; not Down are: {1}", "至少 {0} 个领域中断；尚未中断的有：{1}"),
    ("every signal keeps its state for {0} s: one is flapping", "所有信号保持 {0} 秒不变：有一个在波动"),
    // The account of a run.
    ("hold-down started", "确认等待开始"),
    ("hold-down: round {0} witnessed, {1} s", "确认等待：第 {0} 轮已确认，{1} 秒"),
    ("quorum Down, no sign of life, hold-down complete", "多数中断，没有存活迹象，确认等待完成"),
    ("gates checked at {0}: {1} open, {2} closed", "{0} 时检查条件：满足 {1}，未满足 {2}"),
    ("run {0} started, {1} steps", "运行 {0} 开始，共 {1} 步"),
    ("run {0} succeeded", "运行 {0} 成功"),
    ("{0} is now active", "{0} 现在处于活动状态"),
    ("{0} approved {1} at {2}, accepting an unconfirmed fence: {3}", "{0} 于 {2} 批准 {1}，并接受未确认的隔离：{3}"),
    ("{0} approved {1} at {2}", "{0} 于 {2} 批准 {1}"),
    ("{0} denied {1} at {2}: {3}", "{0} 于 {2} 拒绝 {1}：{3}"),
    ("{0} approved {1}", "{0} 批准 {1}"),
    ("{0} denied {1}: {2}", "{0} 拒绝 {1}：{2}"),
    ("fencing is confirmed", "隔离已确认"),
    ("fencing is not confirmed, which {0} accepted", "隔离未确认，{0} 已接受"),
    ("{0} accepted that fencing of {1} is not confirmed: {2}", "{0} 接受 {1} 的隔离未确认：{2}"),
    ("token {0}", "令牌 {0}"),
    ("at most {0}, by the last check before the promotion", "最多 {0}，按提升前的最后检查"),
    ("none: Nexus is stopped before its last data is copied", "无：先停止 Nexus，再复制最后的数据"),
    ("at most {0}", "最多 {0}"),
    (
        "question {0}: Start the failover to {1}? Possible loss: {2}",
        "问题 {0}：是否启动到 {1} 的故障切换？可能丢失：{2}",
    ),
    ("automatic failover is blocked until an operator allows it", "自动故障切换已锁定，直到操作员允许"),
    ("failover to {0} under way (run {1}), epoch {2}", "正在故障切换到 {0}（运行 {1}），纪元 {2}"),
    ("{0} is active, epoch {1}", "{0} 处于活动状态，纪元 {1}"),
    ("not done", "未执行"),
    ("{0} noted {1}", "{0} 记下 {1}"),
    ("{0} started", "{0} 开始"),
    ("{0} done", "{0} 完成"),
    // Data.
    ("{0}: snapshot {1}, taken at an unknown time", "{0}：快照 {1}，生成时间未知"),
    ("{0}: snapshot {1}, taken at {2}", "{0}：快照 {1}，生成于 {2}"),
    ("{0}: recovery point, taken at {1}", "{0}：恢复点，生成于 {1}"),
    ("{0}: no known snapshot", "{0}：没有已知的快照"),
];

/// Sentences around other sentences of these tables.
const FRAMES: &[(&str, &str)] = &[
    ("not confirmed: {0}", "未确认：{0}"),
    ("NOT CONFIRMED: {0}", "未确认：{0}"),
    ("Down({0})", "中断（{0}）"),
    ("Unknown({0})", "未知（{0}）"),
    ("probe {0}: {1} → {2}", "探测 {0}：{1} → {2}"),
    ("verdict {0} → {1}: {2}", "判定 {0} → {1}：{2}"),
    ("{0} done: {1}", "{0} 完成：{1}"),
    ("the promotion may be forced: {0}", "可以强制提升：{0}"),
    ("succeeded, {0}", "成功，{0}"),
    ("{0} (the last complete one: a newer one is being copied)", "{0}（最后一个完整的快照：更新的快照正在复制）"),
];

#[cfg(test)]
mod tests {
    use understudy_core::ImagePoint;
    use understudy_words::text::data_words;

    use super::*;

    #[test]
    fn values_stand_where_the_template_has_places() {
        assert_eq!(values("run nexus-1 is open", "run {0} is open"), Some(vec!["nexus-1"]));
        assert_eq!(
            values("a: snapshot 4, taken at 9:00", "{0}: snapshot {1}, taken at {2}"),
            Some(vec!["a", "4", "9:00"])
        );
        for other in ["run nexus-1 is over", "run  is open", "is open", ""] {
            assert_eq!(values(other, "run {0} is open"), None, "{other}");
        }
        assert_eq!(values("not paused", "not paused"), Some(vec![]));
    }

    #[test]
    fn what_is_not_known_stays_as_it_was_said_and_is_marked() {
        let shown = |text| said(text, Language::Chinese).into_string();

        assert_eq!(shown("gz is active"), "gz 处于活动状态");
        assert_eq!(shown("gz is active; not paused"), "gz 处于活动状态；未暂停");
        assert_eq!(
            shown("gz is active; <pump> 3 is off"),
            "<span lang=\"en\">gz is active; &lt;pump&gt; 3 is off</span>"
        );
        assert_eq!(said("gz is active", Language::English).into_string(), "gz is active");
    }

    #[test]
    fn a_snapshot_is_named_in_chinese_during_a_copy_and_without_a_time() {
        for (source_time_ms, mid_sync) in [(Some(0), false), (Some(0), true), (None, false), (None, true)] {
            let point =
                ImagePoint { image: "1/2".into(), newest_complete: None, snapshot: Some(4), source_time_ms, mid_sync };

            let shown = told(&data_words(&point), Language::Chinese);

            assert!(!shown.contains(|letter: char| letter.is_ascii_lowercase()), "{shown}");
        }
    }

    #[test]
    fn both_languages_have_the_same_places() {
        for (english, chinese) in PHRASES.iter().chain(FRAMES) {
            let places: Vec<String> = (0..english.matches('{').count()).map(|n| format!("{{{n}}}")).collect();
            assert_eq!(english.split('{').count(), chinese.split('{').count(), "{english}");
            assert!(places.iter().all(|place| english.contains(place) && chinese.contains(place)), "{english}");
        }
    }
}
