//! The cause of an alert in a reader's language, for the web UI and for chat messages.

use understudy_core::{Alert, AlertKind, AlertSeverity, Problem};

use super::language::{Language, messages};

messages! {
    with_details(headline, details): "{headline}. Details: {details}", "{headline}。详情：{details}";
    alert_approval: "a failover waits for approval", "有一项故障切换等待审批";
    alert_stuck: "a run cannot continue without an operator", "运行无法继续，需要人工处理";
    alert_standby_writes(site): "the standby site {site} takes writes, too", "备用站点 {site} 也在接受写入";
    alert_not_routed_back(site): "{site} serves again, and traffic is not routed back yet", "{site} 已恢复服务，但流量仍未切回";
    alert_two_writers(site): "{site} serves again after the move, so both sites may take writes", "服务迁出后，{site} 又开始提供服务，两个站点可能同时接受写入";
    alert_self_check: "the self-check has failed, so no outage is reported and no failover starts", "understudy 自检失败，在此期间不会报告故障，也不会发起故障切换";
    alert_halted: "the journal cannot be written, so no failover starts", "understudy 无法写入日志，不会进行故障切换";
    alert_disk: "the disk of the state directory is almost full, slow or damaged", "understudy 状态目录所在的磁盘即将写满、无响应或已损坏";
    alert_settings: "new settings were not loaded", "understudy 未能加载新的设置";
    alert_credentials: "credentials expire soon or have expired", "understudy 的凭据即将过期或已过期";
    alert_blind(site): "the probes cannot tell whether {site} is up", "无法通过探测判断 {site} 是否正常";
    alert_standby_down(site): "the standby site {site} cannot serve users", "备用站点 {site} 无法提供服务";
    alert_wrong_volume(site): "the mirrored volume does not hold the data of Nexus at {site}", "被镜像的卷不包含 {site} 的 Nexus 的数据";
    alert_missing_copy(site): "{site} has no copy of the volume", "{site} 没有该卷的副本";
    alert_drill: "a drill has failed, and a takeover would probably fail at the same step", "演练失败，接管很可能在同一步骤失败";
    alert_degraded: "A failover would work only in part", "故障切换只能部分生效";
    alert_not_automatic: "No failover would start automatically", "故障切换不会自动开始";
    alert_not_ready: "a failover would fail now", "现在进行故障切换将会失败";
    alert_points: "recovery points are not taken as configured", "恢复点未能按配置生成";
    alert_link(site): "Ceph at {site} cannot be reached, so nothing is copied", "无法访问 {site} 的 Ceph，因此没有数据被复制";
    alert_differs(site): "the copy at {site} lacks data", "{site} 的副本缺少数据";
    alert_not_compared: "the copy is not compared as configured", "副本未能按配置进行比较";
    alert_stale: "a failover now might lose more than the limit", "现在进行故障切换，丢失的数据可能超过上限";
    alert_no_standby(site): "the service at {site} has no standby", "{site} 的服务没有可用的备用站点";
    alert_pool_space(site): "the pool at {site} may be short of room", "{site} 的存储池可能空间不足";
    alert_volume_space(site): "the volume of Nexus at {site} is nearly full", "{site} 的 Nexus 卷即将写满";
    alert_canaries(site): "old canaries fill the volume of Nexus at {site}", "旧的测试文件正在占满 {site} 的 Nexus 卷";
    alert_login(site): "Nexus at {site} refuses the daemon's user", "{site} 的 Nexus 拒绝守护进程的用户登录";
    alert_repository(site): "Nexus at {site} lacks the repository for the canaries", "{site} 的 Nexus 缺少存放测试文件的仓库";
    alert_route(site): "the route does not point to the active site {site}", "路由没有指向主用站点 {site}";
    alert_no_arrival(site): "the switch was sent, but users do not arrive at {site}", "切换请求已发送，但用户没有到达 {site}";
    alert_probe(probe): "probe {probe} has found a problem that will cause an outage", "探测 {probe} 发现了即将导致故障的问题";
    alert_cancelled: "a run was cancelled", "一次运行已被取消";
    alert_attention: "something has changed that needs attention", "有一项变化需要关注";
}

/// What is wrong, in a sentence. A translation begins with a headline, because the cause may quote other programs in English.
pub fn alert_cause(alert: &Alert, language: Language) -> String {
    if language == Language::English || alert.kind == AlertKind::Outage {
        return alert_summary(alert, language);
    }
    language.with_details(headline(alert, language), language.reported(&alert.cause))
}

/// The same without details.
pub fn alert_summary(alert: &Alert, language: Language) -> String {
    if language == Language::English { alert.cause.clone() } else { language.sentence(headline(alert, language)) }
}

fn headline(alert: &Alert, language: Language) -> String {
    let site = match alert.site.as_str() {
        unnamed if unnamed == Language::English.the_active_site() => language.the_active_site(),
        unnamed if unnamed == Language::English.the_standby_site() => language.the_standby_site(),
        name => name,
    };
    match alert.problem() {
        Problem::Outage => language.reported(&alert.cause),
        Problem::Approval => language.alert_approval().into(),
        Problem::StuckRun => language.alert_stuck().into(),
        Problem::StandbyWrites => language.alert_standby_writes(site),
        Problem::OldSiteWrites if alert.severity == AlertSeverity::Warning => language.alert_not_routed_back(site),
        Problem::OldSiteWrites => language.alert_two_writers(site),
        Problem::SelfCheck => language.alert_self_check().into(),
        Problem::Halted => language.alert_halted().into(),
        Problem::Disk => language.alert_disk().into(),
        Problem::Settings => language.alert_settings().into(),
        Problem::Credentials => language.alert_credentials().into(),
        Problem::InconclusiveProbes | Problem::Partition => language.alert_blind(site),
        Problem::StandbyDown => language.alert_standby_down(site),
        Problem::WrongVolume => language.alert_wrong_volume(site),
        Problem::MissingCopy => language.alert_missing_copy(site),
        Problem::FailedDrill => language.alert_drill().into(),
        Problem::FailedPreflight | Problem::NotReady | Problem::StrayClone => language.alert_not_ready().into(),
        Problem::Degraded => language.alert_degraded().into(),
        Problem::NotAutomatic => language.alert_not_automatic().into(),
        Problem::FailingPoints => language.alert_points().into(),
        Problem::StorageLink => language.alert_link(site),
        Problem::DifferingCopy => language.alert_differs(site),
        Problem::FailingComparison => language.alert_not_compared().into(),
        Problem::OldCopy => language.alert_stale().into(),
        Problem::NoStandby => language.alert_no_standby(site),
        Problem::PoolSpace => language.alert_pool_space(site),
        Problem::VolumeSpace => language.alert_volume_space(site),
        Problem::GrowingCanaries => language.alert_canaries(site),
        Problem::RefusedLogin => language.alert_login(site),
        Problem::MissingRepository => language.alert_repository(site),
        Problem::RouteMismatch => language.alert_route(site),
        Problem::PublicNameFails | Problem::PublicNameElsewhere => language.alert_no_arrival(site),
        Problem::ProbeWarning => language.alert_probe(&alert.subject),
        Problem::CancelledRun => language.alert_cancelled().into(),
        Problem::Attention => language.alert_attention().into(),
    }
}
