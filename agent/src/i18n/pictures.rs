//! The labels in the pictures of the web UI.

use super::language::messages;

messages! {
    users_go_to(site): "Users → {site}", "用户 → {site}";
    fenced: "Fenced", "已隔离";
    not_fenced: "Not fenced", "未隔离";
    takes_uploads: "Writable", "可写入";
    read_only: "Read-only", "只读";
    silent: "No answer", "无应答";
    starting: "Starting", "启动中";
    ready: "Ready", "已就绪";
    isolated: "Isolated", "与外界断开";
    being_restored: "Restoring", "还原中";
    proven: "Proven", "已证实";
    not_compared: "Not proven", "未证实";
    damaged: "Damaged", "已损坏";
    copy_missing: "Missing", "不存在";
    mirror_label: "Mirror", "同步";
    mirror_unused: "none", "无";
    copying_back: "copies back", "正在回传";
    now: "now", "现在";
    loss_of_day(most, target): "The possible loss was at most {most}; {target}", "可能的丢失量最多为 {most}；{target}";
    waiting: "Waiting", "等待";
    switch: "Switch", "切换";
    drill_mark: "Drill", "演练";
    more_points(count): "{count} more, and details", "另外 {count} 个及详细信息";
    changed_after(size): "{size} changed after it", "此后变更了 {size}";
    down_for: "Down for", "已中断";
    loses_up_to: "Loses up to", "最多丢失";
    loses_if_down(site): "Loss if {site} is down", "{site} 中断时的丢失量";
    loses_if_cut(loss): "{loss} if it is cut off", "仅链路中断时 {loss}";
}
