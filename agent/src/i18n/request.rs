//! An approval request for people: the same lines in `status`, the web UI, chat and e-mail. Start reading at
//! [`Language::request_lines`].

use understudy_core::{CopyState, FenceOutlook, LossBound, OutageFacts, Request, RequestKind, RunKind, SiteNames};

use super::copy::is_before_proven;
use super::language::{Language, capitalized, messages};

messages! {
    ask_failover(site): "Start the failover to {site}?", "是否切换到 {site}？";
    ask_unfenced(site): "Fencing of {site} is not confirmed. Continue anyway?", "{site} 的隔离未得到确认。仍要继续吗？";
    outage: "Outage", "故障";
    outage_since(cause, time): "{cause}, since {time}.", "{cause}，开始于 {time}。";
    data: "Data", "数据";
    users_get(time): "Users get the data of {time}.", "用户将得到 {time} 的数据。";
    data_time_unknown: "The time of the data is unknown.", "数据的时间未知。";
    data_is_proven: "It is proven: the copy was compared.", "该数据已证实：副本已经过比较。";
    data_avoids_damage: "It is proven. The newer copy is damaged, and is not used.", "该数据已证实。较新的副本已损坏，不会使用。";
    data_is_damaged: "The copy is DAMAGED: it lacks data.", "副本已损坏：缺少数据。";
    data_is_unproven: "It is not proven: not all of it was compared.", "该数据未经证实：尚未全部比较。";
    possible_loss: "Possible loss", "可能的丢失量";
    loses_uploads(loss): "The uploads after that time: at most {loss} so far.", "此后的上传：目前最多 {loss}。";
    loses_by_case(down, site, cut): "The uploads after that time: at most {down} if {site} is down, however long you wait; at most {cut} so far if only the link is cut.", "此后的上传：如果 {site} 确已中断，无论等待多久，最多 {down}；如果只是链路中断，目前最多 {cut}。";
    loss_unknown_because(why): "Unknown, because {why}.", "未知，原因：{why}。";
    loss_needs_consent(loss): "An approval accepts up to {loss}, its value when the request expires. That is over the limit.", "批准即接受最多 {loss}，即请求过期时的值。这超出了上限。";
    accepts_any_loss: "An approval accepts any loss.", "批准即接受任意的丢失量。";
    clone_loses_more(loss): "The copy is promoted, because a clone of the newest recovery point would lose {loss}.", "将提升副本，因为基于最新恢复点的克隆会丢失{loss}。";
    nexus_is_ready(site): "Ready at {site}.", "已在 {site} 就绪。";
    nexus_is_prepared(site): "Still starting at {site}. An approval waits for it.", "仍在 {site} 启动。批准后会等待其就绪。";
    nexus_starts_later(site): "It starts at {site} after the approval, on the promoted copy. The way back then copies all data.", "批准之后才在 {site} 基于提升后的副本启动。之后切回需要复制全部数据。";
    fence_label: "Fence", "隔离";
    fence_unreachable(site): "{site} cannot be fenced while it does not answer.", "{site} 没有应答，因此现在无法隔离。";
    fence_by_hook(site): "A hook will try to fence {site}. If that fails, you are asked again.", "钩子将尝试隔离 {site}。如果失败，会再次询问。";
    fence_witnessed(site): "{site} cannot be fenced now, but a witness at a third site reports it down too.", "现在无法隔离 {site}，但第三站点的见证者也报告它已中断。";
    fence_failed(site): "Fencing {site} was tried, and is not confirmed.", "已尝试隔离 {site}，但未得到确认。";
    risk: "Risk", "风险";
    may_be_alive(site): "This may be only a cut link. If {site} is still up, both sites take uploads until it can be fenced.", "这可能只是链路中断。如果 {site} 仍在运行，在它被隔离之前两个站点都会接受上传。";
    may_still_write(site): "If {site} still takes uploads, both sites do, and their data diverges.", "如果 {site} 仍在接受上传，两个站点会同时写入，数据将分叉。";
    only_route_changes(site): "This may be only a cut link. Users are routed to {site}, and nothing else changes.", "这可能只是链路中断。用户将被引导到 {site}，其他内容都不会改变。";
    only_route_to(site): "Users are routed to {site}, and nothing else changes.", "用户将被引导到 {site}，其他内容都不会改变。";
    route_ttl: "DNS caches", "DNS 缓存";
    route_ttl_words(site, time): "Some users are still sent to {site} for {time} after the switch.", "切换之后的 {time}内，部分用户仍会访问 {site}。";
    unproven: "Not proven", "未证实";
    doubt: "Doubt", "疑点";
    full_volume: "Full volume", "卷已满";
    way_changed: "Why this way", "为何采用此方式";
    would_fail: "It would fail", "将会失败";
    asked_again: "Asked again", "再次询问";
    obstacles_changed: "It would fail now", "现在切换将会失败";
    no_obstacle_left: "No obstacle is left", "障碍已全部消除";
    to_approve(time, command): "To approve, until {time}: `{command}`", "如批准，请在 {time} 之前执行：`{command}`";
    to_deny(command): "Not yet: `{command}`", "暂不批准：`{command}`";
    runbook: "Runbook", "值班手册";
}

/// A shorter TTL does not matter for the decision, in seconds.
const NOTABLE_TTL_S: u64 = 30;

/// One thing that the approver must know.
pub struct RequestLine {
    pub label: &'static str,
    pub text: String,
    /// Whether it speaks against an approval.
    pub is_warning: bool,
}

impl Language {
    /// The site that an outage would be of, and the one that takes over.
    pub(crate) fn old_and_new_site(self, sites: &SiteNames) -> (&str, &str) {
        let from = sites.remote.as_deref().unwrap_or(self.the_active_site());
        (from, sites.local.as_deref().unwrap_or(self.the_standby_site()))
    }

    pub(crate) fn question(self, request: &Request, sites: &SiteNames) -> String {
        let (from, to) = self.old_and_new_site(sites);
        match request.request_kind {
            RequestKind::Failover => self.ask_failover(to),
            RequestKind::Unfenced => self.ask_unfenced(from),
        }
    }

    /// What is down and since when, in one sentence.
    ///
    /// - `when`: writes a time, given in milliseconds since the Unix epoch.
    pub(crate) fn outage_words(self, outage: &OutageFacts, when: &dyn Fn(i64) -> String) -> String {
        self.outage_since(capitalized(self.reported(&outage.cause)), when(outage.since_wall_ms))
    }

    /// All that the decision needs, the most important first.
    pub(crate) fn request_lines(
        self,
        request: &Request,
        sites: &SiteNames,
        when: &dyn Fn(i64) -> String,
    ) -> Vec<RequestLine> {
        let (from, to) = self.old_and_new_site(sites);
        let mut lines = Vec::new();
        let mut add = |label, text: String, is_warning| lines.push(RequestLine { label, text, is_warning });
        match &request.outage {
            Some(outage) => add(self.outage(), self.outage_words(outage, when), false),
            None if request.request_kind == RequestKind::Failover => {
                add(self.outage(), self.outage_since(from, when(request.down_since_wall_ms())), false);
            }
            None => {}
        }
        request.obstacles.iter().for_each(|obstacle| add(self.would_fail(), self.reported(obstacle), true));
        request.unproven.iter().for_each(|why| add(self.unproven(), self.reported(why), true));
        request.doubts.iter().for_each(|doubt| add(self.doubt(), self.sentence(self.reported(&doubt.text)), true));
        request.full_volume.iter().for_each(|why| add(self.full_volume(), self.sentence(self.reported(why)), true));
        request.why_this_way.iter().for_each(|why| add(self.way_changed(), self.sentence(self.reported(why)), true));
        if !request.kind.only_routes() {
            let is_damaged = request.copy.as_ref().is_some_and(|copy| copy.state == CopyState::Differs);
            add(self.data(), self.data_of_request(request, when), is_damaged);
            add(self.possible_loss(), self.loss_of_request(request, from), request.needs_loss_consent);
            let nexus = match (request.kind, request.ready_since_wall_ms) {
                (_, Some(_)) => self.nexus_is_ready(to),
                (RunKind::Takeover, None) => self.nexus_is_prepared(to),
                (_, None) => self.nexus_starts_later(to),
            };
            add("Nexus", nexus, false);
        }
        let (fence, risk) = match request.fence_outlook() {
            FenceOutlook::NotNeeded
                if request.evidence.signals.iter().any(|one| one.state.is_down() && !one.state.is_silence()) =>
            {
                (None, Some(self.only_route_to(to)))
            }
            FenceOutlook::NotNeeded => (None, Some(self.only_route_changes(to))),
            FenceOutlook::Unreachable => (Some(self.fence_unreachable(from)), Some(self.may_be_alive(from))),
            FenceOutlook::ByHook => (Some(self.fence_by_hook(from)), None),
            FenceOutlook::Witnessed => (Some(self.fence_witnessed(from)), None),
            FenceOutlook::Failed => (Some(self.fence_failed(from)), Some(self.may_still_write(from))),
        };
        fence.into_iter().for_each(|fence| add(self.fence_label(), fence, false));
        risk.into_iter().for_each(|risk| add(self.risk(), risk, !request.kind.only_routes()));
        if let Some(seconds) = request.route_ttl_s.filter(|seconds| *seconds >= NOTABLE_TTL_S) {
            add(self.route_ttl(), self.route_ttl_words(from, self.rounded(seconds.saturating_mul(1000))), false);
        }
        lines
    }

    fn data_of_request(self, request: &Request, when: &dyn Fn(i64) -> String) -> String {
        let time = request.data_wall_ms().map_or(self.data_time_unknown().into(), |ms| self.users_get(when(ms)));
        let proof = request.copy.as_ref().map(|copy| match (copy.uses_proven, copy.state) {
            (true, CopyState::Differs) => self.data_avoids_damage(),
            (true, _) => self.data_is_proven(),
            (false, CopyState::Differs) => self.data_is_damaged(),
            (false, _) if is_before_proven(copy, request.kind, request.data_wall_ms()) => self.data_is_older(),
            (false, _) => self.data_is_unproven(),
        });
        let promotion = request.bound_on_clone.map(|loss| self.clone_loses_more(self.loss(loss)));
        [time].into_iter().chain(proof.map(str::to_owned)).chain(promotion).collect::<Vec<_>>().join(" ")
    }

    fn loss_of_request(self, request: &Request, site: &str) -> String {
        let LossBound::AtMost(ms) = request.bound else {
            let why = request.why_unknown.as_deref().map(|why| self.loss_unknown_because(self.reported(why)));
            return format!("{} {}", why.unwrap_or_else(|| self.loss_is_unknown().into()), self.accepts_any_loss());
        };
        let now = match request.loss_if_down_ms {
            Some(down_ms) => self.loses_by_case(self.rounded(down_ms), site, self.rounded(ms)),
            None => self.loses_uploads(self.rounded(ms)),
        };
        match request.consents().loss {
            Some(LossBound::AtMost(at_expiry)) => format!("{now} {}", self.loss_needs_consent(self.rounded(at_expiry))),
            Some(LossBound::Infinite) | None => now,
        }
    }
}

#[cfg(test)]
mod tests {
    use understudy_core::CopyStatus;

    use super::*;
    use crate::samples::{copy, request, sites};

    fn text(request: &Request, language: Language) -> String {
        let lines = language.request_lines(request, &sites(), &|ms| format!("<{ms}>"));
        lines.iter().map(|line| format!("{}: {}\n", line.label, line.text)).collect()
    }

    #[test]
    fn the_approver_reads_outage_data_loss_nexus_fence_and_risk() {
        let request =
            Request { kind: RunKind::Takeover, ready_since_wall_ms: Some(1), copy: Some(copy()), ..request() };

        assert_eq!(
            text(&request, Language::English),
            "Outage: Nexus, Kubernetes and Ceph at gz do not answer, since <1699999990000>.\n\
             Data: Users get the data of <1700000000000>. It is proven: the copy was compared.\n\
             Possible loss: The uploads after that time: at most 1 min so far.\n\
             Nexus: Ready at sh.\n\
             Fence: gz cannot be fenced while it does not answer.\n\
             Risk: This may be only a cut link. If gz is still up, both sites take uploads until it can be fenced.\n"
        );
        assert!(
            text(&request, Language::Chinese).starts_with("故障: gz 的 Nexus、Kubernetes 和 Ceph 均无应答，开始于")
        );
    }

    #[test]
    fn a_point_before_the_proven_one_is_called_older_and_not_unproven() {
        let proven = Some(understudy_core::RecoveryPoint { taken_ms: 1_700_000_060_000 });
        let copy = Some(CopyStatus { uses_proven: false, proven, ..copy() });

        let text = text(&Request { kind: RunKind::Takeover, copy, ..request() }, Language::English);

        assert!(text.contains("<1700000000000>. It is an older recovery point, not the newest.\n"), "{text}");
    }

    #[test]
    fn a_damaged_copy_and_a_loss_over_the_limit_are_warnings() {
        let damaged = CopyStatus { state: CopyState::Differs, uses_proven: false, ..copy() };
        let request = Request { copy: Some(damaged), needs_loss_consent: true, ..request() };

        let lines = Language::English.request_lines(&request, &sites(), &|_| String::new());

        let warnings: Vec<&str> = lines.iter().filter(|line| line.is_warning).map(|line| line.label).collect();
        assert_eq!(warnings, ["Data", "Possible loss", "Risk"]);
    }
}
