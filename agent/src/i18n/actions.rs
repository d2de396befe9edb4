//! The texts of what an operator can do in the web UI: each button, and what its confirmation says will happen.

use super::language::messages;

messages! {
    actions: "Actions", "操作";
    what_happens: "What will happen", "将会发生什么";
    cancel: "Cancel", "取消";
    duration_label: "For how long", "持续时间";
    until_resumed: "until it is resumed", "直到手动恢复";
    needs_operator: "An action here needs the role operator.", "此处的操作需要 operator 角色。";
    not_offered: "This action is not possible now", "现在无法执行此操作";
    not_offered_how: "The state of the pair has changed. Nothing was done. Go back to see the current state.", "配对的状态已改变，未执行任何操作。请返回查看当前状态。";
    action_needs_reason: "The reason or the accepted loss is missing. Nothing was changed.", "缺少原因或所接受的丢失量。没有产生任何影响。";

    do_use_point: "Fail over to this", "切换到此恢复点";
    use_point_effect(time): "A failover in this outage uses the recovery point of {time}, and loses what came after it. Nexus is prepared on it, and you are asked for approval again. If the failover was denied, both happen only after you lift the denial.", "本次故障的切换将使用 {time} 的恢复点，此后的数据会丢失。Nexus 将基于它重新准备，并再次请求审批。如果已拒绝切换，这两步要在撤销拒绝之后才会进行。";
    do_pin: "Pin", "固定";
    pin_effect(time): "The recovery point of {time} is kept until it is unpinned. Its space grows as the data changes. The pin shows once the next point is taken.", "{time} 的恢复点将一直保留到取消固定，占用的空间会随数据变更而增长。生成下一个恢复点后才会显示为已固定。";
    do_unpin: "Unpin", "取消固定";
    unpin_effect(time): "The recovery point of {time} expires like any other. It may be removed at once.", "{time} 的恢复点将像其他恢复点一样过期，可能立即被删除。";
    do_inspect: "Inspect", "查看";
    inspect_effect(time, to): "An isolated Nexus runs at {to} for an hour, on the data of {time}. The run shows how to reach it. Users notice nothing.", "在 {to} 基于 {time} 的数据运行一个与外界断开的 Nexus，持续一小时。运行中会显示访问方法。用户不受影响。";
    do_restore: "Restore", "还原";
    restore_effect(time, from, to, pair, point): "All changes in Nexus at {from} since {time} are undone: uploads, deletions, users, settings and upgrades. First Nexus is tried on that point at {to}. Then users have no Nexus while the changes are overwritten. A pinned point keeps the current state. Suspend GitOps first, or it starts Nexus too early. `understudy restore {pair} {point} --dry-run` shows how long it takes.", "{from} 的 Nexus 自 {time} 以来的全部变更都将被撤销：上传、删除、用户、设置和升级。先在 {to} 试运行该恢复点，随后覆盖变更，期间用户无法使用 Nexus。当前状态会保留为一个已固定的恢复点。请先暂停 GitOps，否则它会过早启动 Nexus。`understudy restore {pair} {point} --dry-run` 会显示所需时间。";
    type_lost: "The possible loss is above the limit. To accept losing the uploads of at most this long, type", "可能的数据丢失超过上限。如接受最多丢失以下时长的上传，请输入";
    type_undone: "Users keep working until Nexus stops, and those changes are undone too. To accept undoing at most this long, type", "Nexus 停止之前用户仍在使用，这些变更也会被撤销。如接受最多撤销以下时长的变更，请输入";

    do_lift_denial: "Lift the denial", "撤销拒绝";
    lift_denial_effect: "The daemon asks for approval again. In mode auto it may fail over at once, also if an earlier failover had blocked that.", "守护进程将再次请求审批。在 auto 模式下，它可能立即执行故障切换，即使先前的故障切换曾阻止这样做。";
    do_force(to): "Force a failover to {to}", "强制故障切换到 {to}";
    force_unfenced_effect(from, to): "Nexus at {from} has lost its storage. The daemon tells it to stop, and moves the service to {to}. You accept that the fence is not confirmed: {from} may write to its own image once its storage is back, and is fenced then. Uploads that were not copied yet stay at {from}.", "{from} 的 Nexus 已失去存储。守护进程将让它停止，并把服务迁移到 {to}。您接受隔离未得到确认：存储恢复后 {from} 可能写入它自己的镜像，届时它会被隔离。尚未复制的上传会留在 {from}。";
    force_effect(from, to): "The outage of {from} is not confirmed. The daemon tries to fence {from}, and moves the service to {to}. Uploads that were not copied yet stay at {from}. If the fence is not confirmed, you are asked before the run continues.", "{from} 的整体故障尚未确认。守护进程将尝试隔离 {from}，并把服务迁移到 {to}。尚未复制的上传会留在 {from}。如果隔离未得到确认，继续之前会询问您。";
    force_route_effect(to): "{to} is checked, and users are routed there.", "检查 {to}，然后将用户引导到该站点。";
    do_repair: "Repair the copy", "修复副本";
    repair_effect(from): "The objects that differ are written again at {from}, with the bytes that they have, so that they are copied again. Nexus keeps running.", "在 {from} 按原有内容重写存在差异的对象，使其被重新复制。Nexus 继续运行。";
    do_drill: "Run a drill", "开始演练";
    drill_effect(to): "An isolated Nexus starts at {to} on a copy of the data. It is checked and removed again. Users notice nothing.", "在 {to} 基于数据的副本启动一个与外界断开的 Nexus，检查后将其删除。用户不受影响。";
    do_switchover(to): "Switch over to {to}", "计划切换到 {to}";
    switchover_clone_effect(from, to): "{from} stops taking uploads, its last data is copied, and users are routed to {to}. No data is lost. The service then runs on a clone and has no standby until it returns.", "{from} 停止接受上传，复制最后的数据后，用户被引导到 {to}。不会丢失数据。之后服务在克隆卷上运行，切回之前没有备用站点。";
    switchover_promote_effect(from, to): "Nexus at {from} is stopped, its last data is copied, Nexus starts at {to}, and users are routed there. No data is lost. The service is down until Nexus has started.", "停止 {from} 的 Nexus，复制最后的数据，在 {to} 启动 Nexus 并引导用户。不会丢失数据。Nexus 启动完成之前服务不可用。";
    do_cancel_switchover: "Cancel the planned switchover", "取消已计划的切换";
    cancel_switchover_effect: "The planned switchover will not begin.", "已计划的切换将不会开始。";
    do_return(from): "Return to {from}", "切回 {from}";
    return_effect(from, to): "The changes made at {to} are copied to {from}. Uploads are refused during the last copy and while Nexus starts at {from}. Then users are routed there. What {from} had is kept in a snapshot. Uploads that only {from} has are copied where their format allows it. After a failover to an older recovery point they are only listed, unless you run `understudy return --copy-uploads` instead. Suspend GitOps for Nexus at {from} first, or it starts Nexus too early.", "将 {to} 的变更复制到 {from}。最后一次复制及 {from} 的 Nexus 启动期间暂停上传，随后将用户引导回去。{from} 原有的数据保留在快照中。仅 {from} 才有的上传会在格式允许时被复制。如果故障切换使用了较早的恢复点，这些上传只会被列出，除非改为运行 `understudy return --copy-uploads`。请先暂停 {from} 上 Nexus 的 GitOps，否则它会过早启动 Nexus。";
    return_promote_effect(from, to): "Nexus at {to} is stopped, its last data is copied, Nexus starts at {from}, and users are routed there. The service is down until Nexus has started.", "停止 {to} 的 Nexus，复制最后的数据，在 {from} 启动 Nexus 并引导用户。Nexus 启动完成之前服务不可用。";
    return_route_effect(from): "{from} is checked, and users are routed there again.", "检查 {from}，然后将用户重新引导到该站点。";
    do_stay(to): "Stay at {to}", "留在 {to}";
    stay_effect(from, to): "The clone at {to} becomes an independent volume, and a return is no longer possible. The service has no standby until {from} is reprotected.", "{to} 的克隆将成为独立的卷，之后无法再切回。在 {from} 重新建立保护之前，服务没有备用站点。";
    do_pause: "Pause failover", "暂停故障切换";
    pause_effect: "No failover and no new step starts, even in an outage, and an old site that takes writes is not fenced again. Steps that are under way finish. Alerts are still sent.", "即使发生故障，也不会启动故障切换或新的步骤；原站点如果接受写入，也不会被重新隔离。进行中的步骤会执行完毕。告警照常发送。";
    do_resume: "Resume failover", "恢复故障切换";
    resume_effect: "Failovers and steps can start again.", "故障切换和步骤可以再次启动。";
    do_silence: "Silence alerts", "静默告警";
    silence_effect: "New alerts are held back, and sent when the silence ends if they still apply. Alerts that need a decision are always sent.", "新的告警将被暂缓；静默结束时如果仍然存在，则会发送。需要人工决定的告警始终发送。";
    do_end_silence: "End the silence", "结束静默";
    end_silence_effect: "Alerts that were held back are sent now.", "被暂缓的告警将立即发送。";
    do_retry: "Retry the step", "重试该步骤";
    do_accept_doubts: "Accept the doubts", "接受疑点";
    accept_doubts_effect(doubts): "The run goes on with Nexus as it is, in your name, although: {doubts}", "运行将以您的名义按现状继续使用 Nexus，尽管：{doubts}";
    retry_effect(step): "The step “{step}” is tried again, and the run continues if it succeeds. Fix the cause first.", "重新执行步骤“{step}”，成功后运行继续。请先排除原因。";
    do_skip: "Skip the step", "跳过该步骤";
    skip_effect(step): "The run continues without the step “{step}”. Skip it only if you have done its work by hand, or do not need it.", "运行将跳过步骤“{step}”继续。仅在已手动完成或不需要该步骤时跳过。";
    do_abandon: "Abandon the run", "放弃本次运行";
    do_end_inspection: "End the inspection", "结束查看";
    end_inspection_effect: "The isolated Nexus is removed. Users notice nothing.", "删除与外界断开的 Nexus。用户不受影响。";
    abandon_early_effect: "The run is cancelled, and what it has done is undone. The active site stays the same.", "运行被取消，已完成的操作会被撤销。主用站点保持不变。";
    abandon_restore_effect: "The restore is past its point of no return, so nothing is undone. The image may be partly overwritten, and Nexus may stay down until you restore it on the command line.", "还原已越过不可回退点，因此不会撤销任何操作。镜像可能已被部分覆盖；通过命令行再次还原之前，Nexus 可能一直处于停止状态。";
    abandon_late_effect: "The run is past its point of no return, so nothing is undone. The move stays incomplete, and users may not be served until you finish it on the command line.", "运行已越过不可回退点，因此不会撤销任何操作。切换将处于未完成状态；通过命令行完成之前，用户可能无法访问服务。";
}
