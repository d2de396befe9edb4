//! What the answer of each service means.
//!
//! Many say 200 whatever became of the message, and the rest in the body. Start reading at [`Dialect::judge`].

use std::time::Duration;

use serde_json::Value;

/// Codes by which Feishu (9499, 11232), DingTalk (130101, 410100) and WeCom (45009) ask for fewer messages.
const TOO_MANY: [i64; 5] = [9499, 11_232, 130_101, 410_100, 45_009];

pub const SECOND: Duration = Duration::from_secs(1);
/// With a margin: the service counts by arrival.
pub const MINUTE: Duration = Duration::from_secs(62);

/// How a service says that it has taken a message.
#[derive(Debug, Clone, Copy)]
pub enum Dialect {
    /// The settings say which answer is right.
    Configured,
    /// Any answer of 2xx that is no web page and reports no failure.
    Status,
    /// One of these fields is 0.
    Code(&'static [&'static str]),
}

/// Why an answer of 2xx is no delivery.
#[derive(Debug, PartialEq, Eq)]
pub enum NoDelivery {
    /// It asks for fewer messages.
    TooMany,
    /// It reports a failure.
    Failure,
    /// It is a web page, such as that of a login.
    WebPage,
    /// It is not an answer of this service.
    Foreign,
}

impl Dialect {
    /// Judges the body of an answer of 2xx.
    pub fn judge(self, body: &str) -> Result<(), NoDelivery> {
        let json = serde_json::from_str::<Value>(body).unwrap_or_default();
        let start: String = body.trim_start_matches(['\u{feff}', ' ', '\t', '\r', '\n']).chars().take(16).collect();
        let is_page =
            ["<!doctype html", "<html", "<head", "<!--"].iter().any(|tag| start.to_lowercase().starts_with(tag));
        let of_code = |code| match code {
            0 => Ok(()),
            code if TOO_MANY.contains(&code) => Err(NoDelivery::TooMany),
            _ => Err(NoDelivery::Failure),
        };
        match self {
            Dialect::Configured => Ok(()),
            _ if is_page => Err(NoDelivery::WebPage),
            Dialect::Code(fields) => {
                fields.iter().find_map(|field| json[field].as_i64()).map_or(Err(NoDelivery::Foreign), of_code)
            }
            // The connectors of Teams pass on the status of the service behind them as text.
            Dialect::Status if body.contains("returned HTTP error 429") => Err(NoDelivery::TooMany),
            Dialect::Status if body.contains("returned HTTP error") => Err(NoDelivery::Failure),
            Dialect::Status if json["ok"] == false || json["success"] == false || json["status"] == "error" => {
                Err(NoDelivery::Failure)
            }
            Dialect::Status => json["errcode"].as_i64().map_or(Ok(()), of_code),
        }
    }
}

/// Whether the text of a refusal asks for fewer messages: Feishu does that with the status 400.
pub fn asks_for_fewer(refusal: &str) -> bool {
    refusal.contains("too many request") || refusal.contains("11232")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_of_200_is_a_delivery_only_if_its_body_agrees() {
        let (feishu, status) = (Dialect::Code(&["code", "StatusCode"]), Dialect::Status);
        for (dialect, body, judged) in [
            (status, "ok", Ok(())),
            (status, "", Ok(())),
            (status, r#"{"success":true}"#, Ok(())),
            (status, r#"{"success":false,"error":"no such room"}"#, Err(NoDelivery::Failure)),
            (status, r#"{"errcode":45009}"#, Err(NoDelivery::TooMany)),
            (status, "\n<!DOCTYPE html><title>Log in</title>", Err(NoDelivery::WebPage)),
            (status, "Microsoft Teams endpoint returned HTTP error 429 with ContextId 1", Err(NoDelivery::TooMany)),
            (Dialect::Configured, "<html>saved</html>", Ok(())),
            (feishu, r#"{"StatusCode":0}"#, Ok(())),
            (feishu, r#"{"code":11232}"#, Err(NoDelivery::TooMany)),
            (feishu, r#"{"code":19021}"#, Err(NoDelivery::Failure)),
            (feishu, "ok", Err(NoDelivery::Foreign)),
        ] {
            assert_eq!(dialect.judge(body), judged, "{body}");
        }
    }
}
