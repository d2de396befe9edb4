//! Messages in Simplified Chinese. The words of other programs and of operators are quoted unchanged.

use understudy_config::EventName;
use understudy_core::{Alert, AlertKind, Request, RequestKind, SiteNames};
use understudy_words::approval;
use understudy_words::catalogue::in_chinese;

use super::event::Event;
use crate::i18n::Language::Chinese;
use crate::i18n::alert_cause;

/// An alert that began at `since`; a resolved one if it has `lasted_ms`.
pub fn alert(alert: &Alert, since: &str, lasted_ms: Option<u64>) -> String {
    let cause = alert_cause(alert, Chinese);
    match lasted_ms {
        Some(ms) => format!("已恢复，持续了 {}。\n原告警（开始于 {since}）：{cause}", Chinese.length(ms)),
        None => {
            format!("{cause}\n{}开始时间：{since}\n下一步：`{}`\n{}", advice(alert), alert.command, runbook(alert.kind))
        }
    }
}

fn runbook(kind: AlertKind) -> String {
    format!("处理手册：{}", kind.runbook().replace("on-call.md", "zh-CN/on-call.md"))
}

/// What an outage means for the failover, as a line.
fn advice(alert: &Alert) -> String {
    match alert.state.as_str() {
        _ if alert.kind != AlertKind::Outage => String::new(),
        "here" => "没有可切换的站点，请就地修复。\n".into(),
        "moving" => "正在迁移服务。\n".into(),
        "requested" => "故障切换正在等待审批。\n".into(),
        "unrequested" => "当前没有待审批的请求，可以手动发起故障切换。\n".into(),
        "site up" => "站点本身正常，因此不会请求故障切换。请就地修复，或强制切换。\n".into(),
        state if state.starts_with("gate ") => format!("无法发起故障切换（{}）。\n", in_chinese(&alert.advice)),
        _ if alert.command.contains("--force") => {
            "无法确认整个站点已故障，因此不会请求故障切换。如确认站点已故障，请强制切换。\n".into()
        }
        _ => String::new(),
    }
}

/// An approval request.
///
/// - `data`: the time of the data that a takeover on a clone would serve.
/// - `copy`: how much of it was compared.
pub fn request(
    request: &Request,
    sites: &SiteNames,
    again: bool,
    [down, expires]: [&str; 2],
    data: Option<&str>,
    copy: Option<String>,
) -> String {
    let again = if again { "再次提醒：" } else { "" };
    let asked = match request.request_kind {
        RequestKind::Failover => format!("是否故障切换到 {}？", sites.local.as_deref().unwrap_or("备用站点")),
        RequestKind::Unfenced => {
            format!("未能确认 {} 已被隔离。是否仍要继续？", sites.remote.as_deref().unwrap_or("主用站点"))
        }
    };
    let mut lines = vec![format!("{again}{asked}"), format!("故障开始时间：{down}")];
    let prepared = if request.ready_since_wall_ms.is_some() { "已就绪" } else { "正在准备" };
    lines.extend(data.map(|data| format!("Nexus {prepared}，数据截至 {data}")));
    if !request.kind.only_routes() {
        let why = request.why_unknown.as_ref().map_or_else(String::new, |why| format!("（{}）", in_chinese(why)));
        lines.push(format!("可能丢失的数据：{}{why}", Chinese.loss(request.bound_at_expiry)));
    }
    let instead = request.bound_on_clone.map(|loss| Chinese.clone_loses_more(Chinese.loss(loss)));
    lines.extend(instead.map(|why| format!("将提升副本。{why}")));
    lines.extend(copy.map(|copy| format!("副本：{copy}")));
    let ttl = request.route_ttl_s.filter(|seconds| *seconds > 0);
    lines.extend(ttl.map(|ttl| format!("DNS 记录的 TTL 为 {ttl} 秒：切换后这段时间内，部分用户仍会访问原站点")));
    lines.extend(request.unproven.iter().map(|why| format!("未经验证：{}", in_chinese(why))));
    lines.extend(request.obstacles.iter().map(|one| format!("切换将会失败：{}", in_chinese(one))));
    lines.push(format!("如批准，请在 {expires} 之前执行：`{}`", approval::approve(request)));
    lines.push(runbook(AlertKind::Approval));
    lines.join("\n")
}

/// Any other event.
pub fn event(event: &Event) -> String {
    let (request, run, message) = (event.text("request"), event.text("run"), in_chinese(event.text("message")));
    match event.name {
        EventName::RequestVoid => format!("审批请求 {request} 已撤回。详情：{message}"),
        EventName::RequestAnswered if event.text("answer") == "approved" => {
            format!("{} 已批准 {request}。", event.text("by"))
        }
        EventName::RequestAnswered => format!("{} 已拒绝 {request}：{}", event.text("by"), event.text("reason")),
        EventName::RunStarted => format!("运行 {run} 已开始。"),
        EventName::RunEnded if event.body["succeeded"] == true => format!("运行 {run} 已成功完成。详情：{message}"),
        EventName::RunEnded => format!("运行 {run} 未能完成。详情：{message}"),
        EventName::Verdict => format!("判定已改变。详情：{message}"),
        EventName::Page | EventName::Recovered | EventName::Request => message,
    }
}
