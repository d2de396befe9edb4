//! The state of a pair, its reasons and its targets in words: the same in `status` and in the web UI.

use understudy_core::{
    ANY_LOSS, Concern, Gate, LoggedError, Next, OperatorCommand, PairView, Protection, ProtectionState, Purpose,
    Reading, Reason, RecoveryEstimate, Role, SignalView, Site, Step, StepStatus,
};
use understudy_words::text::{date_time, rounded_up};

use super::language::{Language, messages};

messages! {
    state_two_writers: "Two writers", "双写";
    state_down: "Down", "服务中断";
    state_moving: "Moving", "切换中";
    state_unprotected: "Unprotected", "无保护";
    state_at_risk: "At risk", "有风险";
    state_unknown: "Unknown", "未知";
    state_protected: "Protected", "受保护";
    state_up: "Up", "正常";

    is_protected(from, to): "If {from} is lost, {to} can take over within the targets.", "如果 {from} 发生故障，{to} 可以在目标范围内接管。";
    old_site_writable(old, new): "{old} is back and takes uploads, as {new} does. Uploads to {old} do not reach {new}.", "{old} 已恢复，并与 {new} 同时接受上传。上传到 {old} 的内容不会到达 {new}。";
    standby_writable(standby, active): "{standby} should stand by, and takes uploads as {active} does.", "{standby} 应处于备用状态，却与 {active} 同时接受上传。";
    old_site_not_fenced(site): "{site} has confirmed no fence. Users who can still reach it may upload there.", "{site} 的隔离未得到确认。仍能访问它的用户可能继续向其上传。";
    time_and_age(time, age): "{time} ({age} ago)", "{time}（{age}前）";
    wrong_volume(active): "There is no standby: the mirrored image does not hold the data of Nexus at {active}.", "没有备用站点：被镜像的卷不包含 {active} 的 Nexus 的数据。";
    copy_gone(here, image, there): "{here} has no copy of {image}: {there} has deleted that image, or does not mirror it.", "{here} 没有 {image} 的副本：{there} 已删除该镜像，或没有对其进行镜像复制。";
    copy_is_new(here, image): "{here} has no complete copy of {image}: it is being copied anew. Its earlier recovery points are held.", "{here} 没有 {image} 的完整副本：正在重新复制。先前的恢复点仍被保留。";
    copy_is_marked(active): "The image at {active} may be partly overwritten: it cannot be read, and the mark of a restore or a return was found on its copy.", "{active} 的镜像可能已被部分覆盖：该镜像无法读取，而在其副本上发现过还原或切回的标记。";
    partly_overwritten(active): "A restore or a return has partly overwritten the image at {active}. Nexus must not start on it.", "还原或切回已部分覆盖 {active} 的镜像。不得在其上启动 Nexus。";
    stray_clone(standby): "No failover can start: an earlier clone is in the way at {standby}. Declare which site is active.", "无法启动故障切换：{standby} 上留有先前的克隆卷。请声明哪个站点是主用站点。";
    users_not_served(site): "Users are not served at {site}.", "{site} 无法为用户提供服务。";
    is_interrupted: "Meanwhile users cannot upload, or are not served at all.", "在此期间，用户无法上传，或完全无法使用服务。";
    volume_full(site): "The volume of Nexus at {site} has almost no space or inodes left.", "{site} 的 Nexus 卷的空间或 inode 即将耗尽。";
    login_refused(site, user): "Nexus at {site} refuses the daemon's user {user}: somebody has removed or disabled that user, or changed its password.", "{site} 的 Nexus 拒绝守护进程的用户 {user} 登录：该用户已被删除或禁用，或其密码已被更改。";
    repository_missing(site, repository): "The repository {repository}, to which the daemon uploads its canaries, is missing in Nexus at {site}.", "{site} 的 Nexus 中缺少仓库 {repository}，守护进程要向其上传测试文件。";
    last_errors: "Last errors of Nexus", "Nexus 最近的错误";
    first_error: "First error of Nexus in this outage", "Nexus 在本次故障中的第一个错误";
    first_error_at(time): "First error of Nexus in this outage, at {time}", "Nexus 在本次故障中的第一个错误（{time}）";
    storage_link_down(here, there): "{here} cannot reach Ceph at {there}, which still works for Nexus. No new recovery point arrives.", "{here} 无法访问 {there} 的 Ceph，但该 Ceph 对 Nexus 仍然正常。不会有新的恢复点到达。";
    approval_pending: "An approval request waits for an answer.", "有一项审批请求等待答复。";
    cleanup_is_stuck(site, why): "The Nexus that was prepared at {site} is not needed, and cannot be removed: {why}", "在 {site} 预先准备的 Nexus 已不再需要，但无法删除：{why}";
    step_is_stuck(run, step, why): "{run} is stuck at “{step}”: {why}", "{run}：步骤“{step}”卡住：{why}";
    abandoned(run): "Run {run} was abandoned, and the move is incomplete.", "运行 {run} 已被放弃，切换未完成。";
    is_running(run): "{run} is under way.", "{run}，正在进行。";
    on_clone(here, there): "Users work at {here}, on a clone that is not copied to {there}: there is no standby.", "用户正在使用 {here} 的克隆卷，数据未复制到 {there}：没有备用站点。";
    not_replicated(there, pair): "The service has moved here. There is no standby: {there} has no current copy. Once it is up, run “understudy reprotect {pair}” with the daemon there.", "服务已迁移到本站点。没有备用站点：{there} 没有最新的副本。该站点恢复后，请在其守护进程上执行 “understudy reprotect {pair}”。";
    rerouted(here, there): "Traffic is routed to {here}, and no failover leads back to {there}.", "流量已切换到 {here}，不会自动切回 {there}。";
    public_name_fails(site): "Users are not served: {site} works, but the public name does not.", "用户无法使用服务：{site} 运行正常，但公共域名无法访问。";
    switch_unconfirmed(site): "The switch to {site} was sent, not confirmed: nothing has shown yet that users arrive there.", "切换到 {site} 的请求已发送，但未得到确认：尚无证据表明用户已到达该站点。";
    standby_down(site): "{site} does not answer, and cannot take over.", "{site} 没有应答，无法接管。";
    judged_by_peer(here, there): "{here} is active. The daemon at {there} reports whether that site can take over.", "{here} 是主用站点。{there} 能否接管，请查看该站点的守护进程。";
    observe_only: "The mode is observe, so no failover starts. Set “mode: confirm” and reload.", "当前为 observe 模式，不会启动故障切换。请设置 “mode: confirm” 并重新加载。";
    failover_paused: "Failover is paused.", "故障切换已暂停。";
    not_ready(site): "{site} is not ready to take over.", "{site} 尚未做好接管准备。";
    degraded: "A failover would work only in part.", "故障切换只能部分生效。";
    not_automatic: "The mode is auto, but the next failover would wait for an approval.", "模式为 auto，但下一次故障切换将等待审批。";
    copy_in_doubt(image): "The copy of {image} may lack data. It is in doubt until it has been compared (docs/on-call.md).", "{image} 的副本可能缺少数据。在完成比较之前，它仍然存疑（docs/on-call.md）。";
    copy_differs(image): "The standby's copy of {image} lacks data. Production is not affected.", "备用站点的 {image} 副本缺少数据。生产环境不受影响。";
    node_silent(site): "The node of Nexus at {site} has lost Ceph. No recovery point is taken or proven until it is back.", "{site} 上 Nexus 所在的节点已与 Ceph 断开。恢复连接之前，不会创建或证实恢复点。";
    node_may_return(address, site): "A node at {site} that no longer runs Nexus has not unmapped the image, and may write to it as the client {address}. See docs/on-call.md, \"A client still has the image\".", "{site} 的一个节点（客户端 {address}）已不再运行 Nexus，但没有取消映射镜像，仍可能写入。参见 docs/zh-CN/on-call.md，“仍有客户端打开镜像”。";
    copy_compared_again(site): "A node at {site} may have lost Ceph, so the copy may lack writes. All of it is being compared again.", "{site} 的一个节点可能曾与 Ceph 断开，副本可能缺少部分写入。正在重新比较整个副本。";
    copy_not_compared(site): "The copy is not fully compared with {site}.", "副本尚未与 {site} 完整比较。";
    loss_is_unknown: "The possible data loss is unknown.", "可能丢失的数据量未知。";
    loss_over_target(loss, target): "A failover may lose {loss} of data. The target is {target}.", "故障切换可能丢失 {loss}的数据，目标为 {target}。";
    pace_over_target(age, target): "The newest recovery point gets {age} old before the next one arrives. The target is {target}.", "下一个恢复点到达前，最新的恢复点已有 {age}之久，目标为 {target}。";
    recovery_over_target(time, target): "A failover would take about {time}. The target is {target}.", "故障切换预计需要 {time}，目标为 {target}。";
    route_mismatch(site): "The route does not lead to {site}.", "路由没有指向 {site}。";
    never_drilled: "No drill has proven the takeover yet.", "接管尚未经过演练验证。";
    drill_failed(run): "Drill {run} failed. A takeover would probably fail too.", "演练 {run} 失败，接管很可能同样失败。";
    drill_overdue: "The last successful drill is too old.", "上次成功的演练已过去太久。";
    drill_outdated: "The exported objects or the image of Nexus have changed since the last successful drill.", "上次成功演练之后，导出的对象或 Nexus 的容器镜像已变更。";
    no_recovery_point(site): "There is no recovery point at {site} yet.", "{site} 还没有恢复点。";
    points_fail: "Recovery points are not taken as configured.", "恢复点未能按配置生成。";
    not_drillable: "The takeover is not drilled (clone.drill_on_copy). Only the preflight checks vouch for it.", "接管未经演练（clone.drill_on_copy），仅由预检确认。";
    consent_has_margin: "The command accepts more than the possible loss, which grows until the takeover.", "命令接受的丢失量大于当前的可能丢失量，因为后者会增长到接管为止。";
    next_step: "Next", "下一步";
    see_also: "Details", "详情";
    uptime: "Up in the last 30 days", "最近 30 天的可用率";
    response_time: "Response time", "响应时间";

    time_to_recover: "Time to recover", "预计恢复时间";
    about(time): "about {time}", "约 {time}";
    target(time): "target {time}", "目标 {time}";
    no_target: "no target set", "未设置目标";
    recovery_parts(detection, takeover, ttl): "detection {detection}, takeover {takeover}, route TTL {ttl}; without the wait for an approval", "发现 {detection}，接管 {takeover}，路由 TTL {ttl}；不含等待审批的时间";
    start_assumed: "the start time of Nexus is assumed", "Nexus 的启动时间为估计值";
    last_drill: "Last drill", "上次演练";
    drill_not_possible: "not set up", "未启用";
    last_30_days: "Last 30 days", "最近 30 天";
    today: "today", "今天";
    not_observed: "Not observed", "未监控";

    gate_verdict: "The outage is confirmed", "故障已确认";
    gate_mode: "The mode allows a failover", "模式允许故障切换";
    gate_pause: "Failover is not paused", "故障切换未暂停";
    gate_block: "No recovery block is in force", "没有恢复锁定";
    gate_witness: "A witness confirms the outage", "见证者确认故障";
    gate_blast_radius: "The limit of automatic failovers is not reached", "未达到自动切换次数上限";
    gate_rpo: "The possible loss is within the target", "可能丢失的数据在目标范围内";
    gate_readiness: "The standby site is ready", "备用站点已就绪";
    gate_lease: "This daemon holds the lease", "本守护进程持有租约";
    gate_role: "No other run is open", "没有其他进行中的运行";
    gate_approval: "The failover is approved", "故障切换已获批准";
}

/// A site's name, or else its role.
pub fn site_name(pair: &PairView, site: Site, language: Language) -> &str {
    let name = if site == Site::Remote { &pair.sites.remote } else { &pair.sites.local };
    let is_active = site == pair.role.active_site();
    name.as_deref().unwrap_or(if is_active { language.the_active_site() } else { language.the_standby_site() })
}

/// Whether a probe fails only because Nexus does not run at the standby site before it takes over, or is fenced at the old site.
pub fn is_idle(pair: &PairView, signal: &SignalView) -> bool {
    let is_cold = pair.purpose.is_failover() && pair.role == Role::AtRemote && signal.site == Some(Site::Local);
    let is_stopped = is_cold || is_fenced(pair) && signal.site == Some(Site::Remote);
    is_stopped && signal.domain == Some(understudy_core::Domain::Service) && !signal.state.is_up()
}

/// Whether the service has moved here, and the other site is known to take no uploads.
pub fn is_fenced(pair: &PairView) -> bool {
    let may_write = |reason: &Concern| matches!(reason, Concern::OldSiteWritable | Concern::OldSiteNotFenced);
    pair.purpose.is_failover() && pair.role == Role::AtLocal && !pair.protection.reasons.iter().any(may_write)
}

/// The state to show for a probe. One that has fewer readings than it needs for a state shows its last reading.
pub fn shown_state(signal: &SignalView) -> Reading {
    if signal.state == Reading::Unknown(Reason::NotYet) { signal.last } else { signal.state }
}

fn is_gone(pair: &PairView) -> bool {
    pair.mirror.iter().flat_map(|mirror| &mirror.images).any(|image| image.gone)
}

impl Language {
    /// The one word.
    pub(crate) fn state(self, state: ProtectionState) -> &'static str {
        match state {
            ProtectionState::TwoWriters => self.state_two_writers(),
            ProtectionState::Down => self.state_down(),
            ProtectionState::Moving => self.state_moving(),
            ProtectionState::Unprotected => self.state_unprotected(),
            ProtectionState::AtRisk => self.state_at_risk(),
            ProtectionState::Unknown => self.state_unknown(),
            ProtectionState::Protected => self.state_protected(),
            ProtectionState::Up => self.state_up(),
        }
    }

    /// What the state of a pair means, if it is the best one.
    pub(crate) fn assurance(self, pair: &PairView) -> Option<String> {
        let (remote, local) = (site_name(pair, Site::Remote, self), site_name(pair, Site::Local, self));
        match pair.protection.state {
            ProtectionState::Protected => Some(self.is_protected(remote, local)),
            ProtectionState::Up => Some(self.says_up(pair.sites.remote.as_ref().unwrap_or(&pair.name))),
            _ => None,
        }
    }

    /// The state of a pair in one sentence.
    pub(crate) fn summary(self, pair: &PairView, now_ms: i64) -> String {
        let first = || pair.protection.reasons.first().map(|reason| self.concern(pair, reason, now_ms));
        self.assurance(pair).or_else(first).unwrap_or_default()
    }

    /// A reason for the state of `pair`.
    pub(crate) fn concern(self, pair: &PairView, concern: &Concern, now_ms: i64) -> String {
        let (remote, local) = (site_name(pair, Site::Remote, self), site_name(pair, Site::Local, self));
        let active = pair.role.active_site();
        match concern {
            Concern::OldSiteWritable => self.old_site_writable(remote, local),
            Concern::StandbyWritable => {
                self.standby_writable(site_name(pair, active.other(), self), site_name(pair, active, self))
            }
            Concern::WrongVolume if pair.overwrite_mark == Some(Site::Local) => self.copy_is_marked(remote),
            Concern::WrongVolume if pair.overwrite_mark.is_some() => self.partly_overwritten(remote),
            Concern::WrongVolume => self.wrong_volume(remote),
            Concern::CopyMissing { image } if is_gone(pair) => self.copy_gone(local, image, remote),
            Concern::CopyMissing { image } => self.copy_is_new(local, image),
            Concern::StrayClone { .. } => self.stray_clone(local),
            Concern::Outage | Concern::ProbesNotUp if let Some(outage) = &pair.protection.outage => {
                self.outage_words(outage, &|ms| self.moment(ms, now_ms))
            }
            Concern::Outage => self.users_not_served(site_name(pair, active, self)),
            Concern::Interrupted => self.is_interrupted().into(),
            Concern::VolumeFull => self.volume_full(site_name(pair, active, self)),
            Concern::LoginRefused { user } => self.login_refused(site_name(pair, active, self), user),
            Concern::RepositoryMissing { repository } => {
                self.repository_missing(site_name(pair, active, self), repository)
            }
            Concern::ProbesNotUp => self.failing_probes(pair),
            Concern::StorageLinkDown => self.storage_link_down(local, remote),
            Concern::OldSiteNotFenced => self.old_site_not_fenced(remote),
            Concern::ApprovalPending { .. } => self.approval_pending().into(),
            Concern::StepStuck { kind, step, .. } => self.step_is_stuck(
                self.run_kind(*kind, remote, local),
                self.step_name(*step),
                self.why_stuck(pair, *step),
            ),
            Concern::CleanupStuck { step, .. } => self.cleanup_is_stuck(local, self.why_stuck(pair, *step)),
            Concern::RunAbandoned { run } => self.abandoned(run),
            Concern::Running { kind, .. } => self.is_running(self.run_kind(*kind, remote, local)),
            Concern::OnClone => self.on_clone(local, remote),
            Concern::NotReplicated => self.not_replicated(remote, &pair.name),
            Concern::PublicNameFails => self.public_name_fails(site_name(pair, active, self)),
            Concern::SwitchUnconfirmed => self.switch_unconfirmed(site_name(pair, active, self)),
            Concern::Rerouted => self.rerouted(local, remote),
            Concern::StandbyDown => self.standby_down(site_name(pair, active.other(), self)),
            Concern::JudgedByPeer => self.judged_by_peer(local, remote),
            Concern::SelfCheckFailed if pair.purpose == Purpose::Watch => self.says_blind(&pair.name),
            Concern::SelfCheckFailed => self.self_check_failed().into(),
            Concern::ObserveOnly => self.observe_only().into(),
            Concern::Paused => self.failover_paused().into(),
            Concern::NotReady { .. } => self.not_ready(local),
            Concern::Degraded { .. } => self.degraded().into(),
            Concern::NotAutomatic { .. } => self.not_automatic().into(),
            Concern::CopyInDoubt { image } => self.copy_in_doubt(image),
            Concern::CopyDiffers { image } => self.copy_differs(image),
            Concern::CopyNotCompared => self.copy_not_compared(remote),
            Concern::NodeSilent => self.node_silent(remote),
            Concern::NodeMayReturn { address } => self.node_may_return(address, remote),
            Concern::CopyComparedAgain => self.copy_compared_again(remote),
            Concern::LossUnknown => self.loss_is_unknown().into(),
            Concern::LossOverTarget { loss_ms, target_ms } => {
                self.loss_over_target(self.length(*loss_ms), self.rounded(*target_ms))
            }
            Concern::PaceOverTarget { age_ms, target_ms } => {
                self.pace_over_target(self.length(*age_ms), self.rounded(*target_ms))
            }
            Concern::RecoveryOverTarget { expected_ms, target_ms } => {
                self.recovery_over_target(self.rounded(*expected_ms), self.rounded(*target_ms))
            }
            Concern::RouteMismatch => self.route_mismatch(site_name(pair, active, self)),
            Concern::NeverDrilled => self.never_drilled().into(),
            Concern::DrillFailed { run } => self.drill_failed(run),
            Concern::DrillOverdue => self.drill_overdue().into(),
            Concern::DrillOutdated => self.drill_outdated().into(),
            Concern::NoRecoveryPoint => self.no_recovery_point(local),
            Concern::RecoveryPointsFail => self.points_fail().into(),
            Concern::NotDrillable => self.not_drillable().into(),
        }
    }

    /// What to wait for, or to do by hand.
    pub(crate) fn advice(self, pair: &PairView) -> Option<String> {
        let advice = self.sentence(self.reported(pair.protection.advice.as_ref()?));
        let order = match &pair.protection.action {
            Next::Run { offer } | Next::Choose { or: offer, .. } => Some(&offer.order),
            Next::Nothing | Next::ByHand { .. } | Next::Wait { .. } => None,
        };
        let has_margin =
            matches!(order, Some(OperatorCommand::Failover { accept_loss_ms: Some(ms), .. }) if *ms != ANY_LOSS);
        Some(if has_margin { format!("{advice} {}", self.consent_has_margin()) } else { advice })
    }

    /// A point in time with its age, which needs no time zone.
    pub(crate) fn moment(self, wall_ms: i64, now_ms: i64) -> String {
        self.time_and_age(date_time(wall_ms), self.rounded(u64::try_from(now_ms.saturating_sub(wall_ms)).unwrap_or(0)))
    }

    fn why_stuck(self, pair: &PairView, step: Step) -> String {
        match pair.run.as_ref().and_then(|run| run.entry(step)).map(|entry| &entry.status) {
            Some(StepStatus::Stuck { message, .. }) => self.reported(message),
            _ => String::new(),
        }
    }

    /// The errors of Nexus that explain an outage, with their heading: the first one, or else the last ones.
    pub(crate) fn logged_errors(self, protection: &Protection, now_ms: i64) -> Option<(String, &[String])> {
        let Some(LoggedError { text, wall_ms, .. }) = &protection.first_error else {
            return (!protection.errors.is_empty()).then(|| (self.last_errors().into(), &protection.errors[..]));
        };
        let heading =
            wall_ms.map_or_else(|| self.first_error().into(), |ms| self.first_error_at(self.moment(ms, now_ms)));
        Some((heading, std::slice::from_ref(text)))
    }

    /// The probes of the active site that can report an outage, and are not Up.
    fn failing_probes(self, pair: &PairView) -> String {
        let active = pair.role.active_site();
        let site = if pair.purpose == Purpose::Watch { &pair.name } else { site_name(pair, active, self) };
        let voters = pair.signals.iter().filter(|signal| signal.votes && signal.site == Some(active));
        let failing = voters.filter_map(|signal| match signal.state {
            Reading::Up => None,
            Reading::Down(why) | Reading::Unknown(why) => {
                let why = why.own_detail(signal.detail.as_deref()).unwrap_or(why.explanation());
                Some([signal.name.as_str(), &self.reported(why)].join(self.colon()))
            }
        });
        match failing.collect::<Vec<_>>().join(self.semicolon()) {
            probes if probes.is_empty() => self.probes_unsteady(site),
            probes => self.probes_fail(site, probes),
        }
    }

    /// A target or an estimate, in whole seconds and without a part that is zero.
    pub(crate) fn rounded(self, ms: u64) -> String {
        let exact = self.length(rounded_up(ms));
        match exact.split(' ').collect::<Vec<_>>()[..] {
            [number, "分", "00", _] => format!("{number} 分钟"),
            [number, unit, "00", _] => format!("{number} {unit}"),
            ["0", _] => self.rounded(1).replacen('1', "0", 1),
            _ => exact.replace(".0 ", " "),
        }
    }

    /// A target, or that there is none.
    pub(crate) fn target_or_none(self, target_ms: Option<u64>) -> String {
        target_ms.map_or(self.no_target().into(), |ms| self.target(self.rounded(ms)))
    }

    /// What an expected time to recover is made of.
    pub(crate) fn recovery_details(self, estimate: RecoveryEstimate) -> String {
        let RecoveryEstimate { detection_ms, takeover_ms, route_ttl_ms, assumed, .. } = estimate;
        let [detection, takeover, ttl] = [detection_ms, takeover_ms, route_ttl_ms].map(|ms| self.rounded(ms));
        let parts = self.recovery_parts(detection, takeover, ttl);
        if assumed { [&parts, self.start_assumed()].join(self.semicolon()) } else { parts }
    }

    pub(crate) fn gate(self, gate: Gate) -> &'static str {
        match gate {
            Gate::Verdict => self.gate_verdict(),
            Gate::Mode => self.gate_mode(),
            Gate::Pause => self.gate_pause(),
            Gate::Block => self.gate_block(),
            Gate::Witness => self.gate_witness(),
            Gate::BlastRadius => self.gate_blast_radius(),
            Gate::Rpo => self.gate_rpo(),
            Gate::Readiness => self.gate_readiness(),
            Gate::Lease => self.gate_lease(),
            Gate::Role => self.gate_role(),
            Gate::Approval => self.gate_approval(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_are_written_without_zeros() {
        let rounded = [0, 29_001, 61_000, 900_000, 7_200_000].map(|ms| Language::English.rounded(ms));

        assert_eq!(rounded, ["0 s", "30 s", "1 min 01 s", "15 min", "2 h"]);
        assert_eq!(Language::Chinese.rounded(900_000), "15 分钟");
    }
}
