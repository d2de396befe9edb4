//! Reads how far the mirror of an image is, and waits for its first copy. Start reading at [`follow`].

use std::time::Duration;

use anyhow::{Context as _, Result};
use tokio::time::{Instant, sleep};
use understudy_clients::rbd_output::{self, Snapshot, newest_copied};

use crate::pod::items;
use crate::sites::Site;

const POLL: Duration = Duration::from_secs(5);

/// rbd-mirror looks for peers every 30 s, and reports as often. Its pod may still be starting.
const STALL_LIMIT: Duration = Duration::from_secs(180);

/// The mirror of one image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum State {
    NotMirrored,
    /// Nothing is being copied, with what the standby site reports.
    Idle(String),
    /// The objects that are done, and all.
    Copying(u64, u64),
    Works,
    /// Waiting would not help.
    Broken(String),
}

pub async fn read([active, standby]: [&Site; 2], image: &str) -> Result<State> {
    let (source, copy, there, here) = (active.ceph()?, standby.ceph()?, &active.name, &standby.name);
    let info = source.info(image).await?.with_context(|| format!("{there} has no image {image}"))?;
    let Some(mirroring) = &info.mirroring else { return Ok(State::NotMirrored) };
    let of_copy = copy.info(image).await?.map(|info| info.mirroring.filter(|own| own.global_id == mirroring.global_id));
    Ok(State::Broken(match of_copy {
        _ if mirroring.mode != "snapshot" => {
            format!("it is mirrored by {}: disable its mirroring at {there}, and run init again", mirroring.mode)
        }
        _ if !mirroring.primary => format!("it is not primary at {there}: name the site where it is with --active"),
        None => return Ok(State::Idle(format!("{here} has no copy"))),
        // rbd-mirror creates the image before it links it.
        Some(None) => return Ok(State::Idle(format!("{here} has another image of that name: rename it"))),
        Some(Some(own)) if own.primary => {
            format!("it is primary at both sites. Start the daemon at {here}, and run `understudy reprotect`")
        }
        Some(Some(_)) => {
            let status = copy.rbd(&["mirror", "image", "status", image]).await?.unwrap_or_default();
            let status = rbd_output::image_status(status.as_bytes())?;
            return Ok(judge(&status, &copy.snapshots(image).await?, info.objects, here));
        }
    }))
}

fn judge(status: &rbd_output::ImageStatus, snapshots: &[Snapshot], objects: u64, site: &str) -> State {
    let under_way = snapshots.iter().filter_map(|one| one.mirror.as_ref()).rfind(|one| !one.complete);
    match (status.state.as_str(), newest_copied(snapshots), under_way) {
        _ if status.is_split_brain() => State::Broken(format!(
            "the copy at {site} has data of its own (split-brain). Start the daemon there, and run `understudy reprotect`"
        )),
        ("up+replaying", Some(_), _) => State::Works,
        (state, None, Some(copy)) if state.starts_with("up+") && state != "up+error" => {
            State::Copying(copy.last_copied_object_number.unwrap_or(0), objects)
        }
        (state, ..) => {
            let description = status.description.split(", {").next().unwrap_or_default();
            State::Idle(format!("rbd-mirror at {site} reports {state} ({description})"))
        }
    }
}

/// Waits for as long as the copy makes progress. Returns the cause if it does not.
pub async fn follow(sites: [&Site; 2], image: &str, mut state: State, show: &dyn Fn(&str)) -> Result<Option<String>> {
    let here = &sites[1].name;
    let (mut shown, mut copied, mut progressed) = (String::new(), None, Instant::now());
    loop {
        let line = match state {
            State::Works => {
                show(&format!("mirror       {image} has a copy at {here}, and rbd-mirror follows it"));
                return Ok(None);
            }
            State::Broken(why) => return Ok(Some(why)),
            State::NotMirrored => return Ok(Some("its mirroring was just disabled".into())),
            State::Idle(why) => why,
            State::Copying(done, all) => {
                if copied < Some(done) {
                    (copied, progressed) = (Some(done), Instant::now());
                }
                format!("{} % of the first copy are at {here}", done.saturating_mul(100) / all.max(1))
            }
        };
        if progressed.elapsed() >= STALL_LIMIT {
            return Ok(Some(format!(
                "no progress for {} s: {line}. {}",
                STALL_LIMIT.as_secs(),
                cause(sites, image).await
            )));
        }
        if shown.is_empty() {
            show("mirror       waiting for the copy; Ctrl-C ends only the wait");
        }
        if shown != line {
            show(&format!("mirror       {line}"));
            shown = line;
        }
        sleep(POLL).await;
        // The copy changes between two calls while it is being created.
        state = read(sites, image).await.unwrap_or_else(|error| State::Idle(format!("{error:#}")));
    }
}

async fn cause([active, standby]: [&Site; 2], image: &str) -> String {
    let (there, here, pool) = (&active.name, &standby.name, image.split('/').next().unwrap_or_default());
    let status = async { standby.ceph()?.rbd_value(&["mirror", "pool", "status", "--verbose", pool]).await };
    let status = match status.await {
        Ok(status) => status,
        Err(error) => return format!("Ceph at {here} does not answer: {error:#}"),
    };
    let callouts = items(&status["daemons"]).flat_map(|daemon| items(&daemon["callouts"]));
    let callouts: Vec<&str> = callouts.filter_map(serde_json::Value::as_str).collect();
    let fix = format!("It must run, and reach the monitors and OSDs of {there}: read its log");
    match () {
        () if !callouts.is_empty() => format!("rbd-mirror at {here} says: {}. {fix}", callouts.join("; ")),
        () if items(&status["daemons"]).next().is_none() => {
            format!(
                "No rbd-mirror at {here} serves pool {pool}. With Rook, check the replicas of the Deployment rook-ceph-rbd-mirror-a. {fix}"
            )
        }
        () if matches!(async { active.ceph()?.has_schedule(image).await }.await, Ok(false)) => {
            format!("Nothing takes mirror snapshots: run `rbd mirror image snapshot {image}` at {there}")
        }
        () => format!("rbd-mirror at {here} names no cause. {fix}"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_copy_works_once_a_snapshot_is_complete_and_rbd_mirror_replays() {
        let judged = |state: &str, description: &str, complete: bool| {
            let status = json!({ "state": state, "description": description }).to_string();
            let snapshots = json!([{ "id": 4, "name": ".mirror", "namespace": { "type": "mirror", "state": "non-primary", "complete": complete,
                "primary_mirror_uuid": "u", "primary_snap_id": 3, "last_copied_object_number": 64 } }]);
            let snapshots = rbd_output::snapshots(snapshots.to_string().as_bytes()).unwrap();
            judge(&rbd_output::image_status(status.as_bytes()).unwrap(), &snapshots, 256, "sh")
        };

        assert_eq!(judged("up+replaying", "", false), State::Copying(64, 256));
        assert_eq!(judged("up+replaying", "", true), State::Works);
        assert_eq!(
            judged("down+stopped", "stopped", true),
            State::Idle("rbd-mirror at sh reports down+stopped (stopped)".into())
        );
        assert!(matches!(judged("up+error", "split-brain", true), State::Broken(_)));
    }
}
