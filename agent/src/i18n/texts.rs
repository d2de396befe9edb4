//! Every text of the page, in English and in Chinese, side by side.
//!
//! `{0}`, `{1}` … stand for names and numbers: [`fill`] sets them in. What probes, steps and operators have said is shown as it
//! was said.

use understudy_core::{DomainState, LossBound, Mode, RunKind, Step, Verdict};
use understudy_words::text::duration;

/// A language of the page.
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
        let wishes = asked.into_iter().chain(accepted.unwrap_or_default().split(','));
        wishes.filter_map(Self::named).next().unwrap_or(Language::English)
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

    /// A moment that is so long ago.
    pub fn time_ago(self, ms: u64) -> String {
        fill(self.ago(), &[&self.length(ms)])
    }

    /// What may be lost.
    #[must_use]
    pub fn loss(self, bound: LossBound) -> String {
        match bound {
            LossBound::AtMost(ms) => fill(self.at_most(), &[&self.length(ms)]),
            LossBound::Infinite => self.unknown().to_owned(),
        }
    }
}

/// `text` with `values` in the places of their numbers.
#[must_use]
pub fn fill(text: &str, values: &[&str]) -> String {
    let mut parts = text.split('{');
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (place, rest) = part.split_once('}').expect("each place is closed");
        filled.push_str(place.parse::<usize>().ok().and_then(|n| values.get(n)).expect("each place has its value"));
        filled.push_str(rest);
    }
    // A site without a name is "the active site", also where a sentence begins with it.
    if filled.starts_with("the ") {
        filled.replace_range(..1, "T");
    }
    filled
}

macro_rules! texts {
    ($($name:ident: $english:literal, $chinese:literal;)*) => {
        impl Language {
            $(pub(crate) fn $name(self) -> &'static str {
                match self {
                    Language::English => $english,
                    Language::Chinese => $chinese,
                }
            })*
        }

        #[cfg(test)]
        const TEXTS: &[(&str, &str)] = &[$(($english, $chinese),)*];
    };
}

texts! {
    // The frame.
    skip: "Skip to the content", "跳到正文";
    overview: "All pairs", "全部配对";
    this_language: "English", "中文";
    log_out: "Log out", "退出";
    as_of: "As of {0}", "截至 {0}";
    stale: "The daemon does not answer. This page shows the state of", "守护进程没有应答。本页显示的是此时的状态：";
    // The overview.
    counts: "Attention needed: {1} of {0}", "{0} 个配对中有 {1} 个需要关注";
    all_well: "All is well", "一切正常";
    needs_attention: "Needs attention", "需要关注";
    well: "Well", "正常";
    review: "Review and answer", "查看并答复";
    self_check_failed: "Self-check failed: failover is suspended.", "自检失败：故障切换已暂停。";
    undelivered: "Notifications are not delivered to {0}", "通知无法送达 {0}";
    // Verdicts, as a badge and as a sentence about the active site.
    badge_up: "Up", "正常";
    badge_suspect: "Suspect", "可疑";
    badge_service: "Nexus down", "Nexus 中断";
    badge_storage: "Storage down", "存储中断";
    badge_site: "Site down", "站点中断";
    badge_blind: "Not known", "无法判断";
    says_up: "{0} is up.", "{0} 运行正常。";
    says_suspect: "Something is wrong at {0}, or not yet known.", "{0} 有异常，或尚无法确定。";
    says_service: "Nexus at {0} is down. The site itself is up, so no failover starts.", "{0} 的 Nexus 已中断。站点本身正常，因此不会启动故障切换。";
    says_storage: "The Ceph storage of {0} is down. Its API server is up.", "{0} 的 Ceph 存储已中断，其 API 服务器正常。";
    says_site: "{0} is down.", "{0} 已中断。";
    says_blind: "The self-check of this daemon fails, so it does not judge {0}.", "本守护进程自检失败，因此不对 {0} 作判断。";
    not_up: "Not up: {0}.", "未正常的探测：{0}。";
    since: "for {0}", "已持续 {0}";
    not_ready: "Not ready for a failover", "尚未做好故障切换准备";
    ready: "Ready for a failover", "已做好故障切换准备";
    copy_in_doubt: "A copy may lack data", "副本可能缺少数据";
    half_way: "A run was abandoned half-way: an operator must act", "一次运行中途放弃：需要人工处理";
    alerts: "Open alerts", "未恢复的告警";
    held_back: "silenced", "已静默";
    silenced: "Silenced by {0} until {1}: {2}", "已由 {0} 静默至 {1}：{2}";
    would_fail: "It would fail", "将会失败";
    outage: "Outage", "故障";
    paused: "Paused by {0}: {1}", "已由 {0} 暂停：{1}";
    // Runs.
    run_failover: "Failover to {0}", "故障切换到 {0}";
    run_reroute: "Users are routed to {0}", "将用户引导到 {0}";
    run_drill: "Drill at {0}", "在 {0} 演练";
    run_return: "Return to {0}", "切回 {0}";
    run_switchover: "Switchover to {0}", "计划切换到 {0}";
    run_stay: "{0} becomes independent of the old copy", "{0} 脱离旧副本";
    run_reprotect: "{0} becomes the standby site again", "{0} 重新成为备用站点";
    run_prepares: "Nexus is being prepared at {0}", "正在 {0} 准备 Nexus";
    run_prepared: "Nexus is ready at {0}", "Nexus 已在 {0} 就绪";
    run_forward: "{0} of {1} steps done, {2}", "已完成 {0}/{1} 步，用时 {2}";
    run_stuck: "Stuck at: {0}. An operator must act.", "卡在：{0}。需要人工处理。";
    run_stopping: "Being cancelled: {0}", "正在取消：{0}";
    run_succeeded: "Succeeded", "成功";
    run_stopped: "Cancelled: {0}", "已取消：{0}";
    run_abandoned: "Abandoned by {0}: {1}", "已由 {0} 放弃：{1}";
    run_took: "took {0}", "用时 {0}";
    last_run: "Last run", "最近一次运行";
    current_run: "Under way", "进行中";
    to_try_again: "To try the step again:", "重试该步骤：";
    report: "Report", "报告";
    step_pending: "not started", "未开始";
    step_running: "running", "进行中";
    step_again: "waits for try {0}", "等待第 {0} 次尝试";
    step_done: "done", "完成";
    step_stuck: "stuck", "卡住";
    step_skipped: "skipped", "已跳过";
    skipped_by: "by {0}: {1}", "{0}：{1}";
    // The question.
    ask_failover: "Start the failover to {0}?", "是否启动到 {0} 的故障切换？";
    ask_unfenced: "Fencing of {0} is not confirmed. Continue anyway?", "{0} 的隔离未得到确认。仍要继续吗？";
    asked_again: "Asked again", "再次询问";
    expires_in: "Expires in {0}", "{0} 后过期";
    possible_loss: "Possible data loss", "可能丢失的数据";
    loss_now: "{0} now", "现在：{0}";
    loss_later: "{0} when the question expires", "问题过期时：{0}";
    loss_unknown: "Why the loss is unknown", "丢失量未知的原因";
    route_ttl: "DNS caches keep the old address for up to", "DNS 缓存保留旧地址的最长时间";
    if_approved: "If you approve", "批准后";
    if_rejected: "If you reject", "拒绝后";
    yes_failover: "{0} is fenced. The copy at {1} is promoted, Nexus starts there, and users are routed to {1}.", "隔离 {0}，提升 {1} 的副本，在 {1} 启动 Nexus，并将用户引导到 {1}。";
    yes_takeover: "{0} is fenced. Nexus at {1} takes writes on its clone, and users are routed to {1}. Nothing at {0} is overwritten.", "隔离 {0}。{1} 的 Nexus 在克隆上接受写入，并将用户引导到 {1}。{0} 的数据不会被覆盖。";
    yes_reroute: "Users are routed to {1}. Nothing else is changed at either site.", "将用户引导到 {1}。两个站点的其他内容都不会改变。";
    yes_unfenced: "The failover goes on. If {0} still takes writes, both sites are active and their data diverges.", "故障切换继续。如果 {0} 仍在接受写入，两个站点将同时活动，数据会分叉。";
    no_failover: "Nothing is moved. Approval stays required until {0} has recovered.", "不作任何切换。在 {0} 恢复之前，始终需要批准。";
    no_unfenced: "The run stops before the promotion, and mirroring is restored.", "运行在提升之前停止，并恢复镜像。";
    no_takeover: "The run is cancelled, and nothing at {0} has changed.", "运行被取消，{0} 没有任何改变。";
    approve: "Approve", "批准";
    reject: "Reject", "拒绝";
    reason: "Reason, for the journal", "原因（写入日志）";
    reason_unfenced: "How do you know that {0} takes no writes any more?", "您如何确认 {0} 已不再接受写入？";
    accept_unfenced: "Continue even if fencing of {0} can not be confirmed. This needs a reason; without it you are asked again.", "即使无法确认 {0} 已被隔离，也继续。需要填写原因；否则到时会再次询问。";
    type_loss: "To accept this loss, type", "如接受该丢失量，请输入";
    viewer_only: "You may read, but not answer. Ask somebody with the role approver.", "您只能查看，不能答复。请联系具有 approver 角色的人。";
    clone_ready: "Nexus is ready at {0}", "Nexus 已在 {0} 就绪";
    clone_prepares: "Nexus is being prepared at {0}. An approval waits for it.", "正在 {0} 准备 Nexus。批准后会等待其就绪。";
    data_of: "Data of {0}", "数据时间：{0}";
    // Readiness.
    readiness: "Readiness", "准备情况";
    nothing_missing: "Nothing is missing. A failover could start now.", "没有缺失，随时可以进行故障切换。";
    not_standby: "{0} is active. Nothing stands by for it here.", "{0} 处于活动状态，这里没有备用。";
    stops: "Blocks", "阻断";
    warns: "Warning", "警告";
    fix_copy: "{0} may lack data. Compare it with the other site (manual: “A copy in doubt”).", "{0} 可能缺少数据。请与另一站点比较（手册：“A copy in doubt”）。";
    no_point: "No new recovery point: {0}", "无法生成新的恢复点：{0}";
    witness_absent: "Witness {0} gives no usable answer: {1}", "见证者 {0} 没有可用的应答：{1}";
    no_drill: "No drill has succeeded yet. To run one: understudy drill {0}", "尚无成功的演练。执行：understudy drill {0}";
    drill_failed: "The last drill of {0} failed. Run {1}, step {2}. Fix the cause, then run: understudy drill {0}", "{0} 的上次演练失败。运行 {1}，步骤 {2}。排除原因后执行：understudy drill {0}";
    drill_overdue: "The last successful drill is too old. To run one: understudy drill {0}", "上次成功的演练已过去太久。执行：understudy drill {0}";
    drill_outdated: "The exported objects have changed since the last successful drill. To run one: understudy drill {0}", "上次成功演练之后，导出的对象已变更。执行：understudy drill {0}";
    drill_promote: "A takeover by promotion cannot be drilled: that needs takeover: clone. To check what can be checked: understudy preflight {0}", "通过提升进行的接管无法演练，演练需要 takeover: clone。可执行的检查：understudy preflight {0}";
    drill_observe: "No drill can run in mode observe. Set mode: confirm, reload, then run: understudy drill {0}", "observe 模式下无法演练。请设置 mode: confirm 并重新加载，然后执行：understudy drill {0}";
    drill_no_point: "No drill can run without a recovery point. If none arrives, run: understudy preflight {0}", "没有恢复点，无法演练。如果一直没有恢复点，请执行：understudy preflight {0}";
    drill_warning: "The last drill warned: {0}", "上次演练的警告：{0}";
    // Hold-down and conditions.
    hold_down: "Hold-down", "确认等待";
    hold_words: "{0} of {1}, {2} of {3} rounds confirmed", "{0} / {1}，已确认 {2}/{3} 轮";
    hold_why: "An outage counts only after it has lasted this long.", "故障持续超过这段时间才算数。";
    conditions: "Before a failover can start", "启动故障切换的条件";
    conditions_open: "{0} of {1} conditions are met", "已满足 {0}/{1} 个条件";
    still_needed: "Still needed", "还需要";
    met: "met", "满足";
    not_met: "not met", "未满足";
    // Sites and probes.
    sites: "Sites", "站点";
    active: "Active", "活动";
    standby: "Standby", "备用";
    moving: "Moving", "切换中";
    the_active_site: "the active site", "活动站点";
    the_standby_site: "the standby site", "备用站点";
    service: "Nexus", "Nexus";
    control_plane: "API server", "API 服务器";
    storage: "Storage", "存储";
    up: "Up", "正常";
    down: "Down", "中断";
    partly: "Partly down", "部分中断";
    unknown: "unknown", "未知";
    not_probed: "not probed", "未探测";
    last_life: "Last sign of life", "最近一次存活迹象";
    ago: "{0} ago", "{0}前";
    never: "never", "从未";
    probes: "Probes", "探测";
    read: "read {0} in {1} ms", "{0}读取，耗时 {1} 毫秒";
    flapping: "{0} changes", "变化 {0} 次";
    no_vote: "does not count", "不计入判断";
    witnesses: "Witnesses", "见证者";
    third_site: "at a third site", "在第三站点";
    prevents_only: "can only prevent a failover", "只能阻止故障切换";
    witness_blind: "its own self-check fails", "其自检失败";
    at_most: "at most {0}", "最多 {0}";
    recovery_point: "Recovery point", "恢复点";
    mode: "Mode", "模式";
    mode_observe: "observes only", "仅观察";
    mode_confirm: "asks an operator", "询问操作员";
    mode_auto: "acts by itself", "自动执行";
    planned: "A switchover is planned for {0}, by {1}", "{1} 已计划在 {0} 切换";
    // History and reports.
    history_of: "History of {0}", "{0} 的历史";
    no_history: "No outages, no runs and no questions yet.", "还没有故障、运行或问题。";
    question: "Question", "问题";
    run: "Run", "运行";
    report_of: "Report of {0}", "{0} 的报告";
    detection: "Detection", "发现";
    decision: "Decision", "决定";
    total: "Total", "总计";
    facts: "Facts", "概要";
    steps: "Steps", "步骤";
    step: "Step", "步骤";
    began: "Started", "开始";
    time_left: "About {0} s left", "预计还需约 {0} 秒";
    expected: "Expected: {0}", "预期：{0}";
    save: "Save as a file", "保存为文件";
    took: "Took", "用时";
    tries: "Tries", "次数";
    timeline: "Timeline", "时间线";
    print: "Print this page, or save it as PDF: it needs nothing else.", "可直接打印本页或存为 PDF，无需其他文件。";
    // Links to a question.
    log_in_to_answer: "Log in to answer.", "请登录后答复。";
    answered: "Your answer was accepted", "答复已被接受";
    answered_how: "It is in the journal. Go back to see what happens now.", "答复已写入日志。返回可查看后续进展。";
    forged_link: "This link is not valid", "链接无效";
    forged_link_how: "A part of it may be missing: open it from the message again, or copy it whole.", "链接可能不完整：请从消息中重新打开，或复制完整链接。";
    expired_link: "This link has expired", "链接已过期";
    expired_link_how: "The question was not answered in time. If an approval is still needed, there is a newer message with a new link. Go back to see the state.", "该问题未能及时得到答复。如仍需批准，会有带新链接的新消息。返回可查看当前状态。";
    used_link_how: "It was answered or withdrawn. If an approval is still needed, there is a newer message with a new link. Go back to see the state.", "该问题已被答复或撤回。如仍需批准，会有带新链接的新消息。返回可查看当前状态。";
    // Other pages.
    back: "Back", "返回";
    nothing_here: "Nothing is here", "这里没有内容";
    no_such_run: "The journal has no run {0}.", "日志中没有运行 {0}。";
    no_answer: "The daemon gives no answer", "守护进程没有应答";
    closed: "This question is no longer open", "该问题已关闭";
    closed_how: "It was answered, has expired, or was withdrawn. Nothing was changed by your answer.", "它已被答复、已过期或已撤回。您的答复没有产生任何影响。";
    old_form: "This form is too old", "表单已失效";
    old_form_how: "Nothing was changed. Go back, read the page again, and answer once more.", "没有产生任何影响。请返回，重新阅读页面后再次答复。";
    missing: "Something is missing in your answer", "答复不完整";
    missing_loss: "The loss that you typed is not the one that is asked for. Nothing was changed.", "输入的丢失量与要求的不一致。没有产生任何影响。";
    missing_reason: "This approval needs a reason. Nothing was changed.", "该批准需要填写原因。没有产生任何影响。";
    refused: "The answer was not accepted", "答复未被接受";
    not_allowed: "Your role does not allow this", "您的角色无权执行此操作";
    log_in: "Log in", "登录";
    token: "Token", "令牌";
    token_how: "One of the tokens in listen.tokens of the daemon's settings.", "守护进程设置中 listen.tokens 的一个令牌。";
    wrong_token: "This token is unknown.", "未知的令牌。";
    only_tls: "This page is only served over TLS", "本页仅通过 TLS 提供";
    only_tls_how: "Set listen.tls and listen.tokens in the daemon's settings, restart it, and open this address with https://. Until then, use “understudy status” on the machine, or forward its local socket with ssh (manual: “The page”).", "请在守护进程的设置中配置 listen.tls 和 listen.tokens，重启后用 https:// 打开本地址。在此之前，请在该机器上使用 “understudy status”，或用 ssh 转发其本地套接字（手册：“The page”）。";
    // Sites after a failover.
    inactive: "Not active", "非活动";
    // Charts of probes.
    chart: "The last {0} min: {1}", "最近 {0} 分钟：{1}";
    chart_up: "up for {0}", "正常 {0}";
    chart_down: "down for {0}", "中断 {0}";
    chart_unknown: "unknown for {0}", "未知 {0}";
    chart_slowest: "slowest answer {0}", "最慢应答 {0}";
    chart_comma: ", ", "，";
}

impl Language {
    pub(crate) fn badge(self, verdict: Verdict) -> &'static str {
        match verdict {
            Verdict::Up => self.badge_up(),
            Verdict::Suspect => self.badge_suspect(),
            Verdict::ServiceDown => self.badge_service(),
            Verdict::StorageDown => self.badge_storage(),
            Verdict::SiteDown => self.badge_site(),
            Verdict::Blind => self.badge_blind(),
        }
    }

    /// What the verdict says of `site`.
    pub(crate) fn verdict(self, verdict: Verdict, site: &str) -> String {
        let text = match verdict {
            Verdict::Up => self.says_up(),
            Verdict::Suspect => self.says_suspect(),
            Verdict::ServiceDown => self.says_service(),
            Verdict::StorageDown => self.says_storage(),
            Verdict::SiteDown => self.says_site(),
            Verdict::Blind => self.says_blind(),
        };
        fill(text, &[site])
    }

    pub(crate) fn domain_state(self, state: DomainState) -> &'static str {
        match state {
            DomainState::NoVoter => self.not_probed(),
            DomainState::Up => self.up(),
            DomainState::Down => self.down(),
            DomainState::Partly => self.partly(),
            DomainState::Unknown => self.unknown(),
        }
    }

    pub(crate) fn mode_words(self, mode: Mode) -> &'static str {
        match mode {
            Mode::Observe => self.mode_observe(),
            Mode::Confirm => self.mode_confirm(),
            Mode::Auto => self.mode_auto(),
        }
    }

    /// What a run is for. `from` is the site that an outage would be of, `to` the one that takes over.
    pub(crate) fn run_kind(self, kind: RunKind, from: &str, to: &str) -> String {
        match kind {
            RunKind::Failover | RunKind::Takeover => fill(self.run_failover(), &[to]),
            RunKind::Reroute => fill(self.run_reroute(), &[to]),
            RunKind::Drill | RunKind::Inspect => fill(self.run_drill(), &[to]),
            RunKind::Return | RunKind::ReturnByPromote => fill(self.run_return(), &[from]),
            RunKind::Switchover | RunKind::SwitchoverByPromote => fill(self.run_switchover(), &[to]),
            RunKind::Stay => fill(self.run_stay(), &[to]),
            RunKind::Reprotect => fill(self.run_reprotect(), &[to]),
        }
    }

    /// How a run or a question ended, by its word in the history.
    pub(crate) fn outcome(self, word: &'static str) -> &'static str {
        if self == Language::English {
            return word;
        }
        match word {
            "under way" => "进行中",
            "succeeded" => "成功",
            "stuck" => "卡住",
            "stopped" => "已取消",
            "abandoned" => "已放弃",
            "open" => "待答复",
            "approved" => "已批准",
            "denied" => "已拒绝",
            "void" => "已失效",
            "ongoing" => "未恢复",
            "resolved" => "已恢复",
            other => other,
        }
    }

    /// The name of a fact of a report.
    pub(crate) fn fact(self, name: &'static str) -> &'static str {
        if self == Language::English {
            return name;
        }
        match name {
            "started" => "开始时间",
            "authority" => "授权",
            "fencing" => "隔离",
            "loss accepted" => "接受的丢失量",
            "possible loss" => "可能的丢失量",
            "data" => "数据",
            "warning" => "警告",
            "evidence" => "证据",
            "answer" => "答复",
            other => other,
        }
    }

    /// What a step does.
    pub(crate) fn step_name(self, step: Step) -> &'static str {
        let (english, chinese) = match step {
            Step::Recheck => ("Check the outage again", "再次确认故障"),
            Step::Fence => ("Fence the old site", "隔离原站点"),
            Step::ConsistencyPoint => ("Find the newest complete copy", "查找最新的完整副本"),
            Step::Quiesce => ("Stop mirroring", "停止镜像"),
            Step::Restore => ("Restore the volumes", "恢复卷"),
            Step::Bound => ("Wait for the volumes", "等待卷绑定"),
            Step::PromoteRecheck => ("Check once more before the promotion", "提升前最后确认"),
            Step::Promote => ("Promote the copy", "提升副本"),
            Step::UndoPoint => ("Take a snapshot to go back to", "创建可回退的快照"),
            Step::Deploy => ("Start Nexus", "启动 Nexus"),
            Step::Verify => ("Verify Nexus and its data", "验证 Nexus 及其数据"),
            Step::Route(_) => ("Route users", "切换访问地址"),
            Step::RouteCheck => ("Check the route from outside", "从外部检查访问地址"),
            Step::MirrorBack => ("Restore mirroring", "恢复镜像"),
            Step::Report => ("Write the report", "生成报告"),
            Step::Clone => ("Clone the recovery point", "克隆恢复点"),
            Step::Start => ("Start Nexus on the clone", "在克隆上启动 Nexus"),
            Step::Check => ("Check the data of the clone", "检查克隆的数据"),
            Step::Release => ("Let Nexus take writes", "允许 Nexus 写入"),
            Step::Discard => ("Remove the clone", "删除克隆"),
            Step::Unfence => ("End the fencing", "解除隔离"),
            Step::Home => ("Start Nexus at the other site", "启动另一站点的 Nexus"),
            Step::Carry => ("Copy the last uploads of the old site", "复制原站点最后上传的文件"),
            Step::Preserve => ("Stop Nexus at the old site and keep a snapshot", "停止原站点的 Nexus 并保留快照"),
            Step::CopyBack => ("Copy the changes back", "回传变更的数据"),
            Step::HandOver => ("Refuse uploads and copy the last changes", "暂停上传并回传最后的变更"),
            Step::Replicate => ("Wait for a new recovery point", "等待新的恢复点"),
            Step::Refence => ("Fence the old site again", "重新隔离原站点"),
            Step::Hold => ("Keep the snapshot open", "保持快照打开"),
            Step::Flatten => ("Make the clone independent", "使克隆独立"),
            Step::LastPoint => ("Take the last recovery point", "生成最后的恢复点"),
            Step::Survey => ("Compare the images of both sites", "比较两个站点的镜像"),
            Step::Clear => ("Remove the unused Nexus", "删除不再使用的 Nexus"),
            Step::Copy => ("Copy the image", "复制镜像"),
            Step::CatchUp => ("Bring the copy up to date", "同步副本"),
            Step::Stop => ("Stop Nexus", "停止 Nexus"),
            Step::Demote => ("Demote the images and copy the rest", "降级镜像并复制剩余数据"),
            Step::CleanPromote => ("Promote the copy without force", "正常提升副本"),
            Step::RollBack => ("Start Nexus again where it was", "在原站点重新启动 Nexus"),
        };
        if self == Language::English { english } else { chinese }
    }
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
    fn both_languages_have_the_same_places() {
        assert!(TEXTS.len() > 100);
        for (english, chinese) in TEXTS {
            let places = |text: &str| {
                let all = text.split('{').skip(1).map(|part| part.split_once('}').expect("it is closed").0.to_owned());
                all.collect::<std::collections::BTreeSet<_>>()
            };
            assert_eq!(places(english), places(chinese), "{english}");
        }
    }

    #[test]
    fn a_value_with_braces_stays_as_it_is() {
        assert_eq!(fill("{1} and {0}", &["{1}", "b"]), "b and {1}");
    }

    #[test]
    fn lengths_of_time_have_chinese_units() {
        assert_eq!(Language::Chinese.length(61_500), "1 分 01 秒");
        assert_eq!(Language::English.length(61_500), "1 min 01 s");
    }
}
