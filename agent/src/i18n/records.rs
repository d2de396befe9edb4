//! A record of the journal as a Chinese sentence. The English one is [`understudy_words::records::sentence`].

use understudy_core::{
    Ending, FenceOutcome, FenceProof, Reading, Record, Role, SiteNames, StepResult, WitnessSays, Writes,
};
use understudy_words::text::date_time;

use super::alert::alert_summary;
use super::language::Language::Chinese;

/// The sentence, and the diagnostic text that the record quotes, which may be empty. None for bookkeeping.
#[allow(clippy::too_many_lines, reason = "one arm for each kind of record")]
pub fn chinese_sentence<'a>(record: &'a Record, sites: &SiteNames) -> Option<(String, &'a str)> {
    let from = sites.remote.as_deref().unwrap_or("原站点");
    let to = sites.local.as_deref().unwrap_or("本站点");
    let name = |step: &understudy_core::Step| format!("“{}”", Chinese.step_name(*step));
    let who = |by: &str| Chinese.person(by);
    let sentence = match record {
        Record::Started { version, .. } => format!("understudy {version} 已启动"),
        Record::SelfCheck { check, from, to } => format!("自检 {check}：{} → {}", reading(*from), reading(*to)),
        Record::SelfCheckFailure { why: Some(_) } => Chinese.self_check_failed().into(),
        Record::SelfCheckFailure { why: None } => "自检已恢复".into(),
        Record::Signal { probe, from, to, .. } => format!("探测 {probe}：{} → {}", reading(*from), reading(*to)),
        Record::Witness { witness, says, .. } => match says {
            WitnessSays::Absent => format!("见证者 {witness} 没有应答"),
            WitnessSays::Blind => format!("见证者 {witness} 自检失败"),
            WitnessSays::Alive => format!("见证者 {witness} 报告 {from} 正常"),
            WitnessSays::Down => format!("见证者 {witness} 报告 {from} 中断"),
            WitnessSays::Unsure => format!("见证者 {witness} 无法判断 {from} 是否正常"),
        },
        Record::SignOfLife { .. } => format!("{from} 出现存活迹象"),
        Record::Verdict { from, to, .. } => format!("判定：{} → {}", Chinese.badge(*from), Chinese.badge(*to)),
        Record::HoldDownBegan { .. } => "确认等待开始".into(),
        Record::Round { number, held_ms, .. } => format!("确认等待：第 {number} 轮已确认，{} 秒", held_ms / 1000),
        Record::HoldDownBroken { .. } => "确认等待已取消".into(),
        Record::Shadow { would_act: true, .. } => "auto 模式会在此时启动故障切换".into(),
        Record::Shadow { .. } => "auto 模式不会在此时启动故障切换".into(),
        Record::Gates { at, gates, .. } => {
            let closed = gates.iter().filter(|gate| !gate.open).count();
            format!("{}时检查条件：满足 {}，未满足 {closed}", name(at), gates.len() - closed)
        }
        Record::Requested { request } => {
            format!("审批请求 {}，可能丢失的数据：{}", request.id, Chinese.loss(request.bound))
        }
        Record::Escalated { request, .. } => format!("审批请求 {request} 仍未答复，已再次发送"),
        Record::Answered { request, by, answer, .. } => Chinese.answer_words(by, request.as_str(), answer),
        Record::Voided { request, .. } => format!("审批请求 {request} 已撤回"),
        Record::Refused { by, .. } => format!("{} 的命令被拒绝", who(by)),
        Record::RunStarted { run, .. } => format!("运行 {} 开始，共 {} 步", run.id, run.steps.len()),
        Record::PreparationBegan { run, .. } => format!("运行 {} 在获得批准之前开始在 {to} 准备 Nexus", run.id),
        Record::PointBegun { point, .. } => format!("开始生成 {} 的恢复点", date_time(point.taken_ms)),
        Record::PointArrived { point, .. } => format!("{} 的恢复点已完整到达 {to}", date_time(point.taken_ms)),
        Record::Intent { step, attempt: 1, .. } => format!("{}开始", name(step)),
        Record::Intent { step, attempt, .. } => format!("{}开始，第 {attempt} 次尝试", name(step)),
        Record::Noted { step, key, .. } => format!("{}记下 {key}", name(step)),
        Record::Outcome { step, result: StepResult::Done { .. }, .. } => format!("{}完成", name(step)),
        Record::Outcome { step, again_ms: Some(_), .. } => format!("{}失败，将会重试", name(step)),
        Record::Outcome { step, .. } | Record::Stuck { step, .. } => format!("{}卡住，需要人工处理", name(step)),
        Record::Retried { step, by, .. } => format!("{} 要求重试{}", who(by), name(step)),
        Record::Skipped { step, by, reason, .. } => format!("{} 跳过了{}：{reason}", who(by), name(step)),
        Record::UnfencedAccepted { consent, .. } => {
            format!("{} 接受 {from} 的隔离未确认：{}", who(&consent.by), consent.reason)
        }
        Record::RunStopping { run, .. } => format!("运行 {run} 正在取消"),
        Record::RunEnded { run, ending, .. } => match ending {
            Ending::Succeeded => format!("运行 {run} 已完成"),
            Ending::Stopped { .. } => format!("运行 {run} 已取消"),
            Ending::Abandoned { by, reason } => format!("运行 {run} 已由 {} 放弃：{reason}", who(by)),
        },
        Record::RoleChanged { role, epoch, .. } => match role {
            Role::AtRemote => format!("{from} 是主用站点，纪元 {epoch}"),
            Role::Moving { run } => format!("正在切换到 {to}（运行 {run}），纪元 {epoch}"),
            Role::AtLocal => format!("{to} 是主用站点，纪元 {epoch}"),
        },
        Record::RouteFollowed { .. } => "路由已指向另一站点，角色随之改变".into(),
        Record::VolumesRead { volumes, .. } => match (volumes.local.served_clone(), volumes.remote.is_unprotected()) {
            (Some(clone), _) => format!("{to} 的 PVC 指向已提供过服务的克隆卷 {}", clone.image),
            (None, true) => format!("被镜像的卷不包含 {from} 的 Nexus 的数据"),
            (None, false) => return None,
        },
        Record::RouteConfirmed { .. } => "路由已指向主用站点".into(),
        Record::Overruled { run, .. } => format!("运行 {run} 结束，其更改不会被撤销"),
        Record::RouteNotSwitched { run, .. } => format!("运行 {run} 未切换路由，可以撤销"),
        Record::Declared { role, consent, .. } => {
            format!("{} 声明 {} 为主用站点：{}", who(&consent.by), sites.argument(role.active_site()), consent.reason)
        }
        Record::Following { leader: Some(leader), .. } => format!("副本 {leader} 成为领导者"),
        Record::Following { leader: None, .. } | Record::Adopted { .. } => return None,
        Record::Copied { shared, .. } => return chinese_sentence(&shared.record, sites),
        Record::Elected { predecessor: None, .. } => "副本以自己的状态成为领导者".into(),
        Record::Elected { predecessor: Some(before), .. } => {
            format!("新的领导者从副本 {} 的第 {} 条记录继续", before.replica, before.seq)
        }
        Record::LeaseTakenOver { epoch, .. } => format!("本守护进程接替了另一个守护进程，纪元 {epoch}"),
        Record::FenceProven { proof, .. } => match proof {
            FenceProof::Confirmed => "隔离状态允许继续：隔离已确认".into(),
            FenceProof::Witnessed { witness } => format!("隔离状态允许继续：见证者 {witness} 报告站点中断"),
            FenceProof::Accepted(consent) => format!("隔离状态允许继续：{} 已接受隔离未确认", who(&consent.by)),
        },
        Record::PointsLost { .. } => format!("{to} 已没有完整的恢复点"),
        Record::OldSiteRead { writes, .. } => match writes {
            Writes::Accepted => format!("{from} 的 Nexus 正在接受写入"),
            Writes::Refused => format!("{from} 的 Nexus 为只读"),
            Writes::NoAnswer => format!("{from} 的 Nexus 没有应答"),
            Writes::Unknown => format!("{from} 的 Nexus 未表明是否接受写入"),
        },
        Record::RefenceBegun { .. } => format!("正在重新隔离 {from}"),
        Record::RefenceEnded { outcome: FenceOutcome::Confirmed { .. }, .. } => "隔离已确认".into(),
        Record::RefenceEnded { .. } => Chinese.fence_not_confirmed().into(),
        Record::Paused { pause, .. } => Chinese.paused(who(&pause.by), &pause.reason),
        Record::Resumed { .. } => "暂停已结束".into(),
        Record::Blocked { .. } => "自动故障切换已锁定，直到操作员允许".into(),
        Record::SwitchoverPlanned { plan: Some(plan), .. } => {
            Chinese.planned(date_time(plan.at_wall_ms), who(&plan.by))
        }
        Record::SwitchoverPlanned { plan: None, .. } => "切换计划已结束".into(),
        Record::Exported { version, .. } => format!("故障切换将使用导出对象的版本 {version}"),
        Record::Unblocked { by, .. } => format!("{} 重新允许自动故障切换", who(by)),
        Record::OldPrimaryReturned { .. } => format!("{from} 在故障切换后重新上线"),
        Record::SeenAlive { .. } => format!("首次确认 {from} 正常"),
        Record::Alerted { alert, .. } => format!("告警：{}", alert_summary(alert, Chinese)),
        Record::AlertResolved { kind, .. } => format!("告警 {kind} 已恢复"),
        Record::Silenced { silence, .. } => format!("已由 {} 静默：{}", who(&silence.by), silence.reason),
        Record::SilenceEnded { .. } => "静默已结束".into(),
        _ => return None,
    };
    Some((sentence, quoted(record)))
}

/// Why something failed, in the words of whatever reported it.
fn quoted(record: &Record) -> &str {
    match record {
        Record::SelfCheckFailure { why: Some(text) }
        | Record::HoldDownBroken { cause: text, .. }
        | Record::Voided { why: text, .. }
        | Record::Refused { why: text, .. }
        | Record::Outcome { result: StepResult::Failed { message: text, .. }, .. }
        | Record::RefenceEnded { outcome: FenceOutcome::Unconfirmed { why: text }, .. }
        | Record::Stuck { message: text, .. }
        | Record::RunStopping { why: text, .. } => text,
        _ => "",
    }
}

fn reading(reading: Reading) -> String {
    match reading {
        Reading::Up => Chinese.up().into(),
        Reading::Down(why) => format!("{}（{}）", Chinese.down(), Chinese.reported(why.explanation())),
        Reading::Unknown(why) => format!("{}（{}）", Chinese.unknown(), Chinese.reported(why.explanation())),
    }
}

#[cfg(test)]
mod tests {
    use understudy_words::records::sentence;

    use super::*;
    use crate::samples::{every_kind, sites};

    #[test]
    fn every_record_with_an_english_sentence_has_a_chinese_one() {
        for record in every_kind() {
            let (english, chinese) = (sentence(&record, &sites()), chinese_sentence(&record, &sites()));

            assert_eq!(english.is_some(), chinese.is_some_and(|(text, _)| !text.is_ascii()), "{record:?}");
        }
    }
}
