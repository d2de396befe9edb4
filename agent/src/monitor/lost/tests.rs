use std::collections::BTreeMap;

use axum::Router;
use axum::extract::{Query, State};
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use data_encoding::HEXLOWER;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::*;
use crate::samples::{at, failover, pair, run_id};
use crate::store::journal::Journal;

/// Path, seconds from the snapshot to its upload, the content that was uploaded, and the content that is served.
type File = (&'static str, i64, &'static str, &'static str);

const NEW_SITE: &[File] = &[
    ("before-the-window.jar", -3600, "a", ""),
    ("intact.jar", -10, "b", "b"),
    ("empty.jar", -10, "c", ""),
    ("zeros.jar", -5, "d", "\0"),
    ("replaced.jar", -20, "e", "e"),
];
const OLD_SITE: &[File] = &[
    ("deleted-long-ago.jar", -3600, "z", "z"),
    ("intact.jar", -10, "b", "b"),
    ("empty.jar", -10, "c", "c"),
    ("replaced.jar", 20, "E", "E"),
    ("late.jar", 30, "f", "f"),
    ("understudy/nexus/sh.canary/canary-1", 30, "g", "g"),
];

#[tokio::test]
async fn the_report_gains_each_list_as_soon_as_its_site_can_be_read() {
    let state = tempfile::tempdir().unwrap();
    let (mut journal, _) = Journal::open(state.path(), 1 << 20).unwrap();
    for (at, record) in failover() {
        journal.append(at, &[record], false).unwrap();
    }
    let text = file::save(state.path(), &report::read(state.path(), None).unwrap().unwrap()).unwrap();
    let last = Reports::default().refreshed(state.path(), pair().as_str()).last.unwrap();
    let mut settings = understudy_config::fuzzing::example().config.pairs[0].clone();
    let mut nexus = Nexus { canary_repository: "releases".into(), ..settings.nexus.take().unwrap() };
    settings.nexus = Some(nexus.clone());
    let ctx = ReadContext { state: state.path().into(), ..ReadContext::new(settings.into(), Default::default()) };
    let listed = |list: Option<ArtifactList>| {
        list.map(|list| list.artifacts.into_iter().map(|one| one.path).collect::<Vec<_>>())
    };
    let lost = || report::read(state.path(), Some(&run_id())).unwrap().unwrap().lost_artifacts.unwrap();
    nexus.credentials = None;
    serve(&mut nexus.standby, None).await;
    serve(&mut nexus.primary, None).await;
    assert_eq!(pause_after(&complete(&ctx, &last, &nexus).await.unwrap_err(), MAX_PAUSE), MAX_PAUSE);

    serve(&mut nexus.standby, Some(NEW_SITE)).await;
    assert_eq!(pause_after(&complete(&ctx, &last, &nexus).await.unwrap_err(), MAX_PAUSE), PAUSE);

    assert_eq!(listed(lost().damaged).unwrap(), ["empty.jar", "zeros.jar"]);
    assert_eq!(lost().only_at_old_site, None);
    assert!(std::fs::read_to_string(&text).unwrap().contains("only gz has: Not known yet"));

    serve(&mut nexus.primary, Some(&OLD_SITE[..2])).await;
    assert_eq!(pause_after(&complete(&ctx, &last, &nexus).await.unwrap_err(), MAX_PAUSE), PAUSE);

    let early = std::fs::read_to_string(&text).unwrap();
    assert!(early.contains("still took uploads") && !early.contains("none found"), "{early}");

    serve(&mut nexus.primary, Some(OLD_SITE)).await;
    complete(&ctx, &last, &nexus).await.unwrap();

    assert_eq!(listed(lost().only_at_old_site).unwrap(), ["empty.jar", "late.jar", "replaced.jar"]);
    let text = std::fs::read_to_string(&text).unwrap();
    assert!(text.contains("3 of 4 recent artifacts") && text.contains("releases  late.jar"), "{text}");
    assert!(text.contains("40 s; uploads that only gz had: 3  met"), "{text}");

    let at = clock::now();
    let writes = understudy_core::Writes::Accepted;
    journal
        .append(at, &[understudy_core::Record::OldSiteRead { pair: pair(), writes, after_wall_ms: at.wall_ms }], false)
        .unwrap();
    assert_eq!(lost().only_at_old_site.unwrap().basis, Basis::Writable);

    serve(&mut nexus.primary, Some(&OLD_SITE[..4])).await;
    complete(&ctx, &Reports::reopened(state.path(), pair().as_str()).unwrap().last.unwrap(), &nexus).await.unwrap();

    assert_eq!(listed(lost().only_at_old_site).unwrap(), ["empty.jar", "replaced.jar"]);

    // Users delete `intact.jar` at the new site.
    serve(&mut nexus.standby, Some(&NEW_SITE[2..])).await;
    LostArtifacts { only_at_old_site: None, ..lost() }.save(state.path(), &run_id()).unwrap();
    complete(&ctx, &last, &nexus).await.unwrap();

    let list = lost().only_at_old_site.unwrap();
    assert_eq!((list.found, list.changed_since), (2, 1));
}

/// Points `place` to a Nexus with these files, or to one that is down.
async fn serve(place: &mut understudy_config::Place, files: Option<&'static [File]>) {
    understudy_clients::tls::install_provider();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    place.url = format!("http://{}/", listener.local_addr().unwrap()).parse().unwrap();
    (place.connect_to, place.ca) = (None, None);
    let router = Router::new().fallback(answer).with_state(files);
    tokio::spawn(async move { axum::serve(listener, router).await });
}

/// It lists one file on each page.
async fn answer(
    State(files): State<Option<&'static [File]>>,
    Query(query): Query<BTreeMap<String, String>>,
    uri: Uri,
) -> Response {
    let Some(files) = files else { return StatusCode::BAD_GATEWAY.into_response() };
    let digest = |content: &str| HEXLOWER.encode(&Sha256::digest(content));
    let answer = match uri.path() {
        "/service/rest/v1/repositories" => {
            let all = [("releases", "hosted"), ("central", "proxy")];
            json!(all.map(|(name, sort)| json!({ "name": name, "format": "raw", "type": sort })))
                .to_string()
                .into_response()
        }
        "/service/rest/v1/status/writable" if files.len() > 2 && OLD_SITE.starts_with(files) => {
            StatusCode::SERVICE_UNAVAILABLE.into_response()
        }
        "/service/rest/v1/status/writable" => StatusCode::OK.into_response(),
        "/service/rest/v1/assets" => {
            assert_eq!(query["repository"], "releases");
            let n: usize = query.get("continuationToken").map_or(0, |token| token.parse().unwrap());
            let (path, after_s, uploaded, _) = files[n];
            let created = Timestamp::from_millisecond(at(0).wall_ms + after_s * 1000).unwrap();
            let checksum = json!({ "sha256": digest(uploaded), "sha1": digest(uploaded)[..40] });
            let items = [json!({ "id": path, "path": path, "blobCreated": created, "checksum": checksum })];
            let token = (n + 1 < files.len()).then(|| (n + 1).to_string());
            json!({ "items": items, "continuationToken": token }).to_string().into_response()
        }
        path => match files.iter().find(|file| path.strip_prefix("/repository/releases/") == Some(file.0)) {
            Some((_, _, uploaded, served)) => {
                ([("etag", format!("\"{}\"", &digest(uploaded)[..40]))], *served).into_response()
            }
            None => StatusCode::NOT_FOUND.into_response(),
        },
    };
    ([("server", "Nexus/3.70.0-01 (OSS)")], answer).into_response()
}
