//! The table of chat services. A new service is a row here and a file in `actions/src/notify/chat/`.

/// Passes the rows to the macro `$generate`: variant, settings key, webhook hosts, and whether messages can be signed.
macro_rules! chat_services {
    ($generate:ident) => {
        $generate! {
            /// An incoming webhook of Slack, Mattermost or Rocket.Chat.
            Slack: slack, hosts ["hooks.slack.com"], signed false;
            /// A webhook of Microsoft Teams, created with its Workflows app.
            Teams: teams, hosts ["logic.azure.com", "api.powerplatform.com"], signed false;
            /// A custom bot of Feishu or Lark.
            Feishu: feishu, hosts ["open.feishu.cn", "open.larksuite.com"], signed true;
            /// A custom robot of DingTalk.
            Dingtalk: dingtalk, hosts ["oapi.dingtalk.com"], signed true;
            /// A group robot of WeCom.
            Wecom: wecom, hosts ["qyapi.weixin.qq.com"], signed false;
        }
    };
}
pub(super) use chat_services;

macro_rules! service_enum {
    ($($(#[$doc:meta])* $variant:ident: $key:ident, hosts $hosts:expr, signed $signed:literal;)*) => {
        /// A chat service that can receive notices.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum ChatService {
            $($(#[$doc])* $variant,)*
        }

        impl ChatService {
            /// Every service.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Its key in the settings.
            #[must_use]
            pub fn key(self) -> &'static str {
                match self { $(Self::$variant => stringify!($key),)* }
            }

            /// Whether it verifies signed messages, so that `secret` may be set.
            #[must_use]
            pub fn is_signed(self) -> bool {
                match self { $(Self::$variant => $signed,)* }
            }

            fn hosts(self) -> &'static [&'static str] {
                match self { $(Self::$variant => &$hosts,)* }
            }
        }
    };
}
chat_services!(service_enum);

impl ChatService {
    /// The service that `url` belongs to, judging by its host.
    #[must_use]
    pub fn at(url: &url::Url) -> Option<Self> {
        let host = url.host_str()?;
        let matches = |name: &&str| host == *name || host.strip_suffix(name).is_some_and(|rest| rest.ends_with('.'));
        Self::ALL.iter().copied().find(|service| service.hosts().iter().any(matches))
    }
}
