//! Paging services, one file for each row of `config/src/settings/services.rs`.

pub mod api;

use understudy_config::PagerService;

macro_rules! modules {
    (chat $chat:tt pager { $($(#[$doc:meta])* $variant:ident: $key:ident $facts:tt;)* }) => {
        $(mod $key;)*

        pub fn api(service: PagerService) -> &'static api::PagerApi {
            match service { $(PagerService::$variant => &$key::API,)* }
        }
    };
}
understudy_config::services!(modules);
