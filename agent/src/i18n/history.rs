//! The recovery points in words: the same in `points`, `status` and the web UI.

use understudy_core::{Concern, HistoryView, PairView, Pin, PointComparison, PointView, Purpose, Role, Site};
use understudy_words::text::date_time;

use super::copy::size;
use super::language::{Language, messages};
use super::protection::site_name;

messages! {
    recovery_points: "Recovery points", "恢复点";
    points_reach(count, age): "{count}; the oldest was taken {age}", "共 {count} 个，最早的在 {age}";
    data_of_run(time): "It has the data of {time}.", "使用 {time} 的数据。";
    points_in_short(reach, size): "{reach}; about {size} at each site", "{reach}；每个站点约占 {size}";
    uses_older_point(time): "A failover uses the older recovery point of {time}, and loses what came after it.", "故障切换将使用 {time}的较早恢复点，此后的数据会丢失。";
    drilled_column: "Drilled", "已演练";
    pinned_column: "Pinned", "已固定";
    point_chosen: "a failover uses this one", "故障切换将使用此恢复点";
    point_held_only: "only held here", "仅在本站点保留";
    some_held_only(reach, count): "{reach}; {count} only held here", "{reach}；其中 {count} 个仅在本站点保留";
    held_only(count, here, there): "{count} points are gone at {there}, and only held at {here}. They can be inspected and failed over to, but not restored.", "有 {count} 个恢复点在 {there} 已不存在，仅在 {here} 保留。可以查看或故障切换到这些恢复点，但不能还原。";
    held_points_take(size): "Held points keep up to {size} beside the copy, until they expire or are unpinned.", "保留的恢复点在副本之外最多占用 {size}，直到它们过期或被取消固定。";
    kept_snapshots: "Snapshots that a return or a restore has kept", "切回或还原时保留的快照";
    pinned_by(time, by, reason): "The point of {time} was pinned by {by}: {reason}", "{time} 的恢复点由 {by} 固定：{reason}";
    point_equal: "equal", "一致";
    point_differs: "DIFFERS", "不一致";
    point_yes: "yes", "是";
    points_take(size): "The older points take about {size} at each site.", "较早的恢复点在每个站点约占 {size}。";
    points_not_measured: "Their space is not measured yet: that begins when a point is half an hour old.", "尚未测量其占用的空间：恢复点生成半小时后才开始测量。";
    pool_has_free(site, free, total): "The pool at {site} has {free} of {total} free.", "{site} 的存储池共 {total}，剩余 {free}。";
    pool_is_short(percent): "That is less than {percent} %, so the oldest unpinned points are removed.", "剩余空间不足 {percent}%，因此会删除最早的未固定恢复点。";
    no_points_without_storage(pair): "{pair} has no recovery points: it has no mirrored image.", "{pair} 没有恢复点：它没有镜像的卷。";
    no_points_while_active(site): "There are no recovery points to use here: they are listed at the standby site, and {site} does not stand by.", "此处没有可用的恢复点：恢复点在备用站点列出，而 {site} 当前不是备用站点。";
    no_points_by_promote: "There are no recovery points: they are taken only with `takeover: clone` or `clone.hold_hourly`.", "没有恢复点：只有设置 `takeover: clone` 或 `clone.hold_hourly` 才会生成恢复点。";
    no_points_yet(site, pair): "No recovery point is complete at {site} yet. If none arrives within minutes, see `understudy status {pair}`.", "{site} 尚无完整的恢复点。若几分钟内仍没有，请查看 `understudy status {pair}`。";
}

impl Language {
    /// How many points there are, how far back they reach, and their space.
    pub(crate) fn history_words(self, history: &HistoryView, now_ms: i64) -> String {
        let oldest_ms = history.points.first().map_or(now_ms, |oldest| oldest.point.taken_ms);
        let age = self.time_ago(u64::try_from(now_ms.saturating_sub(oldest_ms)).unwrap_or(0));
        let reach = self.points_reach(history.points.len(), age);
        let held_only = history.points.iter().filter(|one| one.held_only).count();
        let reach = if held_only > 0 { self.some_held_only(reach, held_only) } else { reach };
        history.changed_bytes().map(|bytes| self.points_in_short(&reach, size(bytes))).unwrap_or(reach)
    }

    /// That a failover would not use the newest point, if that is so.
    pub(crate) fn choice_words(self, pair: &PairView, now_ms: i64) -> Option<String> {
        let history = pair.history.as_ref().filter(|_| pair.role == Role::AtRemote)?;
        let older = history.chosen.filter(|chosen| history.points.iter().any(|other| other.point > *chosen))?;
        Some(self.uses_older_point(self.moment(older.taken_ms, now_ms)))
    }

    /// Whether the point was compared, drilled and pinned, and what has changed until the next one.
    pub(crate) fn point_cells(self, point: &PointView) -> [String; 4] {
        let compared = match point.compared {
            PointComparison::Equal => self.point_equal(),
            PointComparison::Differs => self.point_differs(),
            PointComparison::NotCompared => "-",
        };
        let yes = |is_so| if is_so { self.point_yes() } else { "-" }.to_owned();
        [compared.into(), yes(point.drilled), yes(point.pinned), point.changed_bytes.map_or("-".into(), size)]
    }

    /// Who has pinned each point, and why.
    pub(crate) fn pins(self, history: &HistoryView) -> impl Iterator<Item = String> {
        let words = move |pin: &Pin| {
            self.pinned_by(date_time(pin.point.taken_ms), self.person(&pin.by), self.given_reason(&pin.reason))
        };
        history.pins.iter().map(words)
    }

    /// A sentence on the space that the points take, and one on each pool.
    pub(crate) fn space_of_points(self, pair: &PairView, history: &HistoryView) -> Vec<String> {
        let taken = history.changed_bytes().map(|bytes| self.points_take(size(bytes)));
        let mut lines = vec![taken.unwrap_or_else(|| self.points_not_measured().into())];
        let held_only = history.points.iter().filter(|one| one.held_only).count();
        if held_only > 0 {
            lines.push(self.held_only(
                held_only,
                site_name(pair, Site::Local, self),
                site_name(pair, Site::Remote, self),
            ));
        }
        lines.extend(history.held_bytes.map(|bytes| self.held_points_take(size(bytes))));
        for pool in &history.pools {
            let site = site_name(pair, pool.site, self);
            lines.push(self.pool_has_free(site, size(pool.free_bytes), size(pool.total_bytes)));
            lines.extend(pool.is_short().then(|| self.pool_is_short(pool.keep_free_percent)));
        }
        lines
    }

    /// Why `pair` lists no points.
    pub(crate) fn why_no_points(self, pair: &PairView) -> String {
        let here = site_name(pair, Site::Local, self);
        match &pair.drill_status {
            _ if pair.purpose != Purpose::Failover => self.no_points_without_storage(&pair.name),
            _ if let Some(missing) =
                pair.protection.reasons.iter().find(|one| matches!(one, Concern::CopyMissing { .. })) =>
            {
                self.concern(pair, missing, 0)
            }
            _ if pair.role != Role::AtRemote => self.no_points_while_active(here),
            Some(drills) if drills.is_of_promotion() => self.no_points_by_promote().into(),
            _ => self.no_points_yet(here, &pair.name),
        }
    }
}
