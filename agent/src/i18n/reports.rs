//! The texts of the report of a run and of the report of a period.

use understudy_core::{ANY_LOSS, Actor, Answer, Authority, COPY, ImagePoint, LossBound, NO_REASON, RunKind};
use understudy_words::text::date_time;

use super::language::{Language, messages};

messages! {
    outcome_under_way: "under way", "进行中";
    outcome_succeeded: "succeeded", "成功";
    outcome_stuck: "stuck", "卡住";
    outcome_stopped: "stopped", "已取消";
    outcome_abandoned: "abandoned", "已放弃";
    outcome_open: "open", "待答复";
    outcome_approved: "approved", "已批准";
    outcome_denied: "denied", "已拒绝";
    outcome_void: "void", "已失效";
    outcome_ongoing: "ongoing", "未恢复";
    outcome_resolved: "resolved", "已恢复";
    colon: ": ", "：";
    semicolon: "; ", "；";
    done_active(site): "{site} is now active", "{site} 现在是主用站点";
    done_returned(site): "the service is back at {site}", "服务已切回 {site}";
    done_drill: "the drill has passed", "演练已通过";
    fence_not_confirmed: "Fencing not confirmed", "隔离未确认";
    targets_and_results: "Targets and results", "目标与结果";
    target_column: "Target", "目标";
    result_column: "Result", "结果";
    recovery_time: "Time to recover (RTO)", "恢复时间（RTO）";
    data_loss: "Data loss (RPO)", "数据丢失（RPO）";
    target_met: "met", "达标";
    target_missed: "missed", "未达标";
    authority: "Authority", "授权";
    fencing: "Fencing", "隔离";
    fence_confirmed(time): "confirmed at {time}", "已于 {time} 确认";
    not_confirmed: "NOT CONFIRMED", "未确认";
    the_old_site: "the old site", "原站点";
    by_last_check(loss): "{loss}, by the last check before the promotion", "{loss}，按提升前的最后检查";
    expected_after_drill(time): "about {time}, estimated from this drill", "约 {time}，根据本次演练估算";
    overlap_not_seen: "not seen", "未发现";
    overlap_seen(time): "seen for up to {time} of that", "其中观察到的最多为 {time}";
    overlap_seen_so_far(time): "seen for at least {time} of that", "其中观察到的至少为 {time}";
    overlap_at_most(time, site, seen): "possible for at most {time}, while {site} was not known to be fenced; {seen}", "在未确认 {site} 已隔离期间，最多可能持续 {time}；{seen}";
    overlap_goes_on(since, site, seen): "possible from {since} until {site} is fenced; {seen}", "可能从 {since} 持续到 {site} 被隔离为止；{seen}";
    no_loss_found(site): "none found at {site}", "在 {site} 未发现丢失";
    with_clock_error(time, error): "{time} ± {error}, because the clocks differed", "{time} ± {error}（时钟存在偏差）";
    loss_found(time, site, count): "{time}; uploads that only {site} had: {count}", "{time}；仅存在于 {site} 的上传：{count} 个";
    loss_by_case(down, site, cut): "at most {down} if {site} was down; {cut} until the takeover if only the link was cut", "如果 {site} 确已中断，最多 {down}；如果只是链路中断，到接管为止{cut}";
    accepted_with_margin(seen, limit): "{seen} at the decision; it was allowed to grow to {limit} until the takeover", "决定时{seen}；允许其在接管前增长到 {limit}";
    was_skipped(step): "step {step} was skipped", "步骤 {step} 已被跳过";
    found_by_return: "At the return", "切回时";
    old_site_wrote(time, site): "{time}. When it was last asked, {site} TOOK WRITES", "{time}。最后一次询问时，{site} 仍在接受写入";
    old_site_read_only(time, site): "{time}. When it was last asked, {site} was read-only", "{time}。最后一次询问时，{site} 为只读";
    old_site_silent(time, site): "{time}. When it was last asked, {site} did not answer; users who can reach it may upload there", "{time}。最后一次询问时，{site} 没有应答；能访问它的用户仍可能向其上传";
    old_site_unclear(time, site): "{time}. When it was last asked, {site} did not say whether it takes writes", "{time}。最后一次询问时，{site} 未表明是否接受写入";
    published_after: "Published after", "发布用时";
    part_of_verify(time): "{time}, as a part of verify", "{time}（计入验证步骤）";
    fence_not_done: "not done", "未执行";
    loss_accepted: "Loss accepted", "接受的丢失量";
    any_loss: "any", "不限";
    any_amount: "any amount", "不限";
    no_loss: "none: Nexus is stopped before its last data is copied", "无：先停止 Nexus，再复制最后的数据";
    data_snapshot(image, snapshot, time): "{image}: snapshot {snapshot}, taken at {time}", "{image}：快照 {snapshot}，生成于 {time}";
    data_point(image, time): "{image}: recovery point, taken at {time}", "{image}：恢复点，生成于 {time}";
    data_copy(time): "copy as of {time}", "副本时间：{time}";
    unknown_time: "an unknown time", "未知时间";
    warning: "Warning", "警告";
    critical: "Critical", "严重";
    evidence: "Evidence", "证据";
    answer: "Answer", "答复";
    by_token(name): "{name} (token)", "{name}（令牌）";
    by_link(address): "the holder of the link, from {address}", "链接持有者（来自 {address}）";
    by_schedule: "the schedule", "定时计划";
    by_witness(witness): "automatic, with witness {witness}", "自动（见证者 {witness}）";
    approved_by(by, request): "{by} approved {request}", "{by} 批准了 {request}";
    denied_by(by, request, reason): "{by} denied {request}: {reason}", "{by} 拒绝了 {request}：{reason}";
    put_off_by(by, request, time, reason): "{by} put {request} off for {time}: {reason}", "{by} 将 {request} 推迟了 {time}：{reason}";
    forced_by(by, reason): "forced by {by}: {reason}", "由 {by} 强制执行：{reason}";
    commanded_by(by, reason): "ordered by {by}: {reason}", "由 {by} 发起：{reason}";
    by_nobody: "nobody yet: the run only prepares", "尚无：运行仅在准备";
    accepting_unfenced(reason): ", accepting an unconfirmed fence: {reason}", "，并接受未确认的隔离：{reason}";
    accepting_loss(loss): ", accepting a loss of {loss}", "，并接受丢失量：{loss}";
    doubt_accepted_by(by): "accepted by {by}", "由 {by} 接受";
    no_reason: "no reason given", "未填写原因";

    report_headline(run, pair, outcome): "run {run} of pair {pair}: {outcome}", "配对 {pair} 的运行 {run}：{outcome}";
    target_columns: "|target|result|", "|目标|结果|";
    against_target(result, target, verdict): "{verdict}: {result} (target {target})", "{verdict}：{result}（目标 {target}）";
    duration_title: "duration", "用时";
    timeline_title: "timeline", "时间线";
    duration_columns: "|after|took|tries|", "|开始于|用时|尝试次数|";
    detection_row: "Detect the outage", "发现故障";
    decision_row: "Wait for an operator, in all", "等待人工处理（合计）";
    prepared_ahead: "before the approval", "在批准之前";
    detection_stage: "detection|from the start of the outage until it was known", "发现|从故障开始到确认故障";
    decision_stage: "decision|from then until the start of the run, and each later wait for an operator", "决定|从那时到运行开始，以及之后每次等待人工处理";
    run_stage(waits): "run|from the start of the run until its end{waits}", "运行|从运行开始到结束{waits}";
    without_waits: ", without those waits", "，不含上述等待";
    total_stage: "total|from the start of the outage until the end of the run", "总计|从故障开始到运行结束";
    report_has_more: "With --verbose, the report has the evidence, the result of each step and the timeline.", "加 --verbose 可查看证据、每个步骤的结果和时间线。";

    lost_artifacts: "What was lost", "丢失的内容";
    damaged_title: "Artifacts that are listed but have lost their content", "仍在列表中但内容已丢失的制品";
    only_old_title(site): "Uploads that only {site} has", "仅存在于 {site} 的上传";
    list_pending: "Not known yet. The daemon adds the list as soon as it can be read.", "尚未得知。一旦可以读取，守护进程会补充该列表。";
    list_summary(found, checked, time): "{found} of {checked} recent artifacts, checked at {time}", "最近的 {checked} 个制品中有 {found} 个，检查于 {time}";
    list_unnamed(count): "up to {count} more are damaged and have lost their names", "另有最多 {count} 个已损坏且名称丢失";
    list_unverified(count): "{count} more could not be compared, because Nexus has no checksum for them or fails to read them", "另有 {count} 个无法比较，因为 Nexus 没有其校验和或无法读取它们";
    at_least(time): "at least {time}", "至少 {time}";
    list_uploaded_again(count): "{count} more were uploaded again", "另有 {count} 个已重新上传";
    list_changed_since(count): "{count} more had arrived, and were deleted or replaced since", "另有 {count} 个曾已到达，之后被删除或替换";
    list_may_grow: "that site still took uploads, so there may be more", "当时该站点仍在接受上传，因此可能还有更多";
    list_came_late: "a return had begun, or that site had another Nexus, so more may have been lost", "当时切回已开始，或该站点运行的是另一个 Nexus，因此可能丢失了更多";
    undone_title: "Uploads since the recovery point", "恢复点之后的上传";
    undone_may_grow: "those between this check and the stop of Nexus were undone too, and the pinned point keeps all", "从本次检查到 Nexus 停止之间的上传也已撤销，固定的恢复点保留了全部上传";
    undone_not_listed: "They were not listed. “understudy inspect” opens the pinned point that keeps them.", "未能列出。可用 “understudy inspect” 打开保留这些上传的固定恢复点。";
    list_cut(count): "{count} more are not listed", "另有 {count} 项未列出";
    repository: "Repository", "仓库";
    path: "Path", "路径";

    period_title(period): "Protection report {period}", "保护状况报告 {period}";
    period_range(from, to): "From {from} to {to}", "自 {from} 至 {to}";
    period_empty: "The journal has no records for this period.", "日志中没有该期间的记录。";
    period_link: "Report of this month", "本月报告";
    time_protected: "Time protected", "受保护时间";
    of_observed(share, time): "of the {time} that were observed; {share} of the whole period", "按已监控的 {time}计算；占整个期间的 {share}";
    states_of_outage: "An outage lasts from its first failed reading until users are served again. It is spread over the states At risk, Down and Moving. Two writers counts only what was seen; the report of a failover has the possible time.", "故障从第一次探测失败开始，到用户恢复访问为止。这段时间分别计入“有风险”“服务中断”和“切换中”。“双写”只计入观察到的时间，可能的时长见故障切换报告。";
    time_up: "Time up", "正常时间";
    outages: "Outages", "故障";
    time_down: "Time in outages", "故障总时长";
    drills_passed: "Drills passed", "演练通过";
    part_of(part, all): "{part} of {all}", "{part}／{all}";
    time_by_state: "Time by state", "各状态时间";
    loss_chart: "Highest possible loss of each day, while the active site was up", "主用站点正常期间，每日最大的可能丢失量";
    loss_chart_words(worst, days): "The highest value was {worst}. Days above the target: {days}. The loss of a failover is listed with it below.", "最高值为 {worst}。超出目标的天数：{days}。故障切换的丢失量见下方相应条目。";
    failovers_and_moves: "Failovers, planned moves and restores", "故障切换、计划切换与还原";
    drills: "Drills", "演练";
    approvals: "Approvals", "审批";
    none_in_period: "None in this period.", "该期间内没有。";
    when: "When", "时间";
    lasted: "Duration", "持续时间";
    ready_after: "Nexus ready after", "Nexus 就绪用时";
    record_column: "Record", "记录";
    proof: "Journal range", "日志范围";
    proof_words(first, last): "This report was made from records {first} to {last}, whose hash chain was verified. “understudy journal verify” checks them again.", "本报告依据日志记录 {first} 至 {last} 生成，其哈希链已通过校验。可用 “understudy journal verify” 再次校验。";
    hash_of(record): "SHA-256 of record {record}", "记录 {record} 的 SHA-256";
}

impl Language {
    /// Who has acted.
    pub(crate) fn actor(self, by: &Actor) -> String {
        self.person(&by.to_string())
    }

    /// Who `by` of the journal is: `token maria`, `user maria`, `uid 0 (maria)` or `link from ADDRESS`.
    pub(crate) fn person(self, by: &str) -> String {
        match by.split_once(' ') {
            _ if Actor::from(by) == Actor::Schedule => self.by_schedule().into(),
            Some(("token", name)) => self.by_token(name),
            Some(("user", name)) => name.into(),
            Some(("link", from)) => self.by_link(from.trim_start_matches("from ")),
            Some(("uid", _)) => understudy_words::people::for_people(by),
            _ => by.into(),
        }
    }

    /// The reason that somebody has given.
    pub(crate) fn given_reason(self, reason: &str) -> &str {
        if reason == NO_REASON { self.no_reason() } else { reason }
    }

    pub(crate) fn authority_words(self, authority: &Authority) -> String {
        match authority {
            Authority::Automatic { witness } => self.by_witness(witness),
            Authority::Approved { request, by } => self.approved_by(self.person(by), request),
            Authority::Forced { by, reason } => self.forced_by(self.person(by), self.given_reason(reason)),
            Authority::Commanded { by, reason } => self.commanded_by(self.actor(by), self.given_reason(reason)),
            Authority::Unapproved => self.by_nobody().into(),
        }
    }

    /// An answer to `request`, with all that it accepts.
    pub(crate) fn answer_words(self, by: &str, request: &str, answer: &Answer) -> String {
        match answer {
            Answer::Denied { reason, for_ms: None } => {
                self.denied_by(self.person(by), request, self.given_reason(reason))
            }
            Answer::Denied { reason, for_ms: Some(ms) } => {
                self.put_off_by(self.person(by), request, self.rounded(*ms), self.given_reason(reason))
            }
            Answer::Approved { accept_unfenced, accept_loss_ms, reason } => {
                let mut words = self.approved_by(self.person(by), request);
                words.extend(reason.as_ref().map(|why| format!(" ({why})")));
                words.extend(accept_unfenced.as_ref().map(|why| self.accepting_unfenced(why)));
                words.extend(accept_loss_ms.map(|ms| match ms {
                    ANY_LOSS => self.accepting_loss(self.any_amount()),
                    ms => self.accepting_loss(self.length(ms)),
                }));
                words
            }
        }
    }

    pub(crate) fn accepted(self, loss: LossBound) -> String {
        if loss == LossBound::Infinite { self.any_loss().into() } else { self.loss(loss) }
    }

    /// What a run that succeeded has achieved, where its title does not say it.
    pub(crate) fn achieved(self, kind: RunKind, from: &str, to: &str) -> Option<String> {
        match kind {
            RunKind::Drill => Some(self.done_drill().into()),
            _ if kind.takes_over() => Some(self.done_active(to)),
            _ => kind.is_return().then(|| self.done_returned(from)),
        }
    }

    /// The data of one image that a takeover continues with.
    pub(crate) fn data_words(self, point: &ImagePoint) -> String {
        let time = point.source_time_ms.map_or(self.unknown_time().into(), date_time);
        match point.snapshot {
            _ if point.image.as_str() == COPY => self.data_copy(time),
            Some(snapshot) => self.data_snapshot(&point.image, snapshot, time),
            None if point.source_time_ms.is_some() => self.data_point(&point.image, time),
            None => format!("{}: {}", point.image, self.unknown()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_acted_is_named_as_a_person() {
        let named =
            ["token maria", "user li", "uid 0 (maria)", "uid 0", "uid 7"].map(|by| Language::English.person(by));

        assert_eq!(named, ["maria (token)", "li", "maria", "root", "uid 7"]);
    }
}
