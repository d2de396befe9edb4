//! Chat services, one file for each row of `config/src/settings/services.rs`. `slack.rs` is a short one to copy.

mod api;

use understudy_config::ChatService;

macro_rules! modules {
    (chat { $($(#[$doc:meta])* $variant:ident: $key:ident $facts:tt;)* } pager $pager:tt) => {
        $(mod $key;)*

        pub fn api(service: ChatService) -> &'static api::ChatApi {
            match service { $(ChatService::$variant => &$key::API,)* }
        }
    };
}
understudy_config::services!(modules);

#[cfg(test)]
mod tests;
