//! The cause of an alert in a reader's language, for the web UI and for chat messages.

use understudy_core::{
    AT_STANDBY, Alert, AlertKind, DIFFERS, INTERMITTENT, NOT_COMPARED, ProbeFault, Reason, WRONG_VOLUME,
};
use understudy_words::catalogue::in_chinese;

use super::language::Language;

/// What is wrong, in a sentence.
#[must_use]
pub fn alert_cause(alert: &Alert, language: Language) -> String {
    let faults: Vec<String> = alert.faults.iter().map(fault).collect();
    match language {
        Language::English => alert.cause.clone(),
        Language::Chinese if faults.is_empty() => format!("{}。详情：{}", headline(alert), in_chinese(&alert.cause)),
        Language::Chinese => format!("{}：{}。", headline(alert), faults.join("；")),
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
        (AlertKind::Outage, _) if alert.state == INTERMITTENT => format!("{site} 的服务反复失败"),
        (AlertKind::Outage, _) => format!("{site} 的服务不可用"),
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

fn fault(ProbeFault { probe, reason, detail }: &ProbeFault) -> String {
    let what = chinese_reason(*reason);
    match detail {
        Some(detail) => format!("{what}（探测 {probe}：{}）", in_chinese(detail)),
        None => format!("{what}（探测 {probe}）"),
    }
}

impl Language {
    /// Why a reading is not Up, in a few words.
    pub(crate) fn reading_reason(self, reason: Reason) -> String {
        match self {
            Language::English => reason.to_string(),
            Language::Chinese => chinese_reason(reason).to_owned(),
        }
    }
}

fn chinese_reason(reason: Reason) -> &'static str {
    match reason {
        Reason::Refused => "连接被拒绝",
        Reason::Reset => "连接在响应前被断开",
        Reason::TimedOut => "响应超时",
        Reason::ServerError => "服务器返回错误",
        Reason::WrongIdentity => "响应不是来自该服务",
        Reason::NotWritable => "无法写入",
        Reason::CheckFailed => "系统检查未通过",
        Reason::CanaryRefused => "测试上传被拒绝",
        Reason::CanaryDamaged => "测试上传的内容无法完整读回",
        Reason::StorageSilent => "存储没有响应",
        Reason::ProgramSaysDown => "检查程序报告失败",
        Reason::WrongAnswer => "域名没有解析到预期地址",
        Reason::Unauthorized => "缺少登录凭据或凭据无效",
        Reason::Forbidden => "访问被拒绝",
        Reason::Tls => "TLS 连接失败",
        Reason::LocalDns => "域名无法解析",
        Reason::Unreachable => "没有到主机的路由",
        Reason::Unparsable => "响应无法解析",
        Reason::TooLarge => "响应过大",
        Reason::ToolMissing => "缺少所需的程序",
        Reason::LocalFault => "本机资源不足",
        Reason::Starting => "仍在启动",
        Reason::NotYet | Reason::Stale | Reason::Late => "没有最新的探测结果",
        Reason::NoAdvance | Reason::BadSignature | Reason::WitnessBlind | Reason::NoVote | Reason::Unmapped => {
            "响应与预期不符"
        }
    }
}
