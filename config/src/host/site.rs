//! The site that this process runs at, if the command line or the environment overrides `here`.

use std::sync::OnceLock;

/// The variable that overrides `here`.
pub(crate) const HERE: &str = "UNDERSTUDY_HERE";

/// The argument of [`run_at`].
static SITE: OnceLock<String> = OnceLock::new();

/// Sets the site for this process and the programs that it starts, like `UNDERSTUDY_HERE`. Only the first call counts.
pub fn run_at(site: &str) {
    SITE.get_or_init(|| site.to_owned());
}

/// The site that [`run_at`] named.
pub(crate) fn site() -> Option<&'static str> {
    SITE.get().map(String::as_str)
}

/// The name of this daemon among its replicas: `UNDERSTUDY_REPLICA_NAME`, or else the host name. Characters that a host name cannot
/// have are replaced.
#[must_use]
pub fn replica_name() -> String {
    let given = std::env::var("UNDERSTUDY_REPLICA_NAME").ok().filter(|name| !name.is_empty());
    let name = given.unwrap_or_else(|| rustix::system::uname().nodename().to_string_lossy().into_owned());
    name.chars().take(64).map(|c| if c.is_ascii_alphanumeric() || c == '.' { c } else { '-' }).collect()
}
