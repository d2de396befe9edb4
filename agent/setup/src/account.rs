//! Creates the daemon's user in Nexus, and the repository for its canaries.
//!
//! The administrator's login is given or found in the cluster, and is never stored. Start reading at [`find_login`].

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use http::{Method, StatusCode};
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::{Value, json};
use understudy_clients::http::{Endpoint, MAX_ANSWER, Reach};
use understudy_clients::nexus::NODE;
use understudy_config::Place;

/// The timeout of one call.
const WITHIN: Duration = Duration::from_secs(15);

/// The name of the daemon's user, in Nexus and in Ceph.
pub const USER: &str = "understudy";

/// The default of `nexus.canary_repository`.
const CANARIES: &str = "dr-canary";

/// Nexus may lock a user out after too many wrong passwords.
const MAX_TRIES: usize = 4;

/// The login of a Nexus administrator.
#[derive(Clone)]
pub struct Login {
    pub user: String,
    pub password: SecretString,
    /// The Secret that it was found in.
    pub secret: Option<String>,
}

/// The administrator's login for `place`: the given one, or else the first in Nexus' Secrets that Nexus accepts.
///
/// # Errors
/// If Nexus does not answer, or refuses the given one.
pub async fn find_login(place: &Place, given: Option<Login>, secrets: &[Value]) -> Result<Option<Login>> {
    let is_given = given.is_some();
    let candidates = match given {
        Some(login) => vec![login],
        None => secrets.iter().flat_map(logins_in).take(MAX_TRIES).collect(),
    };
    for login in candidates {
        match call(place, &login, Method::GET, NODE, None).await?.0 {
            status if status.is_success() => return Ok(Some(login)),
            status if is_given => {
                bail!("Nexus refuses {} with {status}: it takes the password of an administrator", login.user)
            }
            _ => {}
        }
    }
    Ok(None)
}

/// The passwords in a Secret. The user is `admin` unless the Secret names one.
fn logins_in(secret: &Value) -> Vec<Login> {
    use base64::Engine as _;
    let decoded = |value: &Value| {
        let bytes = base64::engine::general_purpose::STANDARD.decode(value.as_str()?).ok()?;
        Some(String::from_utf8(bytes).ok()?.trim_end().to_owned()).filter(|text| !text.is_empty())
    };
    let Some(data) = secret["data"].as_object().filter(|_| secret["kind"] == "Secret") else { return Vec::new() };
    let user = ["username", "user", "admin-user"].iter().find_map(|key| decoded(data.get(*key)?));
    let passwords = data.iter().filter(|(key, _)| key.to_lowercase().contains("password"));
    let logins = passwords.filter_map(|(_, value)| {
        let from = secret["metadata"]["name"].as_str().map(str::to_owned);
        Some(Login {
            user: user.clone().unwrap_or_else(|| "admin".into()),
            password: decoded(value)?.into(),
            secret: from,
        })
    });
    logins.collect()
}

/// Creates the repository, and the user with `password`. An existing user is not changed, because a daemon may be using
/// its password.
///
/// # Errors
/// If Nexus refuses, or has the user already.
pub async fn make(place: &Place, admin: &Login, password: &SecretString) -> Result<()> {
    let repository = json!({
        "name": CANARIES, "online": true, "raw": { "contentDisposition": "ATTACHMENT" },
        "storage": { "blobStoreName": "default", "strictContentTypeValidation": false, "writePolicy": "ALLOW" },
    });
    let known = call(place, admin, Method::GET, &format!("service/rest/v1/repositories/{CANARIES}"), None).await?.0;
    if known == StatusCode::NOT_FOUND {
        post_command(place, admin, "service/rest/v1/repositories/raw/hosted", repository).await?;
    }
    if has_user(place, admin).await? {
        bail!(
            "Nexus has a user {USER} with another password: copy the daemon's secrets/nexus into both directories, or delete that user, and \
             run init again. For a daemon that is installed, use --renew"
        );
    }
    let user = json!({
        "userId": USER, "firstName": "failover", "lastName": "daemon", "emailAddress": "understudy@example.org",
        // Only an administrator can set and release the read-only mode, which fences the old site.
        "status": "active", "roles": ["nx-admin"], "password": password.expose_secret(),
    });
    post_command(place, admin, "service/rest/v1/security/users", user).await
}

/// Makes Nexus accept `password` for the daemon's user, which is created if it was deleted.
///
/// # Errors
/// If Nexus refuses.
pub async fn restore(place: &Place, admin: &Login, password: &SecretString) -> Result<()> {
    if !has_user(place, admin).await? {
        return make(place, admin, password).await;
    }
    let path = format!("service/rest/v1/security/users/{USER}/change-password");
    let (status, answer) = call(place, admin, Method::PUT, &path, Some(password.expose_secret().into())).await?;
    if !status.is_success() {
        bail!("Nexus refuses {path} with {status}: {answer}");
    }
    Ok(())
}

async fn has_user(place: &Place, admin: &Login) -> Result<bool> {
    let users =
        call(place, admin, Method::GET, &format!("service/rest/v1/security/users?userId={USER}"), None).await?.1;
    Ok(users.as_array().is_some_and(|users| users.iter().any(|user| user["userId"] == USER)))
}

/// Whether Nexus accepts this password for the daemon's user.
///
/// # Errors
/// If Nexus does not answer.
pub async fn takes(place: &Place, password: &SecretString) -> Result<bool> {
    let login = Login { user: USER.into(), password: password.clone(), secret: None };
    Ok(call(place, &login, Method::GET, NODE, None).await?.0.is_success())
}

async fn post_command(place: &Place, admin: &Login, path: &str, body: Value) -> Result<()> {
    let (status, message) = call(place, admin, Method::POST, path, Some(body)).await?;
    if !status.is_success() {
        bail!("Nexus refuses {path} with {status}: {message}");
    }
    Ok(())
}

async fn call(
    place: &Place,
    login: &Login,
    method: Method,
    path: &str,
    body: Option<Value>,
) -> Result<(StatusCode, Value)> {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let query: Vec<(&str, &str)> = query.split_once('=').into_iter().collect();
    let endpoint = Endpoint::open(Reach::from(place), WITHIN).context("Nexus cannot be called")?;
    let mut request = endpoint.request_below(method, path, &query);
    match body {
        Some(Value::String(text)) => request = request.header(http::header::CONTENT_TYPE, "text/plain").body(text),
        Some(body) => request = request.json(&body),
        None => {}
    }
    let request = request.basic_auth(&login.user, Some(login.password.expose_secret()));
    let answer = endpoint.call(request, MAX_ANSWER).await?;
    let text = || String::from_utf8_lossy(&answer.body).chars().take(200).collect::<String>();
    let message = serde_json::from_slice(&answer.body).unwrap_or_else(|_| text().into());
    Ok((answer.status, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_holds_logins() {
        let secret = json!({ "kind": "Secret", "metadata": { "name": "root" }, "data": { "password": "YWRtaW4xMjMK", "port": "ODA=" } });
        let found = logins_in(&secret);
        assert_eq!(found.len(), 1);
        assert_eq!((found[0].user.as_str(), found[0].password.expose_secret()), ("admin", "admin123"));
        assert_eq!(found[0].secret.as_deref(), Some("root"));
        assert!(logins_in(&json!({ "kind": "ConfigMap", "data": { "password": "YWRtaW4xMjMK" } })).is_empty());
    }
}
