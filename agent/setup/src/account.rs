//! Creates the daemon's user in Nexus, and calls Nexus as an administrator.
//!
//! The administrator's login is given or found in the cluster, and is never stored. Start reading at `find_login`.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use http::{Method, StatusCode};
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::{Value, json};
use understudy_clients::clock::wall_ms;
use understudy_clients::http::{Answer, Endpoint, MAX_ANSWER, Reach};
use understudy_clients::nexus::{MAX_LIST, NODE, WRITABLE};
use understudy_config::Place;

use crate::folder::Folder;

/// The timeout of one call.
pub(crate) const WITHIN: Duration = Duration::from_secs(15);

/// The name of the daemon's user, in Nexus and in Ceph.
pub const USER: &str = "understudy";

/// The default of `nexus.canary_repository`.
pub(crate) const CANARIES: &str = "dr-canary";

/// Nexus 3.93 and later lock a user at the fourth wrong password in a row. Two guesses leave one try for `--admin`.
const MAX_GUESSES: usize = 2;

/// A lock ends after this many seconds without a login.
const LOCK_S: u64 = 15 * 60;

/// The file in which each refused guess has a line: the time in seconds since the Unix epoch, and where the password came from.
const REFUSED: &str = ".refused-logins";

/// The login of a Nexus administrator.
#[derive(Clone)]
pub struct Login {
    pub user: String,
    pub password: SecretString,
    /// The Secret that it was found in.
    pub secret: Option<String>,
}

/// The administrator's login for `place`: the given one, or else one of the likeliest in Nexus' Secrets.
///
/// - `folder`: remembers what was refused, because the failures of several runs add up in Nexus.
///
/// # Errors
/// If Nexus does not answer, or refuses the given one.
pub(crate) async fn find_login(
    place: &Place,
    given: Option<Login>,
    secrets: &[Value],
    folder: &Folder,
) -> Result<Option<Login>> {
    if let Some(login) = given {
        let user = &login.user;
        return match call(place, &login, Method::GET, NODE, None).await?.0 {
            status if status.is_success() => Ok(Some(login)),
            StatusCode::TOO_MANY_REQUESTS => bail!(
                "Nexus has locked {user} after wrong passwords (429): let nobody log in as {user} for 15 minutes, or name another \
                 administrator with --admin"
            ),
            status => bail!(
                "Nexus refuses {user} with {status}: it takes the password of an administrator. Check it before you try again, because \
                 the fourth wrong one may lock that user"
            ),
        };
    }
    for (source, login) in guesses(secrets) {
        if refusals(folder, &source).is_empty() && guess(place, &login, folder, &source).await? {
            return Ok(Some(login));
        }
    }
    Ok(None)
}

/// The logins that are worth a try, each with where it came from.
fn guesses(secrets: &[Value]) -> Vec<(String, Login)> {
    let mut all: Vec<_> = secrets.iter().flat_map(logins_in).collect();
    all.sort_by_key(|(source, login)| {
        let mentions = |word: &str| source.to_lowercase().contains(word);
        (!mentions("admin") && !mentions("root"), login.user != "admin", !mentions("nexus"))
    });
    all.truncate(MAX_GUESSES);
    all
}

/// The passwords in a Secret, each with its key and the version of the Secret. The user is `admin` unless the Secret names one.
fn logins_in(secret: &Value) -> Vec<(String, Login)> {
    use base64::Engine as _;
    let decoded = |value: &Value| {
        let bytes = base64::engine::general_purpose::STANDARD.decode(value.as_str()?).ok()?;
        Some(String::from_utf8(bytes).ok()?.trim_end().to_owned()).filter(|text| !text.is_empty())
    };
    let Some(data) = secret["data"].as_object().filter(|_| secret["kind"] == "Secret") else { return Vec::new() };
    let user = ["username", "user", "admin-user"].iter().find_map(|key| decoded(data.get(*key)?));
    let [name, version] = ["name", "resourceVersion"].map(|key| secret["metadata"][key].as_str().unwrap_or_default());
    let passwords = data.iter().filter(|(key, _)| key.to_lowercase().contains("password"));
    let logins = passwords.filter_map(|(key, value)| {
        let user = user.clone().unwrap_or_else(|| "admin".into());
        let login = Login { user, password: decoded(value)?.into(), secret: Some(name.to_owned()) };
        Some((format!("{name}/{key}@{version}"), login))
    });
    logins.collect()
}

/// Whether Nexus accepts a password that may well be wrong. A refusal is remembered under `source`.
async fn guess(place: &Place, login: &Login, folder: &Folder, source: &str) -> Result<bool> {
    let status = call(place, login, Method::GET, NODE, None).await?.0;
    if status == StatusCode::UNAUTHORIZED {
        let known = std::fs::read_to_string(folder.path.join(REFUSED)).unwrap_or_default();
        folder.renew(REFUSED, &format!("{known}{} {source}\n", now_s()))?;
    }
    Ok(status.is_success())
}

/// When the password from `source` was refused.
fn refusals(folder: &Folder, source: &str) -> Vec<u64> {
    let known = std::fs::read_to_string(folder.path.join(REFUSED)).unwrap_or_default();
    known.lines().filter_map(|line| line.split_once(' ').filter(|(_, of)| *of == source)?.0.parse().ok()).collect()
}

fn now_s() -> u64 {
    wall_ms().unsigned_abs() / 1000
}

/// Creates the user with `password`. An existing user is not changed, because a daemon may be using
/// its password.
///
/// # Errors
/// If Nexus refuses, or has the user already.
pub async fn make(place: &Place, admin: &Login, password: &SecretString) -> Result<()> {
    if has_user(place, admin).await? {
        bail!(
            "Nexus has a user {USER} with another password, or has locked it for 15 minutes after wrong ones: copy the daemon's \
             secrets/nexus into both directories, or delete that user, and run init again. For a daemon that is installed, use --renew"
        );
    }
    let user = json!({
        "userId": USER, "firstName": "failover", "lastName": "daemon", "emailAddress": "understudy@example.org",
        // Only an administrator can set and release the read-only mode, which fences the old site.
        "status": "active", "roles": ["nx-admin"], "password": password.expose_secret(),
    });
    Session { place, login: admin }.change(Method::POST, "security/users", Some(user)).await
}

/// Makes Nexus accept `password` for the daemon's user, which is created if it was deleted, enabled if it was disabled, and gets its role
/// back if it has none.
///
/// # Errors
/// If Nexus refuses.
pub async fn restore(place: &Place, admin: &Login, password: &SecretString) -> Result<()> {
    let nexus = Session { place, login: admin };
    let Some(mut user) = find_user(place, admin).await? else { return make(place, admin, password).await };
    let has_no_role = user["roles"].as_array().is_some_and(Vec::is_empty);
    if has_no_role || user["status"].as_str().is_some_and(|status| status != "active") {
        user["status"] = json!("active");
        if has_no_role {
            user["roles"] = json!(["nx-admin"]);
        }
        nexus.change(Method::PUT, &format!("security/users/{USER}"), Some(user)).await?;
    }
    nexus
        .change(Method::PUT, &format!("security/users/{USER}/change-password"), Some(password.expose_secret().into()))
        .await
}

async fn has_user(place: &Place, admin: &Login) -> Result<bool> {
    Ok(find_user(place, admin).await?.is_some())
}

async fn find_user(place: &Place, admin: &Login) -> Result<Option<Value>> {
    let users =
        call(place, admin, Method::GET, &format!("service/rest/v1/security/users?userId={USER}"), None).await?.1;
    Ok(users.as_array().and_then(|users| users.iter().find(|user| user["userId"] == USER)).cloned())
}

/// Whether Nexus accepts this password for the daemon's user. Nexus also locks a name that it does not know. So `admin` looks for the
/// user first. The password counts as refused for a while once it was refused twice.
///
/// # Errors
/// If Nexus does not answer.
pub(crate) async fn takes(
    place: &Place,
    password: &SecretString,
    admin: Option<&Login>,
    folder: &Folder,
) -> Result<bool> {
    let refused = refusals(folder, USER).iter().filter(|at| now_s().abs_diff(**at) <= LOCK_S).count();
    let may_try = match admin {
        _ if refused >= MAX_GUESSES => false,
        Some(admin) => has_user(place, admin).await?,
        None => true,
    };
    let login = Login { user: USER.into(), password: password.clone(), secret: None };
    Ok(may_try && guess(place, &login, folder, USER).await?)
}

/// Forgets that Nexus has refused the password of the daemon's user, which it accepts again.
pub(crate) fn forget_refusals(folder: &Folder) -> Result<()> {
    let known = std::fs::read_to_string(folder.path.join(REFUSED)).unwrap_or_default();
    let others = known.lines().filter(|line| line.split_once(' ').is_none_or(|(_, source)| source != USER));
    folder.renew(REFUSED, &others.flat_map(|line| [line, "\n"]).collect::<String>())
}

/// Whether Nexus accepts `login`, and shows it what only an administrator may read.
pub(crate) async fn is_administrator(place: &Place, login: &Login) -> Result<bool> {
    Ok(call(place, login, Method::GET, NODE, None).await?.0.is_success())
}

/// Why Nexus takes no writes, if so.
pub(crate) async fn why_down(place: &Place) -> Option<String> {
    let asked = async {
        let endpoint = Endpoint::open(Reach::from(place), WITHIN)?;
        let status = endpoint.call(endpoint.request_below(Method::GET, WRITABLE, &[]), MAX_ANSWER).await?.status;
        ensure!(status.is_success(), "status/writable answers {status}");
        Ok(())
    };
    asked.await.err().map(|error| format!("{error:#}"))
}

/// A Nexus, and the login for it.
#[derive(Clone, Copy)]
pub(crate) struct Session<'a> {
    pub place: &'a Place,
    pub login: &'a Login,
}

impl Session<'_> {
    pub async fn call(&self, method: Method, path: &str, body: Option<Value>) -> Result<(StatusCode, Value)> {
        call(self.place, self.login, method, path, body).await
    }

    /// The same for a path of the REST API.
    pub async fn rest(&self, method: Method, path: &str, body: Option<Value>) -> Result<(StatusCode, Value)> {
        self.call(method, &format!("service/rest/v1/{path}"), body).await
    }

    /// A list or an object of the REST API.
    pub async fn read(&self, path: &str) -> Result<Value> {
        let (status, answer) = self.rest(Method::GET, path, None).await?;
        ensure!(status.is_success() && !answer.is_string(), "Nexus refuses {path} with {status}: {answer}");
        Ok(answer)
    }

    /// Changes something by the REST API. Deleting what is missing is no error.
    pub async fn change(&self, method: Method, path: &str, body: Option<Value>) -> Result<()> {
        let is_deletion = method == Method::DELETE;
        let (status, answer) = self.rest(method, path, body).await?;
        let is_done = status.is_success() || is_deletion && status == StatusCode::NOT_FOUND;
        ensure!(is_done, "Nexus refuses {path} with {status}: {answer}");
        Ok(())
    }

    /// Calls a method of `coreui_Task`. Only this endpoint of the web UI can create and remove a task in every release.
    pub async fn tasks(&self, method: &str, data: Value) -> Result<Value> {
        let call = json!({ "action": "coreui_Task", "method": method, "data": data, "type": "rpc", "tid": 1 });
        let (status, mut answer) = self.call(Method::POST, "service/extdirect", Some(call)).await?;
        ensure!(
            answer["result"]["success"] == true,
            "Nexus refuses to {method} a task by service/extdirect with {status}: {}",
            answer["result"]["message"].as_str().unwrap_or("its web UI may be disabled, or blocked by a proxy")
        );
        Ok(answer["result"]["data"].take())
    }

    /// The text of the small file `REPOSITORY/PATH`, if Nexus serves it.
    pub async fn download(&self, artifact: &str) -> Option<String> {
        let answer = send(self.place, self.login, Method::GET, &format!("repository/{artifact}"), None).await.ok()?;
        String::from_utf8(answer.body.to_vec()).ok().filter(|_| answer.status.is_success())
    }
}

async fn call(
    place: &Place,
    login: &Login,
    method: Method,
    path: &str,
    body: Option<Value>,
) -> Result<(StatusCode, Value)> {
    let answer = send(place, login, method, path, body).await?;
    let text = || String::from_utf8_lossy(&answer.body).chars().take(200).collect::<String>();
    Ok((answer.status, serde_json::from_slice(&answer.body).unwrap_or_else(|_| text().into())))
}

/// A body that is a string is sent as text.
async fn send(place: &Place, login: &Login, method: Method, path: &str, body: Option<Value>) -> Result<Answer> {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let query: Vec<(&str, &str)> = query.split('&').filter_map(|pair| pair.split_once('=')).collect();
    let endpoint = Endpoint::open(Reach::from(place), WITHIN).context("Nexus cannot be called")?;
    let mut request = endpoint.request_below(method, path, &query);
    match body {
        Some(Value::String(text)) => request = request.header(http::header::CONTENT_TYPE, "text/plain").body(text),
        Some(body) => request = request.json(&body),
        None => {}
    }
    let request = request.basic_auth(&login.user, Some(login.password.expose_secret()));
    Ok(endpoint.call(request, MAX_LIST).await?)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[test]
    fn a_secret_holds_logins() {
        let secret = json!({ "kind": "Secret", "metadata": { "name": "root" }, "data": { "password": "YWRtaW4xMjMK", "port": "ODA=" } });
        let found: Vec<_> = logins_in(&secret).into_iter().map(|(_, login)| login).collect();
        assert_eq!(found.len(), 1);
        assert_eq!((found[0].user.as_str(), found[0].password.expose_secret()), ("admin", "admin123"));
        assert_eq!(found[0].secret.as_deref(), Some("root"));
        assert!(logins_in(&json!({ "kind": "ConfigMap", "data": { "password": "YWRtaW4xMjMK" } })).is_empty());
    }

    #[test]
    fn the_likeliest_passwords_are_tried() {
        let found = guesses(&["keystore", "mail", "nexus-ldap", "nexus-root-password"].map(secret));

        let names: Vec<_> = found.iter().filter_map(|(_, login)| login.secret.as_deref()).collect();
        assert_eq!(names, ["nexus-root-password", "nexus-ldap"]);
    }

    #[tokio::test]
    async fn any_number_of_runs_sends_two_wrong_passwords_for_each_user() {
        let directory = tempfile::tempdir().unwrap();
        let folder = Folder::make(directory.path().join("gz")).unwrap();
        let (place, logins) = nexus(401, "");

        for _ in 0..5 {
            assert!(find_login(&place, None, &["a", "b", "c", "d"].map(secret), &folder).await.unwrap().is_none());
        }
        assert_eq!(logins.swap(0, Ordering::Relaxed), 2);
        for _ in 0..5 {
            assert!(!takes(&place, &"new".into(), None, &folder).await.unwrap());
        }
        let admin = Login { user: "admin".into(), password: "right".into(), secret: None };
        assert!(!takes(&place, &"new".into(), Some(&admin), &folder).await.unwrap());
        assert_eq!(logins.load(Ordering::Relaxed), 2);
    }

    #[tokio::test]
    async fn nobody_logs_in_as_a_user_that_does_not_exist_and_a_lock_is_explained() {
        let directory = tempfile::tempdir().unwrap();
        let folder = Folder::make(directory.path().join("gz")).unwrap();
        let admin = Login { user: "admin".into(), password: "right".into(), secret: None };
        let (without_users, logins) = nexus(200, "[]");

        assert!(!takes(&without_users, &"new".into(), Some(&admin), &folder).await.unwrap());
        let locked = find_login(&nexus(429, "").0, Some(admin), &[], &folder).await.err().unwrap();

        assert_eq!(logins.load(Ordering::Relaxed), 1, "that of the administrator");
        assert!(locked.to_string().contains("15 minutes"), "{locked}");
    }

    fn secret(name: &str) -> Value {
        json!({ "kind": "Secret", "metadata": { "name": name, "resourceVersion": "1" }, "data": { "password": "eA==" } })
    }

    /// A server that always answers the same, and the number of its requests.
    fn nexus(status: u16, body: &'static str) -> (Place, Arc<AtomicUsize>) {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap()).parse().unwrap();
        let requests = Arc::new(AtomicUsize::new(0));
        let counted = requests.clone();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
                counted.fetch_add(1, Ordering::Relaxed);
                write!(stream, "HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
            }
        });
        (Place { url, connect_to: None, ca: None }, requests)
    }
}
