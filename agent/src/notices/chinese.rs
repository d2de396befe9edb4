//! Messages in Simplified Chinese. The words of other programs and of operators are quoted unchanged.

use understudy_config::EventName;
use understudy_core::{Alert, AlertKind};
use understudy_words::catalogue::in_chinese;

use super::event::Event;
use crate::i18n::Language::Chinese;
use crate::i18n::alert_cause;

/// An alert that began at `since`; a resolved one if it has `lasted_ms`.
pub fn alert(alert: &Alert, since: &str, lasted_ms: Option<u64>) -> String {
    let cause = alert_cause(alert, Chinese);
    let advice =
        if alert.advice.is_empty() { String::new() } else { Chinese.sentence(in_chinese(&alert.advice)) + "\n" };
    match lasted_ms {
        Some(ms) => format!("已恢复，持续了 {}。\n原告警（开始于 {since}）：{cause}", Chinese.length(ms)),
        None => format!(
            "{cause}\n{advice}开始时间：{since}\n下一步：`{}`\n值班手册：{}",
            alert.command,
            runbook(alert.kind)
        ),
    }
}

/// The section of an alert in the Chinese runbook.
pub fn runbook(kind: AlertKind) -> String {
    kind.runbook().replace("on-call.md", "zh-CN/on-call.md")
}

/// Any other event.
pub fn event(event: &Event) -> String {
    let (request, run, message) = (event.text("request"), event.text("run"), in_chinese(event.text("message")));
    match event.name {
        EventName::RequestVoid => format!("审批请求 {request} 已撤回。详情：{message}"),
        EventName::RequestAnswered if event.text("answer") == "approved" => {
            format!("{} 已批准 {request}。", event.text("by"))
        }
        EventName::RequestAnswered if let Some(ms) = event.body["for_ms"].as_u64() => {
            Chinese.put_off_by(event.text("by"), request, Chinese.rounded(ms), event.text("reason"))
        }
        EventName::RequestAnswered => format!("{} 已拒绝 {request}：{}", event.text("by"), event.text("reason")),
        EventName::RunStarted => format!("运行 {run} 已开始。"),
        EventName::RunEnded if event.body["succeeded"] == true => format!("运行 {run} 已成功完成。详情：{message}"),
        EventName::RunEnded => format!("运行 {run} 未能完成。详情：{message}"),
        EventName::Verdict => format!("判定已改变。详情：{message}"),
        EventName::Page | EventName::Recovered | EventName::Request => message,
    }
}
