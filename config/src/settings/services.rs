//! The table of chat and paging services. A new service is a row here, and a file with the name of its key in
//! `actions/src/notify/chat/` or `actions/src/notify/pager/`.

/// Passes the table of services to the macro `$generate`.
///
/// Each row has a variant and a key of the settings. A chat service is addressed by a secret URL, and has the hosts of its webhooks
/// and whether messages can be signed. A paging service keeps incidents, is addressed by a secret key, and has a default URL.
#[macro_export]
macro_rules! services {
    ($generate:ident) => {
        $generate! {
            chat {
                /// An incoming webhook of Slack, Mattermost or Rocket.Chat.
                Slack: slack { hosts: &["hooks.slack.com"], signed: false };
                /// A webhook of Microsoft Teams, created with its Workflows app.
                Teams: teams { hosts: &["logic.azure.com", "api.powerplatform.com"], signed: false };
                /// A custom bot of Feishu or Lark.
                Feishu: feishu { hosts: &["open.feishu.cn", "open.larksuite.com"], signed: true };
                /// A custom robot of DingTalk.
                Dingtalk: dingtalk { hosts: &["oapi.dingtalk.com"], signed: true };
                /// A group robot of WeCom.
                Wecom: wecom { hosts: &["qyapi.weixin.qq.com"], signed: false };
            }
            pager {
                /// A service of PagerDuty, by the integration key of its Events API v2. In the EU, set `url` to
                /// `https://events.eu.pagerduty.com/v2/enqueue`.
                Pagerduty: pagerduty { url: "https://events.pagerduty.com/v2/enqueue" };
            }
        }
    };
}

macro_rules! service_enum {
    ($(#[$about:meta])* $name:ident, $facts:ident { $($(#[$doc:meta])* $variant:ident: $key:ident $row:tt;)* }) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $name {
            $($(#[$doc])* $variant,)*
        }

        impl $name {
            /// Every service.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Its key in the settings.
            #[must_use]
            pub fn key(self) -> &'static str {
                match self { $(Self::$variant => stringify!($key),)* }
            }

            fn facts(self) -> $facts {
                match self { $(Self::$variant => $facts $row,)* }
            }
        }
    };
}

macro_rules! service_enums {
    (chat $chat:tt pager $pager:tt) => {
        service_enum!(
            /// A chat service that can receive notices.
            ChatService, ChatFacts $chat
        );
        service_enum!(
            /// A paging service that can receive alerts.
            PagerService, PagerFacts $pager
        );
    };
}
services!(service_enums);

struct ChatFacts {
    hosts: &'static [&'static str],
    signed: bool,
}

struct PagerFacts {
    url: &'static str,
}

impl ChatService {
    /// Whether it verifies signed messages, so that `secret` may be set.
    #[must_use]
    pub fn is_signed(self) -> bool {
        self.facts().signed
    }

    /// The service that `url` belongs to, judging by its host.
    #[must_use]
    pub fn at(url: &url::Url) -> Option<Self> {
        let host = url.host_str()?;
        let matches = |name: &&str| host == *name || host.strip_suffix(name).is_some_and(|rest| rest.ends_with('.'));
        Self::ALL.iter().copied().find(|service| service.facts().hosts.iter().any(matches))
    }
}

impl PagerService {
    /// Where events go unless the settings have a `url`.
    pub(super) fn url(self) -> url::Url {
        self.facts().url.parse().expect("the table has URLs")
    }
}
