//! Interprets the responses of notification services.
//!
//! Many return 200 even for a failure, and report it in the body. Start reading at [`ResponseFormat::interpret`].

use std::time::Duration;

use serde_json::Value;

/// The rate-limit codes of Feishu (9499, 11232), DingTalk (130101, 410100) and WeCom (45009).
const TOO_MANY: [i64; 5] = [9499, 11_232, 130_101, 410_100, 45_009];

pub const SECOND: Duration = Duration::from_secs(1);
/// A minute with a margin, because the service counts by arrival time.
pub const MINUTE: Duration = Duration::from_secs(62);

/// How a service reports that it accepted a message.
#[derive(Debug, Clone, Copy)]
pub enum ResponseFormat {
    /// The settings define the expected response.
    Configured,
    /// Any 2xx response that is not a web page and reports no failure.
    Status,
    /// One of these fields is 0.
    Code(&'static [&'static str]),
}

/// Why a 2xx response is not a delivery.
#[derive(Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The rate limit was hit.
    TooMany,
    /// It reports a failure.
    Failure,
    /// It is a web page, such as a login form.
    WebPage,
    /// It is not an answer of this service.
    Foreign,
}

impl ResponseFormat {
    /// Interprets the body of a 2xx response.
    pub fn interpret(self, body: &str) -> Result<(), Rejection> {
        let json = serde_json::from_str::<Value>(body).unwrap_or_default();
        let start: String = body.trim_start_matches(['\u{feff}', ' ', '\t', '\r', '\n']).chars().take(16).collect();
        let is_page =
            ["<!doctype html", "<html", "<head", "<!--"].iter().any(|tag| start.to_lowercase().starts_with(tag));
        let of_code = |code| match code {
            0 => Ok(()),
            code if TOO_MANY.contains(&code) => Err(Rejection::TooMany),
            _ => Err(Rejection::Failure),
        };
        match self {
            ResponseFormat::Configured => Ok(()),
            _ if is_page => Err(Rejection::WebPage),
            ResponseFormat::Code(fields) => {
                fields.iter().find_map(|field| json[field].as_i64()).map_or(Err(Rejection::Foreign), of_code)
            }
            // The connectors of Teams pass on the status of the service behind them as text.
            ResponseFormat::Status if body.contains("returned HTTP error 429") => Err(Rejection::TooMany),
            ResponseFormat::Status if body.contains("returned HTTP error") => Err(Rejection::Failure),
            ResponseFormat::Status if json["ok"] == false || json["success"] == false || json["status"] == "error" => {
                Err(Rejection::Failure)
            }
            ResponseFormat::Status => json["errcode"].as_i64().map_or(Ok(()), of_code),
        }
    }
}

/// Whether a refusal is a rate limit. Feishu reports that with status 400.
pub fn asks_for_fewer(refusal: &str) -> bool {
    refusal.contains("too many request") || refusal.contains("11232")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_of_200_is_a_delivery_only_if_its_body_agrees() {
        let (feishu, status) = (ResponseFormat::Code(&["code", "StatusCode"]), ResponseFormat::Status);
        for (response_format, body, result) in [
            (status, "ok", Ok(())),
            (status, "", Ok(())),
            (status, r#"{"success":true}"#, Ok(())),
            (status, r#"{"success":false,"error":"no such room"}"#, Err(Rejection::Failure)),
            (status, r#"{"errcode":45009}"#, Err(Rejection::TooMany)),
            (status, "\n<!DOCTYPE html><title>Log in</title>", Err(Rejection::WebPage)),
            (status, "Microsoft Teams endpoint returned HTTP error 429 with ContextId 1", Err(Rejection::TooMany)),
            (ResponseFormat::Configured, "<html>saved</html>", Ok(())),
            (feishu, r#"{"StatusCode":0}"#, Ok(())),
            (feishu, r#"{"code":11232}"#, Err(Rejection::TooMany)),
            (feishu, r#"{"code":19021}"#, Err(Rejection::Failure)),
            (feishu, "ok", Err(Rejection::Foreign)),
        ] {
            assert_eq!(response_format.interpret(body), result, "{body}");
        }
    }
}
