//! An open approval request: the possible loss, the consequences of each answer, and the form.

use maud::{Markup, html};
use understudy_core::{Now, PairView, Request, RequestKind, Run, RunKind};
use understudy_words::approval::{Consents, accepted_loss};
use understudy_words::text::{date_time, one_line};

use super::entrance;
use super::frame::{Page, Reader};
use super::state::{asked, from_and_to};
use crate::i18n::diagnostic;

/// For the overview: the approval request, its price and the way to answer it.
pub fn short(pair: &PairView, request: &Request, now: Now, reader: &Reader) -> Markup {
    let language = reader.language;
    html! {
        div.card.ask {
            div.line.between { span.badge.bad { (pair.name) } (expiry(request, now, reader)) }
            h2 { (one_line(&asked(pair, request, language))) }
            @if !request.kind.only_routes() {
                p { (language.possible_loss()) (language.colon()) strong { (language.loss(pair.bound)) } }
            }
            a.main href=(reader.link(&format!("/pairs/{}", pair.name))) { (language.review()) }
        }
    }
}

/// The page that a link to one approval request opens: the approval request alone.
///
/// - `path`: that of the link, which also takes the answer.
#[must_use]
pub fn alone(site: &str, pair: &PairView, request: &Request, now: Now, path: &str, reader: &Reader) -> String {
    let title = asked(pair, request, reader.language);
    let mut parts = vec![("question".to_owned(), card(pair, request, now, path, reader))];
    if reader.name.is_none() && !reader.may_answer {
        parts.push(("login".to_owned(), entrance::form(path, None, reader)));
    }
    Page { of: Some((site, now.wall_ms)), title: &title, path, news: None, parts }.render(reader)
}

/// Everything that an answer needs.
///
/// - `action`: what takes the answer.
pub fn card(pair: &PairView, request: &Request, now: Now, action: &str, reader: &Reader) -> Markup {
    let language = reader.language;
    let (yes, no) = consequences(pair, request, reader);
    html! {
        div.card.ask {
            div.line.between {
                span.badge { (pair.name) }
                @if request.escalated { span.badge.bad { (language.asked_again()) } }
                (expiry(request, now, reader))
            }
            h2 { (one_line(&asked(pair, request, language))) }
            // Where only the route is switched, no data is left behind.
            @if !request.kind.only_routes() {
                div {
                    p.soft.small { (language.possible_loss()) }
                    p.price { (language.loss_now(language.loss(pair.bound))) }
                    p { (language.loss_later(language.loss(request.bound_at_expiry))) }
                }
            }
            dl.facts {
                @for obstacle in &request.obstacles {
                    div { dt { span.badge.bad { (language.would_fail()) } } dd { (diagnostic(obstacle, language)) } }
                }
                @if let Some(why) = &request.unproven {
                    div { dt { span.badge.bad { (language.unproven()) } } dd { (diagnostic(why, language)) } }
                }
                @if let Some(why) = &request.why_unknown {
                    div { dt { (language.loss_unknown()) } dd { (diagnostic(why, language)) } }
                }
                @if let Some(copy) = &request.copy {
                    div { dt { (language.copy_label()) } dd { (language.failover_copy_words(copy, date_time)) } }
                }
                @if let Some(loss) = request.bound_on_clone {
                    div { dt { (language.promotion_instead()) } dd { (language.clone_loses_more(language.loss(loss))) } }
                }
                @if let Some((ready, data)) = prepared(pair, request, reader) {
                    div { dt { (one_line(&ready)) } dd { (data) } }
                }
                @if let Some(seconds) = request.route_ttl_s.filter(|seconds| *seconds > 0) {
                    div { dt { (language.route_ttl()) } dd { (language.length(seconds.saturating_mul(1000))) } }
                }
                div { dt { (language.if_approved()) } dd { (one_line(&yes)) } }
                @if request.request_kind == RequestKind::Failover && Consents::of(request).unfenced {
                    div { dt { span.badge.bad { (language.risk()) } } dd { (one_line(&language.may_be_alive(from_and_to(pair, language).0))) } }
                }
                div { dt { (language.if_rejected()) } dd { (one_line(&no)) } }
            }
            @if reader.may_answer {
                (form(pair, request, action, reader))
            } @else {
                p.badge.warn { @if reader.name.is_some() { (language.viewer_only()) } @else { (language.log_in_to_answer()) } }
            }
        }
    }
}

/// The form that answers, with each consent that the core asks for.
fn form(pair: &PairView, request: &Request, action: &str, reader: &Reader) -> Markup {
    let (language, consents) = (reader.language, Consents::of(request));
    let why = if consents.unfenced {
        language.reason_unfenced(from_and_to(pair, language).0)
    } else {
        language.reason().to_owned()
    };
    html! {
        form.answer method="post" action=(reader.link(action)) {
            input type="hidden" name="form" value=(reader.form);
            input type="hidden" name="request" value=(request.id);
            @if let Some(bound) = consents.loss {
                @let word = accepted_loss(bound).0;
                label {
                    span { (language.type_loss()) " " code { (word) } }
                    input name="loss" required autocomplete="off" autocapitalize="none" spellcheck="false";
                }
            }
            @if !consents.unfenced && !request.kind.only_routes() {
                label.check {
                    input type="checkbox" name="unfenced" value="yes";
                    span { (one_line(&language.accept_unfenced(from_and_to(pair, language).0))) }
                }
            }
            label { (one_line(&why)) textarea name="reason" rows="2" required[consents.reason()] {} }
            div.buttons {
                button.main type="submit" name="answer" value="approve" { (language.approve()) }
                button.main.second type="submit" name="answer" value="reject" formnovalidate { (language.reject()) }
            }
        }
    }
}

fn expiry(request: &Request, now: Now, reader: &Reader) -> Markup {
    let left = reader.language.length(request.expires_ms.saturating_sub(now.boot_ms));
    html! { span.soft.small { (reader.language.expires_in(&left)) } }
}

fn consequences(pair: &PairView, request: &Request, reader: &Reader) -> (String, String) {
    let language = reader.language;
    let (from, to) = from_and_to(pair, language);
    match (request.request_kind, request.kind) {
        (_, RunKind::Reroute) => (language.yes_reroute(to), language.no_failover(from)),
        (RequestKind::Failover, RunKind::Takeover) => (language.yes_takeover(from, to), language.no_failover(from)),
        (RequestKind::Failover, _) => (language.yes_failover(from, to), language.no_failover(from)),
        (RequestKind::Unfenced, RunKind::Failover) => (language.yes_unfenced(from), language.no_unfenced().into()),
        (RequestKind::Unfenced, _) => (language.yes_unfenced(from), language.no_takeover(from)),
    }
}

/// How far Nexus at the standby site is, and of when its data is, where it takes over on a clone.
fn prepared(pair: &PairView, request: &Request, reader: &Reader) -> Option<(String, String)> {
    let language = reader.language;
    let points = request.evidence.points.iter().filter_map(|point| point.source_time_ms);
    let oldest = points.min().filter(|_| request.kind.is_takeover())?;
    let is_ready = pair.run.as_ref().filter(|run| !run.has_ended()).and_then(Run::ready_at).is_some();
    let to = from_and_to(pair, language).1;
    let text = if is_ready { language.clone_ready(to) } else { language.clone_prepares(to) };
    Some((text, language.data_of(date_time(oldest))))
}
