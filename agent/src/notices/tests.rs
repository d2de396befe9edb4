use serde_json::Value;
use understudy_config::Pair;
use understudy_config::fuzzing::example;
use understudy_core::{LossBound, Reading, Request, RequestKind};

use super::*;
use crate::samples::{at, evidence, request, sites};
use crate::store::evidence::evidence_digest;

fn pair() -> Pair {
    example().config.pairs[0].clone()
}

fn told(request: Request, pair: &Pair) -> Value {
    told_at(at(90_000), request, false, pair)
}

fn told_at(now: Now, request: Request, escalated: bool, pair: &Pair) -> Value {
    let (event, body) = body_of(&Notice::Request { request: Box::new(request), escalated }, Some(pair), &sites(), now);
    assert_eq!(event, EventName::Request);
    body
}

#[test]
fn a_question_carries_all_that_whoever_answers_must_know() {
    let mut asking = pair();
    asking.fence.demote = Some(vec!["rbd".into()]);
    let asked = Request { needs_loss_consent: true, ..request() };

    let body = told(asked, &asking);

    let wanted = json!({
        "request": "nexus-1",
        "question": "Start the failover to sh?",
        "escalated": false,
        "verdict": "SiteDown",
        "evidence_sha256": evidence_digest(&evidence()),
        "evidence": evidence(),
        "down_for_seconds": 100,
        "loss_bound": "60.0 s",
        "loss_bound_at_expiry": "960.0 s",
        "loss_in_bytes": "unknown: only gz knows what was written since the last snapshot",
        "needs_loss_consent": true,
        "changed": false,
        "consents": { "accept_unfenced": true, "accept_loss_ms": 960_000, "accept_doubts": [], "needs_reason": false },
        "why_unknown": null,
        "why_this_way": null,
        "doubts": [],
        "obstacles": [],
        "unproven": null,
        "copy": null,
        "fences": [
            "delete the workload at gz (custom resource, pods, volume attachments)",
            "demote the images at gz",
            "run 1 hooks for power or network",
        ],
        "takeover": "failover",
        "loss_bound_on_clone": null,
        "ready_since_unix_ms": null,
        "if_unfenced": "the run stops before the promotion and asks again, unless you approve with --accept-unfenced",
        "expires_unix_ms": 1_700_000_900_100_i64,
        "approve": "understudy approve nexus-1 --accept-loss 960s --accept-unfenced gz-does-not-answer",
        "deny": "understudy deny nexus-1 --for 10m",
        "message": body["message"],
    });
    assert_eq!(body, wanted);
    for part in [
        "Start the failover to sh?",
        "at gz do not answer, since",
        "only a cut link",
        "`understudy approve nexus-1 --accept",
    ] {
        assert!(body["message"].as_str().unwrap().contains(part), "{part} is not in {body}");
    }
}

#[test]
fn a_question_that_is_asked_again_says_so_and_how_long_a_is_down_by_then() {
    let body = told_at(at(540_000), request(), true, &pair());

    assert_eq!((&body["escalated"], &body["down_for_seconds"]), (&json!(true), &json!(550)));
    let message = body["message"].as_str().unwrap();
    assert!(message.starts_with("asked again: nexus: Start the failover to sh? Outage: "), "{message}");
}

#[test]
fn a_question_about_the_fence_names_the_word_that_is_needed_and_what_follows_without_it() {
    let body = told(Request { request_kind: RequestKind::Unfenced, ..request() }, &pair());

    assert_eq!(body["question"], "Fencing of gz is not confirmed. Continue anyway?");
    assert_eq!(body["approve"], "understudy approve nexus-1 --accept-unfenced no-fence-was-confirmed");
    assert!(body["if_unfenced"].as_str().unwrap().contains("unless you approve, the run stops"), "{body}");
}

#[test]
fn a_loss_that_nobody_can_tell_comes_with_its_cause_and_the_consent_that_it_takes() {
    let why_unknown = Some("the clocks were never compared".to_owned());
    let unknown = LossBound::Infinite;

    let told = told(
        Request { bound: unknown, bound_at_expiry: unknown, needs_loss_consent: true, why_unknown, ..request() },
        &pair(),
    );

    assert_eq!(
        told["approve"],
        "understudy approve nexus-1 --accept-loss unknown --reason gz-does-not-answer --accept-unfenced gz-does-not-answer"
    );
    assert_eq!(told["why_unknown"], "the clocks were never compared");
    let message = told["message"].as_str().unwrap();
    assert!(message.contains("Unknown, because the clocks were never compared"), "{message}");
}

#[test]
fn the_digest_is_the_same_while_nothing_changes_and_another_when_anything_does() {
    let digest = evidence_digest(&evidence());
    assert_eq!((digest.len(), &digest), (64, &evidence_digest(&evidence())));

    let mut other = evidence();
    other.signals[0].state = Reading::Up;

    assert_ne!(digest, evidence_digest(&other));
}

#[test]
fn the_manual_names_every_field_of_a_question() {
    let manual = include_str!("../../../docs/reference/formats.md");

    for field in told(request(), &pair()).as_object().unwrap().keys() {
        assert!(manual.contains(&format!("`{field}`")), "{field}");
    }
}
