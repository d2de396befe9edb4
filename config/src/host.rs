//! What the settings refer to on this machine: kubeconfigs, proxies, file permissions and programs.

pub(crate) mod daemon_user;
pub(crate) mod kubeconfig;
pub(crate) mod ownership;
pub(crate) mod program;
pub(crate) mod proxy;
pub(crate) mod site;
