//! The cause of an alert in a reader's language, for the web UI and for chat messages.

use understudy_core::{AT_STANDBY, Alert, AlertKind, AlertSeverity, DIFFERS, NOT_COMPARED, WRONG_VOLUME};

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
    alert_drill: "a drill has failed, and a takeover would probably fail at the same step", "演练失败，接管很可能在同一步骤失败";
    alert_not_ready: "a failover would fail now", "现在进行故障切换将会失败";
    alert_points: "recovery points are not taken as configured", "恢复点未能按配置生成";
    alert_differs(site): "the copy at {site} lacks data", "{site} 的副本缺少数据";
    alert_not_compared: "the copy is not compared as configured", "副本未能按配置进行比较";
    alert_stale: "a failover now might lose more than the limit", "现在进行故障切换，丢失的数据可能超过上限";
    alert_no_standby(site): "the service at {site} has no standby", "{site} 的服务没有可用的备用站点";
    alert_pool_space(site): "the pool at {site} may be short of room", "{site} 的存储池可能空间不足";
    alert_route(site): "the route does not point to the active site {site}", "路由没有指向主用站点 {site}";
    alert_probe(probe): "probe {probe} has found a problem that will cause an outage", "探测 {probe} 发现了即将导致故障的问题";
    alert_cancelled: "a run was cancelled", "一次运行已被取消";
    alert_attention: "something has changed that needs attention", "有一项变化需要关注";
}

/// What is wrong, in a sentence. A translation begins with a headline, because the cause may quote other programs in English.
#[must_use]
pub fn alert_cause(alert: &Alert, language: Language) -> String {
    if language == Language::English || alert.kind == AlertKind::Outage {
        return alert_summary(alert, language);
    }
    language.with_details(headline(alert, language), language.reported(&alert.cause))
}

/// The same without details.
#[must_use]
pub fn alert_summary(alert: &Alert, language: Language) -> String {
    if language == Language::English { alert.cause.clone() } else { language.sentence(headline(alert, language)) }
}

fn headline(alert: &Alert, language: Language) -> String {
    let site = match alert.site.as_str() {
        unnamed if unnamed == Language::English.the_active_site() => language.the_active_site(),
        unnamed if unnamed == Language::English.the_standby_site() => language.the_standby_site(),
        name => name,
    };
    match (alert.kind, alert.subject.as_str()) {
        (AlertKind::Outage, _) => language.reported(&alert.cause),
        (AlertKind::Approval, _) => language.alert_approval().into(),
        (AlertKind::Stuck, _) => language.alert_stuck().into(),
        (AlertKind::OldPrimaryReturned, AT_STANDBY) => language.alert_standby_writes(site),
        (AlertKind::OldPrimaryReturned, _) if alert.severity == AlertSeverity::Warning => {
            language.alert_not_routed_back(site)
        }
        (AlertKind::OldPrimaryReturned, _) => language.alert_two_writers(site),
        (AlertKind::SelfCheck, _) => language.alert_self_check().into(),
        (AlertKind::Halted, _) => language.alert_halted().into(),
        (AlertKind::Disk, _) => language.alert_disk().into(),
        (AlertKind::Settings, _) => language.alert_settings().into(),
        (AlertKind::Credentials, _) => language.alert_credentials().into(),
        (AlertKind::Blind, _) => language.alert_blind(site),
        (AlertKind::NotReady, "service") => language.alert_standby_down(site),
        (AlertKind::NotReady, WRONG_VOLUME) => language.alert_wrong_volume(site),
        (AlertKind::NotReady, "drill") => language.alert_drill().into(),
        (AlertKind::NotReady, _) => language.alert_not_ready().into(),
        (AlertKind::StaleCopy, "points") => language.alert_points().into(),
        (AlertKind::StaleCopy, DIFFERS) => language.alert_differs(site),
        (AlertKind::StaleCopy, NOT_COMPARED) => language.alert_not_compared().into(),
        (AlertKind::StaleCopy, _) => language.alert_stale().into(),
        (AlertKind::NoStandby, _) => language.alert_no_standby(site),
        (AlertKind::PoolSpace, _) => language.alert_pool_space(site),
        (AlertKind::RouteMismatch, _) => language.alert_route(site),
        (AlertKind::ProbeWarning, probe) => language.alert_probe(probe),
        (AlertKind::Attention, "cancelled") => language.alert_cancelled().into(),
        (AlertKind::Attention, _) => language.alert_attention().into(),
    }
}
