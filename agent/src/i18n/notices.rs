//! The titles and texts of notifications.

use understudy_core::{RunFacts, SiteNames};
use understudy_words::text::date_time;

use super::language::{Language, messages};

messages! {
    notice_title(pair, kind, site): "{pair}: {kind} (understudy at {site})", "{pair}：{kind}（understudy，{site}）";
    notice_critical: "needs attention", "严重告警";
    notice_page: "needs attention", "告警";
    notice_warning: "warning", "警告";
    notice_updated: "alert updated", "告警更新";
    notice_resolved: "resolved", "已恢复";
    notice_request: "approval needed", "待审批";
    notice_withdrawn: "request withdrawn", "审批已撤回";
    notice_answered: "request answered", "审批已答复";
    notice_verdict: "state changed", "状态变化";
    notice_run_started: "run started", "运行开始";
    notice_run_ended: "run ended", "运行结束";
    notice_test: "test", "测试";
    link_to_answer: "Review and answer", "查看并答复";
    link_to_page: "Open the page", "打开页面";
    not_notified(receiver): " (failed to notify {receiver})", "（未能通知 {receiver}）";
    test_text(pair, site):
        "{pair}: this is a test of understudy at {site}. Nothing has happened, and nothing is to be done",
        "{pair}：这是 {site} 的 understudy 发出的测试消息。没有发生故障，无需处理";
    alert_since(since, command, runbook):
        "Since {since}\nNext: `{command}`\nRunbook: {runbook}", "开始时间：{since}\n下一步：`{command}`\n值班手册：{runbook}";
    alert_resolved(length, since, cause):
        "Resolved after {length}. Since {since}, the alert was: {cause}.", "已恢复，持续了 {length}。\n原告警（开始于 {since}）：{cause}";
    event_withdrawn(request, why): "Approval request {request} was withdrawn: {why}", "审批请求 {request} 已撤回。详情：{why}";
    event_approved(by, request): "{by} approved {request}.", "{by} 已批准 {request}。";
    event_denied(by, request, reason): "{by} denied {request}: {reason}", "{by} 已拒绝 {request}：{reason}";
    event_started(run): "Run {run} has started.", "运行 {run} 已开始。";
    event_succeeded(run, details): "Run {run} has succeeded: {details}", "运行 {run} 已成功完成。详情：{details}";
    event_failed(run, details): "Run {run} has not succeeded: {details}", "运行 {run} 未能完成。详情：{details}";
    with_data_of(time): "Users get the data of {time}.", "用户将得到 {time} 的数据。";
    with_current_data: "Users keep the current data.", "用户继续使用当前数据。";
    run_has_succeeded(run): "Run {run} has succeeded.", "运行 {run} 已成功完成。";
    event_verdict(details): "The verdict has changed: {details}", "判定已改变。详情：{details}";
}

impl Language {
    /// What a run is for, who has started it, and with which data.
    pub(crate) fn run_facts(self, about: &RunFacts, sites: &SiteNames, has_failed: bool) -> String {
        let from = sites.remote.as_deref().unwrap_or(self.the_active_site());
        let to = sites.local.as_deref().unwrap_or(self.the_standby_site());
        let what = [self.run_kind(about.kind, from, to), self.authority_words(&about.authority)].join(self.colon());
        let data = about.data_wall_ms.filter(|_| !about.kind.is_isolated()).map(|ms| self.with_data_of(date_time(ms)));
        let data = if about.keeps_data { Some(self.with_current_data().into()) } else { data };
        [self.sentence(what)].into_iter().chain(data.filter(|_| !has_failed)).collect::<Vec<_>>().join(" ")
    }
}
