//! The cause of an alert in a reader's language, for the web UI and for chat messages.

use understudy_core::{AT_STANDBY, Alert, AlertKind, DIFFERS, NOT_COMPARED, WRONG_VOLUME};
use understudy_words::catalogue::in_chinese;

use super::language::Language;

/// What is wrong, in a sentence.
#[must_use]
pub fn alert_cause(alert: &Alert, language: Language) -> String {
    match language {
        Language::English => alert.cause.clone(),
        Language::Chinese if alert.kind == AlertKind::Outage => alert_summary(alert, language),
        Language::Chinese => format!("{}。详情：{}", headline(alert), in_chinese(&alert.cause)),
    }
}

/// The same without details.
#[must_use]
pub fn alert_summary(alert: &Alert, language: Language) -> String {
    match language {
        Language::English => alert.cause.clone(),
        Language::Chinese => format!("{}。", headline(alert)),
    }
}

fn headline(alert: &Alert) -> String {
    let site = match alert.site.as_str() {
        "the active site" => "主用站点",
        "the standby site" => "备用站点",
        name => name,
    };
    match (alert.kind, alert.subject.as_str()) {
        (AlertKind::Outage, _) => in_chinese(&alert.cause),
        (AlertKind::Approval, _) => "有一项故障切换等待审批".into(),
        (AlertKind::Stuck, _) => "运行无法继续，需要人工处理".into(),
        (AlertKind::OldPrimaryReturned, AT_STANDBY) => format!("备用站点 {site} 也在接受写入"),
        (AlertKind::OldPrimaryReturned, _) if alert.command.contains(" return ") => {
            format!("{site} 已恢复服务，但流量仍未切回")
        }
        (AlertKind::OldPrimaryReturned, _) => format!("服务迁出后，{site} 又开始提供服务，两个站点可能同时接受写入"),
        (AlertKind::SelfCheck, _) => "understudy 自检失败，在此期间不会报告故障，也不会发起故障切换".into(),
        (AlertKind::Halted, _) => "understudy 无法写入日志，不会进行故障切换".into(),
        (AlertKind::Disk, _) => "understudy 状态目录所在的磁盘即将写满、无响应或已损坏".into(),
        (AlertKind::Settings, _) => "understudy 未能加载新的设置".into(),
        (AlertKind::Credentials, _) => "understudy 的凭据即将过期或已过期".into(),
        (AlertKind::Blind, _) => format!("无法通过探测判断 {site} 是否正常"),
        (AlertKind::NotReady, "service") => format!("备用站点 {site} 无法提供服务"),
        (AlertKind::NotReady, WRONG_VOLUME) => format!("被镜像的卷不包含 {site} 的 Nexus 的数据"),
        (AlertKind::NotReady, "drill") => "演练失败，接管很可能在同一步骤失败".into(),
        (AlertKind::NotReady, _) => "现在进行故障切换将会失败".into(),
        (AlertKind::StaleCopy, "points") => "恢复点未能按配置生成".into(),
        (AlertKind::StaleCopy, DIFFERS) => format!("{site} 的副本缺少数据"),
        (AlertKind::StaleCopy, NOT_COMPARED) => "副本未能按配置进行比较".into(),
        (AlertKind::StaleCopy, _) => "现在进行故障切换，丢失的数据可能超过上限".into(),
        (AlertKind::NoStandby, _) => format!("{site} 的服务没有可用的备用站点"),
        (AlertKind::RouteMismatch, _) => format!("路由没有指向主用站点 {site}"),
        (AlertKind::ProbeWarning, probe) => format!("探测 {probe} 发现了即将导致故障的问题"),
        (AlertKind::Attention, "cancelled") => "一次运行已被取消".into(),
        (AlertKind::Attention, _) => "有一项变化需要关注".into(),
    }
}
