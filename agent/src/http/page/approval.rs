//! An open approval request: what the approver must know, and the form.

use maud::{Markup, html};
use understudy_core::{ASK_AGAIN_MINUTES, LossBound, Now, PairView, Request, RequestKind};
use understudy_words::text::one_line;

use super::entrance;
use super::frame::{Page, Reader};
use super::state::{old_and_new_site, short_time};
use crate::i18n::with_code;

/// For the overview: the question, and the way to answer it.
pub fn short(pair: &PairView, request: &Request, now: Now, reader: &Reader) -> Markup {
    let language = reader.language;
    html! {
        div.card.ask {
            div.line.between { span.badge.bad { (pair.name) } (expiry(request, now, reader)) }
            h2 { (one_line(&language.question(request, &pair.sites))) }
            a.main href=(reader.link(&format!("/pairs/{}", pair.name))) { (language.review()) }
        }
    }
}

/// The page that a link to one approval request opens: the approval request alone.
///
/// - `path`: that of the link, which also takes the answer.
pub fn alone(site: &str, pair: &PairView, request: &Request, now: Now, path: &str, reader: &Reader) -> String {
    let title = [pair.name.as_str(), &reader.language.question(request, &pair.sites)].join(reader.language.colon());
    let mut parts = vec![("question".to_owned(), card(pair, request, now, path, reader))];
    if reader.name.is_none() && !reader.may_answer {
        parts.push(("login".to_owned(), entrance::form(path, None, reader)));
    }
    Page { of: Some((site, now.wall_ms)), title: &title, path, announcement: None, parts }.render(reader)
}

/// Everything that an answer needs.
///
/// - `action`: what takes the answer.
pub fn card(pair: &PairView, request: &Request, now: Now, action: &str, reader: &Reader) -> Markup {
    let language = reader.language;
    let mut lines = language.request_lines(request, &pair.sites, &|ms| short_time(ms, now));
    // The warning about the loss refers to the time of the data.
    if let Some(data) = lines.iter_mut().find(|line| line.label == language.data()) {
        data.is_warning |= request.needs_loss_consent;
    }
    let list = |is_warning: bool| {
        html! {
            dl.decision.warning[is_warning] {
                @for line in lines.iter().filter(|line| line.is_warning == is_warning) {
                    div { dt { (line.label) } dd { (with_code(&line.text)) } }
                }
            }
        }
    };
    let since_ms = request.outage.as_ref().map(|outage| outage.since_wall_ms);
    let since_ms = since_ms.or((request.request_kind == RequestKind::Failover).then(|| request.down_since_wall_ms()));
    let loss = match request.bound {
        LossBound::AtMost(ms) => language.rounded(ms),
        LossBound::Infinite => language.unknown().into(),
    };
    html! {
        div.card.ask {
            div.line.between {
                span.badge { (pair.name) }
                @if request.escalated { span.badge.bad { (language.asked_again()) } }
                (expiry(request, now, reader))
            }
            h2 { (one_line(&language.question(request, &pair.sites))) }
            dl.large {
                @if let Some(ms) = since_ms { div.bad { dt { (language.down_for()) } dd { (language.rounded(now.wall_ms.abs_diff(ms))) } } }
                // A switch compares no data, so it can promise nothing about a loss.
                @if !request.kind.only_routes() { div class=(if request.needs_loss_consent { "bad" } else { "warn" }) {
                    @if let Some(ms) = request.loss_if_down_ms {
                        dt { (one_line(&language.loses_if_down(old_and_new_site(pair, language).0))) }
                        dd { "≤ " (language.rounded(ms)) }
                        dd.other { (language.loses_if_cut(&loss)) }
                    } @else {
                        dt { (language.loses_up_to()) } dd { (loss) }
                    }
                } }
            }
            // What speaks against an approval is read before its button.
            (list(true))
            @if reader.may_answer {
                (form(pair, request, action, reader))
            } @else {
                p.badge.warn { @if reader.name.is_some() { (language.viewer_only()) } @else { (language.log_in_to_answer()) } }
            }
            (list(false))
        }
    }
}

/// The form that answers, with each consent that the core asks for.
fn form(pair: &PairView, request: &Request, action: &str, reader: &Reader) -> Markup {
    let language = reader.language;
    let consents = request.consents();
    let can_wait = request.request_kind == RequestKind::Failover;
    let why = if consents.unfenced {
        language.reason_unfenced(old_and_new_site(pair, language).0)
    } else {
        language.reason().to_owned()
    };
    html! {
        form.answer method="post" action=(reader.link(action)) {
            input type="hidden" name="form" value=(reader.form);
            input type="hidden" name="request" value=(request.id);
            @if let Some(bound) = consents.loss {
                @let word = bound.as_consent().0;
                label {
                    span { (language.type_loss()) " " code { (word) } }
                    input name="loss" required autocomplete="off" autocapitalize="none" spellcheck="false";
                }
            }
            @if !consents.unfenced && !request.kind.only_routes() {
                label.check {
                    input type="checkbox" name="unfenced" value="yes";
                    span { (one_line(&language.accept_unfenced(old_and_new_site(pair, language).0))) }
                }
            }
            @if !request.doubts.is_empty() {
                label.check { input type="checkbox" name="doubts" value="yes" required; span { (language.accept_doubts()) } }
            }
            label { (one_line(&why)) textarea name="reason" rows="1" required[consents.needs_reason()] {} }
            div.buttons {
                button.main type="submit" name="answer" value="approve" { (language.approve()) }
                @if can_wait {
                    button.main.second type="submit" name="answer" value="later" formnovalidate {
                        (language.not_yet(language.rounded(ASK_AGAIN_MINUTES * 60_000)))
                    }
                } @else {
                    button.main.second type="submit" name="answer" value="reject" formnovalidate { (language.reject_run()) }
                }
            }
            @if can_wait {
                details #reject {
                    summary { (language.reject()) }
                    p.small { (language.reject_effect()) }
                    button.main.second type="submit" name="answer" value="reject" formnovalidate { (language.reject_confirm()) }
                }
            }
        }
    }
}

fn expiry(request: &Request, now: Now, reader: &Reader) -> Markup {
    let left = reader.language.rounded(request.expires_ms.saturating_sub(now.boot_ms));
    html! { span.soft.small { (reader.language.expires_in(&left)) } }
}
