//! The earlier passwords of the login. Nexus keeps passwords in its data, so an older recovery point has an older one.
//!
//! They are stored only encrypted, with `restore.capture.encryption_key`. Start reading at [`remember`].

use std::path::PathBuf;

use secrecy::{ExposeSecret, SecretString};
use understudy_clients::nexus::NexusError;
use understudy_clients::text::chain;
use understudy_config::{Credentials, Restore, SecretRef};

use super::App;
use crate::context::state_file::{PRIVATE, as_file_name, make_folder, replace};
use crate::manifests::sealed;
use crate::{Context, ReadContext, StepError};

/// With the current one these are three attempts, after which newer releases of Nexus lock the user out for a while.
const MAX_EARLIER: usize = 2;

/// A user and a password that production has accepted.
type Login = (String, String);

/// The file, below the state directory.
pub(crate) fn file(pair: &str) -> PathBuf {
    format!("nexus/{}.passwords", as_file_name(pair)).into()
}

/// Stores the password of the settings, which production has just accepted.
pub(super) fn remember(ctx: &ReadContext) -> Result<(), Box<dyn std::error::Error>> {
    let Some((credentials, key)) = settings(ctx) else { return Ok(()) };
    let current = (credentials.user.clone(), credentials.password.read()?.expose_secret().to_owned());
    let mut logins = load(ctx, key);
    if logins.first() == Some(&current) {
        return Ok(());
    }
    logins.retain(|login| *login != current);
    logins.truncate(MAX_EARLIER);
    logins.insert(0, current);
    let path = ctx.state.join(file(&ctx.pair.name));
    path.parent().map_or(Ok(()), make_folder)?;
    Ok(replace(&path, &sealed::seal(&serde_json::to_vec(&logins)?, key)?, PRIVATE)?)
}

/// Those that differ from the password of the settings, the newest first.
pub(super) fn earlier(ctx: &ReadContext) -> Vec<SecretString> {
    let Some((credentials, key)) = settings(ctx) else { return Vec::new() };
    let Ok(current) = credentials.password.read() else { return Vec::new() };
    let is_earlier = |(user, password): &Login| *user == credentials.user && password != current.expose_secret();
    load(ctx, key).into_iter().filter(is_earlier).take(MAX_EARLIER).map(|(_, password)| password.into()).collect()
}

fn settings(ctx: &ReadContext) -> Option<(&Credentials, &SecretRef)> {
    let key = ctx.pair.restore.as_ref().and_then(Restore::encryption_key)?;
    Some((ctx.pair.nexus.as_ref()?.credentials.as_ref()?, key))
}

/// Without a readable file, a refused login is a doubt that an operator can accept.
fn load(ctx: &ReadContext, key: &SecretRef) -> Vec<Login> {
    let stored = std::fs::read(ctx.state.join(file(&ctx.pair.name))).ok();
    let text = stored.and_then(|stored| sealed::open(stored, Some(key)).ok());
    text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
}

impl App<'_> {
    /// Warns that this Nexus may refuse the daemon.
    pub(crate) async fn warn_of_password(&self, ctx: &Context) -> Result<(), StepError> {
        let warning = format!(
            "if Nexus at {} refuses the daemon's login, give {} the password of `credentials` there. Probes and `return` need it",
            self.site.name(),
            self.user()
        );
        ctx.warn(Some("password"), warning).await.map(drop)
    }

    /// Fails if Nexus refuses the login, which a planned move would otherwise find only halfway.
    pub(crate) async fn refuse_wrong_login(&self) -> Result<(), StepError> {
        match self.api.node().await {
            Err(error) if error.is_refused_login() => Err(StepError::permanent(format!(
                "Nexus at {} refuses the daemon's login: give {} the password of `credentials` there",
                self.site.name(),
                self.user()
            ))),
            _ => Ok(()),
        }
    }

    fn user(&self) -> &str {
        self.settings.credentials.as_ref().map_or("", |login| login.user.as_str())
    }

    /// If Nexus has accepted only an earlier password, sets the current one. The probes know no other.
    ///
    /// # Errors
    /// Only if the lease is lost or the journal is not writable.
    pub(crate) async fn renew_password(&self, ctx: &Context) -> Result<(), StepError> {
        if self.api.node().await.is_err() || !self.api.uses_earlier_password() {
            return Ok(());
        }
        let user = self.user();
        let outcome = match self.api.renew_password(ctx.gate.permit().await?).await {
            Ok(()) => "It now has that of `credentials`".to_owned(),
            Err(NexusError::NoPermit(expired)) => return Err(expired.into()),
            Err(error) => {
                format!("Give it that of `credentials` in Nexus, because the daemon failed to: {}", chain(&error))
            }
        };
        let warning = format!(
            "the data at {} had an earlier password of {user}. {outcome}. Other users may have earlier passwords, too",
            self.site.name()
        );
        ctx.warn(Some("password"), warning).await.map(drop)
    }
}
