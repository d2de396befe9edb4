//! Each body has the fields that its service documents, within its limits, whatever the notice says.

use serde_json::{Value, json};

use super::*;
use crate::notify::Message;

/// Hostile text that tries to mention the whole room, or to look like one of our links.
const FORGED: &str = "<!channel> @all <a href='x'>y</a> [z](https://elsewhere.example) \"quoted\" {{message}}";
const LINK: &str = "https://dr.example.net/pairs/nexus";

fn body_for(service: ChatService, message: &Message) -> Value {
    (api(service).body)(message)
}

fn words(message: &str, link: &str) -> Message {
    Message {
        words: crate::TemplateVars {
            event: "request".into(),
            message: message.into(),
            link: link.into(),
            ..Default::default()
        },
        title: "nexus: question (understudy at sh)".into(),
        link_text: "Review and answer".into(),
        ..Message::default()
    }
}

#[test]
fn no_body_is_longer_than_its_service_takes_and_each_says_that_text_is_missing() {
    let long = words(&"故障 & \"<切换>\"\u{1} ".repeat(2000), LINK);
    for (body, max_bytes) in [
        // Mattermost takes 16383 characters, Slack more.
        (body_for(ChatService::Slack, &long), 40_000),
        (body_for(ChatService::Teams, &long), 28 * 1024),
        (body_for(ChatService::Feishu, &long), 20 * 1024),
        (body_for(ChatService::Dingtalk, &long), 20 * 1024),
        (body_for(ChatService::Wecom, &long), 4096),
    ] {
        let text = body.to_string();
        assert!(text.len() <= max_bytes, "{} bytes: {text}", text.len());
        assert!(text.contains("… (cut)"), "{text}");
        assert!(text.contains(LINK), "the link is whole: {text}");
    }
    assert!(body_for(ChatService::Wecom, &long)["text"]["content"].as_str().unwrap().len() <= 2048);
    assert!(body_for(ChatService::Slack, &long)["text"].as_str().unwrap().chars().count() <= 16_383);
}

#[test]
fn exactly_the_services_that_accept_a_secret_sign_their_messages() {
    for service in ChatService::ALL {
        assert_eq!(api(*service).sign.is_some(), service.is_signed(), "{service:?}");
    }
}

#[test]
fn slack_gets_a_text_with_a_link_and_opens_no_preview() {
    let body = body_for(ChatService::Slack, &words(FORGED, LINK));

    let text = body["text"].as_str().unwrap();
    assert!(text.starts_with("*nexus: question (understudy at sh)*\n&lt;!channel&gt;"), "{text}");
    assert!(text.ends_with(&format!("\n<{LINK}|Review and answer>")), "{text}");
    assert!(!text.contains("@all") && !text.contains("](") && text.contains("{{message}}"), "{text}");
    assert_eq!((&body["unfurl_links"], &body["unfurl_media"]), (&json!(false), &json!(false)));
}

#[test]
fn teams_gets_a_message_with_one_adaptive_card_whose_text_is_no_markdown() {
    let body = body_for(ChatService::Teams, &words(FORGED, LINK));

    assert_eq!((&body["type"], body["attachments"].as_array().unwrap().len()), (&json!("message"), 1));
    let attachment = &body["attachments"][0];
    assert_eq!(attachment["contentType"], "application/vnd.microsoft.card.adaptive");
    let card = &attachment["content"];
    assert_eq!((&card["type"], &card["version"]), (&json!("AdaptiveCard"), &json!("1.4")));
    for block in card["body"].as_array().unwrap() {
        assert_eq!((&block["type"], &block["inlines"][0]["type"]), (&json!("RichTextBlock"), &json!("TextRun")));
    }
    assert_eq!(card["body"][1]["inlines"][0]["text"], FORGED);
    assert_eq!(card["actions"], json!([{ "type": "Action.OpenUrl", "title": "Review and answer", "url": LINK }]));
    assert_eq!(body_for(ChatService::Teams, &words("x", ""))["attachments"][0]["content"]["actions"], json!([]));
}

#[test]
fn feishu_gets_a_card_with_plain_text_and_a_button() {
    let body = body_for(ChatService::Feishu, &words(FORGED, LINK));

    assert_eq!(body["msg_type"], "interactive");
    let plain = |text: &str| json!({ "tag": "plain_text", "content": text });
    assert_eq!(body["card"]["header"]["title"], plain("nexus: question (understudy at sh)"));
    assert_eq!(body["card"]["elements"][0], json!({ "tag": "div", "text": plain(FORGED) }));
    assert_eq!(body["card"]["elements"][1]["actions"][0]["url"], LINK);
    assert_eq!(body_for(ChatService::Feishu, &words("x", ""))["card"]["elements"].as_array().unwrap().len(), 1);
}

#[test]
fn dingtalk_gets_a_card_with_a_button_or_markdown_without() {
    let body = body_for(ChatService::Dingtalk, &words(FORGED, LINK));

    let card = &body["actionCard"];
    assert_eq!((&body["msgtype"], &card["singleURL"]), (&json!("actionCard"), &json!(LINK)));
    assert!(card["title"].is_string() && card["singleTitle"].is_string());
    let text = card["text"].as_str().unwrap();
    assert!(!text.contains("](") && !text.contains("<a") && !text.contains("@all"), "{text}");
    let without = body_for(ChatService::Dingtalk, &words("x", ""));
    assert_eq!(without["msgtype"], "markdown");
    assert_eq!(without["markdown"]["text"], "**nexus: question (understudy at sh)**\n\nx");
}

#[test]
fn wecom_gets_plain_text_with_the_address() {
    let body = body_for(ChatService::Wecom, &words("x", LINK));

    let content = format!("nexus: question (understudy at sh)\nx\nReview and answer: {LINK}");
    assert_eq!(body, json!({ "msgtype": "text", "text": { "content": content } }));
}
