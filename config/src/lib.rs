//! Loads and checks the settings from a file and the environment.
//!
//! In: one YAML file and `UNDERSTUDY__…` variables. Out: [`Config`], and the [`Policy`](understudy_core::Policy) that the
//! core decides by. Nothing outside this crate sees a raw setting. Start reading at [`Config::load`].

mod check;
mod credentials;
mod effective;
pub mod fuzzing;
mod host;
mod load;
mod policy;
mod reload;
#[cfg(test)]
mod samples;
mod schema;
mod settings;
pub mod template;
mod yaml;

pub use check::{CheckResult, Location, Severity, check, check_failover_files, check_settings};
pub use credentials::CredentialFiles;
pub use host::daemon_user::DaemonUser;
pub use host::kubeconfig::{Kubeconfig, KubeconfigError};
pub use host::ownership::{Principal, Writer, writers_of};
pub use host::program::program;
pub use host::proxy::{ProxyError, proxy_of_environment};
pub use host::site::{replica_name, run_at};
pub use load::document::Document;
pub use load::{LoadError, Loaded, manifest_options};
pub use policy::{COPY_AGE, NEUTRAL};
pub use reload::{PairChange, keep_positions, plan_changed, reload_allowed};
pub use schema::{schema, schema_with_spellings};
pub use settings::connect_to::ConnectTo;
pub use settings::duration::Span;
pub use settings::secret::{SecretError, SecretRef};
pub use settings::*;
pub use yaml::explain::Problem;
pub use yaml::text::decode;
pub use yaml::tree::{Key, Position};
