use std::sync::Arc;

use http::{Method, StatusCode};
use serde_json::json;
use understudy_core::Failure;

use super::*;
use crate::testing::kube::{Ledger, Reply, Shelf, bundle, manifest, server};
use crate::testing::nexus::FakeNexus;
use crate::testing::{Gate, context, pair, secret_file};

const NEXUS: &str = "/apis/operator.alaudadevops.io/v1alpha1/namespaces/nexus-dr/nexuses/nexus-ddrs";
const CLAIM: &str = "/api/v1/namespaces/nexus-dr/persistentvolumeclaims/data";

type Fault<'a> = &'a dyn Fn(&Sites);

#[tokio::test]
async fn healthy_sites_pass_the_checks_without_a_change() {
    let sites = Sites::new("").await;

    let warnings = check_ahead(&sites.ctx, RunKind::SwitchoverByPromote).await.unwrap();

    assert_eq!(warnings, [""; 0]);
    assert!(sites.has_changed_nothing());
}

#[tokio::test]
async fn a_switchover_fails_before_its_stop_for_what_a_later_step_lacks() {
    let owned = json!({ "metadata": { "name": "data", "ownerReferences": [{ "apiVersion": "v1", "kind": "A", "name": "a", "uid": "1" }] } });
    let faults: [(Fault<'_>, &str, &str); 5] = [
        (
            &|sites| sites.nexus.inside().repositories.retain(|name| name != "dr-canary"),
            "stop",
            "`understudy init --renew`",
        ),
        (
            &|sites| sites.nexus.inside().refuse_uploads = Some(StatusCode::FORBIDDEN),
            "stop",
            "may not write to the repository",
        ),
        (&|sites| sites.active.put(CLAIM, owned.clone()), "stop", "would be deleted together with Nexus"),
        (&|sites| sites.standby.put("refuses", json!({})), "deploy", "the quota is used up"),
        (
            &|sites| sites.nexus.inside().repositories.retain(|name| name != "maven-releases"),
            "verify",
            "no repository maven-releases",
        ),
    ];
    for (fault, step, cause) in faults {
        let sites = Sites::new("").await;
        fault(&sites);

        let result = run(sites.ctx.clone()).await;

        let StepResult::Failed { failure, message, .. } = result else { panic!("{cause}: {result:?}") };
        // A quota may be free again at the next attempt.
        assert_eq!(failure == Failure::Permanent, step != "deploy", "{message}");
        assert!(message.starts_with(&format!("the step {step} would fail")) && message.contains(cause), "{message}");
        assert!(sites.has_changed_nothing(), "{cause}");
    }
}

#[tokio::test]
async fn a_route_that_points_to_neither_site_refuses_the_move() {
    let route =
        "route: [{ switch: { kind: program, from: gz, to: sh, with: { command: [sh, -c, echo maintenance] } } }],";
    let sites = Sites::new(route).await;

    let error = check_ahead(&sites.ctx, RunKind::SwitchoverByPromote).await.unwrap_err();

    assert!(
        error.to_string().starts_with("the step route would fail: the route by program points to maintenance"),
        "{error}"
    );
}

#[tokio::test]
async fn what_would_only_be_a_doubt_is_a_warning() {
    let sites = Sites::new("").await;
    sites.standby_nexus.inside().repositories.retain(|name| name != "maven-releases");
    let kind = RunKind::ReturnByPromote;

    let warnings = run_checks(&sites.ctx, kind, vec![(Step::Verify, refuses(kind, kind.row(Step::Verify).unwrap()))])
        .await
        .unwrap();

    let text = "the step verify may need an operator: the Nexus at sh has no repository maven-releases";
    assert_eq!(warnings, [(Step::Verify, text.to_owned())]);
}

#[tokio::test]
async fn an_attempt_that_finds_nexus_stopped_by_the_last_one_is_not_checked_again() {
    let mut ctx = Sites::new("").await.ctx;
    Arc::make_mut(&mut ctx.input).resumed = true;
    assert!(is_before_first_harm(&ctx));

    Arc::make_mut(&mut ctx.input).notes.extend([DELETED.entry(Step::Stop, &"Nexus".into())]);

    assert!(!is_before_first_harm(&ctx));
}

/// Nexus runs at the active site, and the step `stop` of a switchover by promotion is due.
struct Sites {
    ctx: Context,
    nexus: FakeNexus,
    standby_nexus: FakeNexus,
    active: Shelf,
    /// It refuses each object while it has the entry `refuses`.
    standby: Shelf,
    asked: [Ledger; 2],
    _files: ([tempfile::TempDir; 2], tempfile::NamedTempFile),
}

impl Sites {
    async fn new(more: &str) -> Self {
        let ((objects, settings), state, password) = (bundle(), tempfile::tempdir().unwrap(), secret_file("right"));
        let (nexus, standby_nexus) = (FakeNexus::start().await, FakeNexus::start().await);
        let settings = pair(&format!(
            "{settings} {} {more} deploy: {{ manifest: '{}', plural: nexuses }}, verify: {{ repositories: [maven-releases] }}",
            nexus.settings_with_standby(&standby_nexus, password.path()),
            manifest(state.path()).display()
        ));
        let (active, standby) = (Shelf::default(), Shelf::default());
        let metadata = json!({ "name": "nexus-ddrs", "namespace": "nexus-dr", "uid": "n" });
        active.put(NEXUS, json!({ "apiVersion": "operator.alaudadevops.io/v1alpha1", "kind": "Nexus", "metadata": metadata, "spec": {} }));
        let [(primary, at_active), (local, at_standby)] = [active.clone(), standby.clone()].map(|shelf| {
            server(move |asked| match asked.method {
                Method::PATCH if shelf.at("refuses").is_some() => {
                    Reply::status(403, "Forbidden", "the quota is used up", json!({}))
                }
                Method::DELETE => Reply::ok(json!({ "kind": "Status", "status": "Success" })),
                _ => shelf.answer(asked),
            })
        });
        let mut ctx = context(settings, Step::Stop, &Arc::<Gate>::default()).with(|read| {
            (read.primary, read.standby, read.state) = (Some(primary), Some(local), state.path().into());
        });
        Arc::make_mut(&mut ctx.input).kind = RunKind::SwitchoverByPromote;
        Self {
            ctx,
            nexus,
            standby_nexus,
            active,
            standby,
            asked: [at_active, at_standby],
            _files: ([objects, state], password),
        }
    }

    fn has_changed_nothing(&self) -> bool {
        let mut writes = self.asked.iter().flat_map(Ledger::writes);
        writes.all(|write| write.query.contains("dryRun=All") || write.body["dryRun"] == json!(["All"]))
            && self.nexus.inside().uploads.is_empty()
    }
}
