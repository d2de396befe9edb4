//! The steps that a run can have: one table with the facts of each. `plan.rs` says in which runs and in which order they come.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What holds for a step in every run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StepSpec {
    /// What users type and the journal stores.
    pub name: &'static str,
    /// What it does, in a few words.
    pub title: &'static str,
    /// The same in Chinese.
    pub title_zh: &'static str,
    /// What it does, in a sentence.
    pub summary: &'static str,
    /// What it may touch.
    pub effect: StepEffect,
    /// When it is overdue.
    pub limit: StepLimit,
    /// How long it usually takes. This is only shown.
    pub typical: TypicalTime,
    /// Whether it reads the exported Kubernetes objects.
    pub uses_exports: bool,
    /// The setting that puts it into a plan, and so must not change while a run is open.
    pub setting: Option<&'static str>,
}

/// What a step may touch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StepEffect {
    /// Nothing: the core performs it itself, from new readings.
    Recheck,
    /// Nothing in production, so it can be cancelled at any moment.
    Preparation,
    /// Anything.
    Write,
}

/// After which time a step is overdue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StepLimit {
    /// `limits.step_overdue`.
    Normal,
    /// `deploy.ready_within` more than that.
    NexusStart,
    /// `limits.promote_overdue`.
    Promote,
    /// A day. Such a step copies data, and fails on its own when it makes no progress.
    Long,
}

/// How long a step usually takes.
///
/// # Source
/// `docs/performance.md`, rounded up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TypicalTime {
    /// This many seconds.
    Seconds(u64),
    /// This many seconds more than Nexus needs to start.
    AfterStart(u64),
    /// It depends on the amount of data, or on an operator.
    Unknown,
}

macro_rules! steps {
    ($($step:ident $name:literal [$effect:ident, $limit:ident, $typical:expr, $exports:expr, $setting:expr]
        $title:literal $title_zh:literal $summary:literal;)*) => {
        /// One node of a plan.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Step {
            /// Switches one target of the route, by its position in the list.
            Route(u8),
            $(#[doc = $summary] $step,)*
        }

        impl Step {
            /// Every step. `Route(0)` stands for each target of the route.
            pub const ALL: &[Step] = &[$(Step::$step,)* Step::Route(0)];

            /// Its row of the table.
            #[must_use]
            pub fn spec(self) -> &'static StepSpec {
                use TypicalTime::{AfterStart, Seconds, Unknown};
                match self {
                    $(Step::$step => &StepSpec {
                        name: $name,
                        title: $title,
                        title_zh: $title_zh,
                        summary: $summary,
                        effect: StepEffect::$effect,
                        limit: StepLimit::$limit,
                        typical: $typical,
                        uses_exports: $exports,
                        setting: $setting,
                    },)*
                    Step::Route(_) => &ROUTE,
                }
            }
        }
    };
}

const EXPORTS: bool = true;
const NO_EXPORTS: bool = false;
const STORAGE: Option<&str> = Some("storage");
const WORKLOAD: Option<&str> = Some("restore and deploy");
const TAKEOVER: Option<&str> = Some("takeover");
const BOTH_CEPHS: Option<&str> = Some("storage, restore, deploy and the Ceph of the other site");

// Variant, name, [effect, limit, typical time, exports, setting], titles, summary.
steps! {
    Recheck "recheck" [Recheck, Normal, Seconds(1), NO_EXPORTS, None]
        "Check the outage again" "再次确认故障"
        "Probes the active site again before anything is written.";
    Fence "fence" [Write, Normal, Seconds(6), EXPORTS, None]
        "Fence the old site" "隔离原站点"
        "Stops writes at the site that the service leaves.";
    ConsistencyPoint "consistency-point" [Write, Normal, Seconds(1), NO_EXPORTS, STORAGE]
        "Find the newest complete copy" "查找最新的完整副本"
        "Reads which snapshot a promotion would leave.";
    Quiesce "quiesce" [Write, Normal, Seconds(4), NO_EXPORTS, STORAGE]
        "Stop mirroring" "停止镜像"
        "Keeps the local rbd-mirror from changing the images.";
    Restore "restore" [Write, Normal, Seconds(1), EXPORTS, WORKLOAD]
        "Restore the volumes" "恢复卷"
        "Creates the namespace, Secrets, volumes and claims at this site.";
    Bound "bound" [Write, Normal, Seconds(1), EXPORTS, WORKLOAD]
        "Wait for the volumes" "等待卷绑定"
        "Waits until every claim is bound to the expected volume.";
    PromoteRecheck "promote-recheck" [Recheck, Normal, Seconds(1), NO_EXPORTS, None]
        "Check once more before the promotion" "提升前最后确认"
        "Probes the active site once more, right before the promotion.";
    Promote "promote" [Write, Promote, Seconds(6), NO_EXPORTS, None]
        "Promote the copy" "提升副本"
        "Makes all images primary at this site.";
    UndoPoint "undo-point" [Write, Normal, Seconds(2), NO_EXPORTS, None]
        "Take a snapshot to go back to" "创建可回退的快照"
        "Takes a snapshot of the promoted images before Nexus uses them.";
    Deploy "deploy" [Write, NexusStart, AfterStart(0), EXPORTS, WORKLOAD]
        "Start Nexus" "启动 Nexus"
        "Creates the custom resource at this site, and waits until Nexus is ready.";
    Verify "verify" [Write, Normal, Seconds(2), NO_EXPORTS, None]
        "Verify Nexus and its data" "验证 Nexus 及其数据"
        "Checks that it is the right Nexus, with the right data.";
    RouteCheck "route-check" [Write, Normal, Seconds(1), NO_EXPORTS, Some("route_check")]
        "Check the route from outside" "从外部检查访问地址"
        "Checks from outside that traffic reaches the destination.";
    MirrorBack "mirror-back" [Write, Normal, Seconds(4), NO_EXPORTS, STORAGE]
        "Restore mirroring" "恢复镜像"
        "Restores rbd-mirror, and schedules mirror snapshots for the other direction.";
    Report "report" [Write, Normal, Seconds(1), NO_EXPORTS, None]
        "Write the report" "生成报告"
        "Writes the report.";
    Clone "clone" [Preparation, Normal, Seconds(1), EXPORTS, TAKEOVER]
        "Clone the recovery point" "克隆恢复点"
        "Clones the newest recovery point, and creates its volume, claim and Secrets.";
    Start "start" [Preparation, NexusStart, AfterStart(0), EXPORTS, TAKEOVER]
        "Start Nexus on the clone" "在克隆上启动 Nexus"
        "Starts Nexus on the clone: read-only, without tasks, and isolated.";
    Check "check" [Preparation, Normal, Seconds(2), EXPORTS, TAKEOVER]
        "Check the data of the clone" "检查克隆的数据"
        "Checks the data of the clone.";
    Release "release" [Write, NexusStart, Seconds(1), EXPORTS, TAKEOVER]
        "Let Nexus take writes" "允许 Nexus 写入"
        "Lets Nexus on the clone take writes, and publishes it.";
    Discard "discard" [Write, Normal, Seconds(15), EXPORTS, TAKEOVER]
        "Remove the clone" "删除克隆"
        "Removes the clone, its Nexus and all objects that were made for it.";
    Unfence "unfence" [Write, Normal, Seconds(1), NO_EXPORTS, TAKEOVER]
        "End the fencing" "解除隔离"
        "Reverts the fence of a cancelled run.";
    Home "home" [Write, NexusStart, AfterStart(0), EXPORTS, TAKEOVER]
        "Start Nexus at the other site" "启动另一站点的 Nexus"
        "Starts Nexus at the other site, and lets it take writes.";
    Carry "carry" [Write, Long, Unknown, EXPORTS, TAKEOVER]
        "Copy the last uploads of the old site" "复制原站点最后上传的文件"
        "Uploads what only the old site has to the Nexus that serves users.";
    Preserve "preserve" [Write, Long, Unknown, EXPORTS, None]
        "Stop Nexus at the old site and keep a snapshot" "停止原站点的 Nexus 并保留快照"
        "Stops Nexus at the other site, and keeps its data in a snapshot.";
    CopyBack "copy-back" [Write, Long, Unknown, EXPORTS, None]
        "Copy the changes back" "回传变更的数据"
        "Copies the changes of the clone to the image at the other site, while users work.";
    HandOver "hand-over" [Write, Long, Seconds(15), EXPORTS, TAKEOVER]
        "Refuse uploads and copy the last changes" "暂停上传并回传最后的变更"
        "Stops writes here, and copies the last changes back.";
    Replicate "replicate" [Write, Long, Unknown, NO_EXPORTS, None]
        "Wait for a new recovery point" "等待新的恢复点"
        "Waits until a recovery point with all data of the clone is complete at this site.";
    Refence "refence" [Write, Normal, Seconds(4), EXPORTS, None]
        "Fence the old site again" "重新隔离原站点"
        "Stops writes at the other site again, after a return was cancelled.";
    Hold "hold" [Preparation, Normal, Unknown, EXPORTS, None]
        "Keep the snapshot open" "保持快照打开"
        "Keeps Nexus on the clone running, so that an operator can read from it.";
    Flatten "flatten" [Write, Long, Unknown, NO_EXPORTS, TAKEOVER]
        "Make the clone independent" "使克隆独立"
        "Copies the data that the clone still shares with its parent image.";
    LastPoint "last-point" [Write, Long, Seconds(6), EXPORTS, TAKEOVER]
        "Take the last recovery point" "生成最后的恢复点"
        "Takes a recovery point of the fenced Nexus, and waits until it is complete at this site.";
    Survey "survey" [Preparation, Normal, Seconds(2), EXPORTS, None]
        "Compare the images of both sites" "比较两个站点的镜像"
        "Reads which image each site has, and checks that the run can work.";
    Clear "clear" [Write, Normal, Seconds(15), EXPORTS, None]
        "Remove the unused Nexus" "删除不再使用的 Nexus"
        "Removes the unused Nexus and its volume at this site. The image stays.";
    Copy "copy" [Write, Long, Unknown, EXPORTS, None]
        "Copy the image" "复制镜像"
        "Mirrors the image of the active site to this one, and waits until the copy is complete.";
    CatchUp "catch-up" [Write, Long, Seconds(4), EXPORTS, BOTH_CEPHS]
        "Bring the copy up to date" "同步副本"
        "Checks that mirroring works in both directions, and waits until little is left to copy.";
    Stop "stop" [Write, NexusStart, Seconds(6), EXPORTS, BOTH_CEPHS]
        "Stop Nexus" "停止 Nexus"
        "Stops Nexus gracefully at the site that the service leaves.";
    Demote "demote" [Write, Long, Seconds(4), EXPORTS, BOTH_CEPHS]
        "Demote the images and copy the rest" "降级镜像并复制剩余数据"
        "Demotes the images there, and waits until the destination has all their data.";
    CleanPromote "clean-promote" [Write, Normal, Seconds(4), EXPORTS, BOTH_CEPHS]
        "Promote the copy without force" "正常提升副本"
        "Promotes the images at the destination, without force.";
    RollBack "roll-back" [Write, Long, AfterStart(15), EXPORTS, BOTH_CEPHS]
        "Start Nexus again where it was" "在原站点重新启动 Nexus"
        "Promotes the images and starts Nexus again at the site that the service was to leave.";
}

const ROUTE: StepSpec = StepSpec {
    name: "route",
    title: "Route users",
    title_zh: "切换访问地址",
    summary: "Switches one target of the route, by its position in the list.",
    effect: StepEffect::Write,
    limit: StepLimit::Normal,
    typical: TypicalTime::Seconds(1),
    uses_exports: NO_EXPORTS,
    setting: Some("route"),
};

impl Step {
    /// Whether it does not touch production, so that it can be cancelled at any moment.
    #[must_use]
    pub fn is_preparation(self) -> bool {
        self.spec().effect == StepEffect::Preparation
    }

    /// Whether the core performs it itself, from new readings.
    #[must_use]
    pub fn is_recheck(self) -> bool {
        self.spec().effect == StepEffect::Recheck
    }

    /// The step as tables list it: every target of the route is `Route(0)`.
    #[must_use]
    pub fn in_tables(self) -> Step {
        if let Step::Route(_) = self { Step::Route(0) } else { self }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Route(n) => write!(f, "{}-{n}", ROUTE.name),
            step => f.write_str(step.spec().name),
        }
    }
}

/// A text that names no step.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no step {0:?}")]
pub struct NoSuchStep(pub String);

impl std::str::FromStr for Step {
    type Err = NoSuchStep;

    fn from_str(text: &str) -> Result<Self, NoSuchStep> {
        if let Some(step) = Step::ALL.iter().find(|step| **step != Step::Route(0) && step.spec().name == text) {
            return Ok(*step);
        }
        let number = text.strip_prefix("route-").and_then(|n| n.parse().ok());
        number.map(Step::Route).ok_or_else(|| NoSuchStep(text.to_owned()))
    }
}

impl Serialize for Step {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Step {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

/// The note of a route step whose switch cannot be read back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SentUnread {
    /// The switch was sent, or was about to be. Its effect is unknown.
    UnderWay,
    /// It switched nothing.
    Refused,
    /// Its effect is unknown, and an operator was notified when this attempt ended. Only a later attempt is a retry by
    /// the operator.
    Notified {
        /// The attempt.
        attempt: u32,
    },
}

impl SentUnread {
    /// The key of the note.
    pub const KEY: &str = "sent";

    const REFUSED: &str = "refused";
    const NOTIFIED: &str = "a human was told in try ";

    /// Whether a step with this `note` must send nothing in `attempt`, because an operator has to check first (S10).
    #[must_use]
    pub fn needs_operator(note: &str, attempt: u32) -> bool {
        let notified = note.strip_prefix(Self::NOTIFIED).and_then(|notified_in| notified_in.parse().ok());
        note != Self::REFUSED && notified.is_none_or(|notified_in: u32| notified_in >= attempt)
    }
}

impl fmt::Display for SentUnread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SentUnread::UnderWay => f.write_str("under way"),
            SentUnread::Refused => f.write_str(Self::REFUSED),
            SentUnread::Notified { attempt } => write!(f, "{}{attempt}", Self::NOTIFIED),
        }
    }
}
