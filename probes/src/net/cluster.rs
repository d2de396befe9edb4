//! How probes reach the API server of a cluster: read once, shared by all probes of it.

use std::borrow::Cow;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::header::{ACCEPT, AUTHORIZATION};
use http::{HeaderValue, Method, StatusCode};
use kube::client::ConfigExt;
use kube::config::AuthInfo;
use rustls::ClientConfig;
use secrecy::ExposeSecret;
use tokio::time;
use understudy_clients::http::Reach;
use understudy_clients::kubernetes;
use understudy_clients::text::chain;
use understudy_clients::tls::RootsIn;
use understudy_config::Cluster;
use understudy_core::Reason;
use url::Url;

use crate::ProbeError;
use crate::measurement::Measurement;
use crate::net::http1::{Call, Keep, Target, secret_header};
use crate::net::{Net, for_probes};

/// A token is in memory (tmpfs): a slower read is our own fault.
const TOKEN_WITHIN: Duration = Duration::from_millis(500);

/// How a cluster is reached; the same for all its probes.
pub(crate) struct Access {
    url: Url,
    /// The proxy for the API server.
    pub(crate) proxy: Option<Url>,
    tls: Option<Arc<ClientConfig>>,
    /// The name in the certificate, if it differs from the address.
    server_name: Option<String>,
    login: Login,
}

enum Login {
    /// The value of the `Authorization` header.
    Always(String),
    /// The file of a token that changes.
    TokenFile(PathBuf),
    /// By the client certificate, or without a login.
    Certificate,
}

impl Access {
    pub(crate) fn target(&self, connect_within: Duration, net: &mut Net) -> Result<Target, ProbeError> {
        let reach = Reach { url: &self.url, connect_to: None, ca: None, proxy: self.proxy.as_ref() };
        let mut target = Target::with_tls(&reach, self.tls.clone(), connect_within, net)?;
        target.tls.iter_mut().for_each(|tls| tls.roots = RootsIn::Kubeconfig);
        match &self.server_name {
            Some(name) => target.named(name),
            None => Ok(target),
        }
    }

    /// A GET below the server's address, with the login if that never changes.
    pub(crate) fn get(&self, target: &Target, path: &str) -> Result<Call, ProbeError> {
        let call = target.call_below(Method::GET, path, Keep::Whole)?;
        match &self.login {
            Login::Always(value) => call.authorized(value),
            Login::TokenFile(_) | Login::Certificate => Ok(call),
        }
    }

    /// The request for a Kubernetes object.
    pub(crate) fn get_object(&self, target: &Target, path: &str) -> Result<Call, ProbeError> {
        let mut call = self.get(target, path)?;
        call.headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
        Ok(call)
    }

    /// The part of the login that changes: the token of a service account is replaced every hour.
    pub(crate) async fn current_token(&self) -> Result<CurrentToken, Measurement> {
        let Login::TokenFile(path) = &self.login else { return Ok(CurrentToken(None)) };
        let local = |why: String| Measurement::unknown(Reason::LocalFault, format!("token {}: {why}", path.display()));
        let token = match time::timeout(TOKEN_WITHIN, tokio::fs::read_to_string(path)).await {
            Ok(Ok(token)) => token,
            Ok(Err(error)) => return Err(local(error.to_string())),
            Err(_elapsed) => return Err(local(format!("not read within {TOKEN_WITHIN:?}"))),
        };
        let value = secret_header(&format!("Bearer {}", token.trim())).map_err(|error| local(error.to_string()))?;
        Ok(CurrentToken(Some(value)))
    }

    /// Reads how `cluster` is reached.
    pub(crate) async fn to(cluster: &Cluster) -> Result<Self, String> {
        let config = kubernetes::config(cluster).await.map_err(|error| chain(&error))?;
        let AuthInfo { impersonate, impersonate_uid, impersonate_groups, .. } = &config.auth_info;
        if impersonate.is_some() || impersonate_uid.is_some() || impersonate_groups.is_some() {
            return Err("impersonation cannot be used by a probe; write a token or a client certificate".into());
        }
        let url: Url = config.cluster_url.to_string().parse().map_err(|error| format!("its address: {error}"))?;
        let tls = match url.scheme() {
            "http" => None,
            _ => Some(Arc::new(for_probes(config.rustls_client_config().map_err(|error| error.to_string())?))),
        };
        let proxy = config.proxy_url.as_ref().map(|proxy| proxy.to_string().parse()).transpose();
        let proxy = proxy.map_err(|error| format!("its proxy: {error}"))?;
        Ok(Self { url, proxy, tls, server_name: config.tls_server_name, login: login(&config.auth_info) })
    }
}

/// The current token, if it is rotated.
pub(crate) struct CurrentToken(Option<HeaderValue>);

impl CurrentToken {
    pub(crate) fn on<'a>(&self, call: &'a Call) -> Cow<'a, Call> {
        let Some(value) = &self.0 else { return Cow::Borrowed(call) };
        let mut call = call.clone();
        call.headers.insert(AUTHORIZATION, value.clone());
        Cow::Owned(call)
    }
}

fn login(auth: &AuthInfo) -> Login {
    if let Some(path) = &auth.token_file {
        return Login::TokenFile(path.into());
    }
    if let Some(token) = &auth.token {
        return Login::Always(format!("Bearer {}", token.expose_secret()));
    }
    let (Some(user), Some(password)) = (&auth.username, &auth.password) else { return Login::Certificate };
    Login::Always(format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{}", password.expose_secret()))))
}

/// The reading for a response that an API server would not give to a user with read permission.
pub(crate) fn refused(code: StatusCode, what: &str) -> Measurement {
    match code {
        StatusCode::UNAUTHORIZED => Measurement::unknown(Reason::Unauthorized, format!("401 to {what}")),
        StatusCode::FORBIDDEN => Measurement::unknown(Reason::Forbidden, format!("403 to {what}")),
        code => Measurement::unknown(Reason::Unmapped, format!("{} to {what}", code.as_u16())),
    }
}
