//! The daemon's user and repository in Nexus. Start reading at [`survey`].

use anyhow::{Result, ensure};
use http::{Method, StatusCode};
use serde_json::Value;
use understudy_clients::http::{Endpoint, MAX_ANSWER, Reach};
use understudy_config::Place;

use super::plan::{ACTIVE, Action, Plan};
use crate::account::{CANARIES, Login, USER, WITHIN, call};
use crate::pod::items;

/// Why Nexus takes no writes, if so.
pub async fn why_down(place: &Place) -> Option<String> {
    let asked = async {
        let endpoint = Endpoint::open(Reach::from(place), WITHIN)?;
        let request = endpoint.request_below(Method::GET, "service/rest/v1/status/writable", &[]);
        let status = endpoint.call(request, MAX_ANSWER).await?.status;
        ensure!(status.is_success(), "status/writable answers {status}");
        Ok(())
    };
    asked.await.err().map(|error| format!("{error:#}"))
}

pub async fn survey(place: &Place, admin: &Login, plan: &mut Plan) -> Result<()> {
    if items(&read(place, admin, "repositories").await?).any(|one| one["name"] == CANARIES) {
        match foreign_file(place, admin).await? {
            Some(path) => plan.stays.push(format!("the repository {CANARIES} in Nexus, because {path} is no canary")),
            None => plan.add(
                ACTIVE,
                format!("delete the repository {CANARIES} in Nexus"),
                Action::DeleteInNexus(format!("repositories/{CANARIES}")),
            ),
        }
    }
    if items(&read(place, admin, &format!("security/users?userId={USER}")).await?).any(|one| one["userId"] == USER) {
        plan.obstacles.extend(
            (admin.user == USER)
                .then(|| format!("{USER} cannot delete itself in Nexus: name another user with --admin")),
        );
        plan.add(
            ACTIVE,
            format!("delete the user {USER} in Nexus"),
            Action::DeleteInNexus(format!("security/users/{USER}")),
        );
    }
    Ok(())
}

/// A file in the repository that the daemon has not written.
async fn foreign_file(place: &Place, admin: &Login) -> Result<Option<String>> {
    let mut query = String::new();
    loop {
        let page = read(place, admin, &format!("assets?repository={CANARIES}{query}")).await?;
        let is_ours = |path: &str| {
            matches!(path.trim_start_matches('/').split_once('/'), Some(("understudy" | "understudy-at-b", _)))
        };
        if let Some(path) = items(&page["items"]).filter_map(|one| one["path"].as_str()).find(|path| !is_ours(path)) {
            return Ok(Some(path.into()));
        }
        let Some(token) = page["continuationToken"].as_str() else { return Ok(None) };
        query = format!("&continuationToken={token}");
    }
}

async fn read(place: &Place, admin: &Login, path: &str) -> Result<Value> {
    let (status, answer) = call(place, admin, Method::GET, &format!("service/rest/v1/{path}"), None).await?;
    ensure!(status.is_success() && !answer.is_string(), "Nexus refuses {path} with {status}: {answer}");
    Ok(answer)
}

pub async fn delete(place: &Place, admin: &Login, path: &str) -> Result<()> {
    let (status, answer) = call(place, admin, Method::DELETE, &format!("service/rest/v1/{path}"), None).await?;
    ensure!(status.is_success() || status == StatusCode::NOT_FOUND, "Nexus refuses {path} with {status}: {answer}");
    Ok(())
}
