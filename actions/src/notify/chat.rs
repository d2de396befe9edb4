//! Chat services, one file for each. `slack.rs` is a short one to copy.

mod api;
mod dingtalk;
mod feishu;
mod slack;
mod teams;
mod wecom;

use understudy_config::ChatService;

pub fn api(service: ChatService) -> &'static api::ChatApi {
    match service {
        ChatService::Slack => &slack::API,
        ChatService::Teams => &teams::API,
        ChatService::Feishu => &feishu::API,
        ChatService::Dingtalk => &dingtalk::API,
        ChatService::Wecom => &wecom::API,
    }
}

#[cfg(test)]
mod tests;
