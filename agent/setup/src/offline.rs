//! `init` while the active site is unreachable: writes what is known, and lists what is missing.
//!
//! Running `init` again when the site is back completes the files. Start reading at [`set_up`].

use anyhow::{Result, bail};
use understudy_clients::text::chain;

use crate::ask::Prompter;
use crate::route::RouteOptions;
use crate::settings::Settings;
use crate::{InitOptions, Output, ask, exports_key, leave_endpoint, write};

/// Writes settings without a volume, which `understudy check` then asks for.
///
/// - `why`: why the active site cannot be read.
///
/// # Errors
/// If `--nexus` is not given, or files cannot be written.
pub async fn set_up(
    mut wanted: InitOptions,
    prompter: &Prompter,
    why: &anyhow::Error,
    show: &dyn Fn(&str),
) -> Result<Output> {
    let (there, why) = (wanted.active.name.clone(), chain(why.as_ref()));
    show(&format!("{there} cannot be read: {why}"));
    let known =
        [&wanted.active, &wanted.standby].map(|access| wanted.directory.join(&access.name).join("understudy.yaml"));
    if let Some(settings) = known.iter().find(|path| path.exists()) {
        bail!("{there} cannot be read: {why}. {} stays as it is", settings.display());
    }
    let resource = match wanted.nexus.take() {
        Some(name) => Some(name),
        None => prompter.text("Which Nexus does it have? NAMESPACE/NAME of its resource or workload")?,
    };
    let url = match wanted.url.take() {
        Some(url) => Some(url),
        None => prompter.text("What do users call it? Its URL")?.map(|url| url.parse()).transpose()?,
    };
    let (Some(resource), Some(url)) = (resource, url) else {
        bail!(
            "{there} cannot be read: {why}. To prepare the files without it, use --nexus NAMESPACE/NAME and --url URL"
        );
    };
    let mut missing = vec![format!(
        "what must be read from {there}: the volumes, the exported objects and the accounts there. Run this again when it can be read, or \
         follow docs/manual-setup.md"
    )];
    let host = url.host_str().unwrap_or_default().to_owned();
    let offered = RouteOptions { new_endpoint: resource.replace('/', "/understudy-"), ..RouteOptions::default() };
    let route = ask(&mut wanted, (&resource, &host), &offered, prompter, &mut missing, show).await?;
    let settings = wanted.settings(resource, url, &route);
    let folders = wanted.folders()?;
    exports_key(&folders)?;
    for (folder, access) in folders.iter().zip([&wanted.active, &wanted.standby]) {
        write(folder, &Settings { here: access.name.clone(), ..settings.clone() }, &wanted, route.key.as_ref(), show)?;
    }
    leave_endpoint(&route, &wanted)?;
    Ok(Output { settings: folders[1].path.join("understudy.yaml"), missing, serves_here: false })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::Access;
    use crate::testing::Clusters;

    fn wanted(directory: &Path, nexus: Option<&str>) -> InitOptions {
        let access = |name: &str, address: &str| Access {
            name: name.into(),
            kubeconfig: directory.join("nowhere"),
            context: None,
            ceph: None,
            address: Some(address.parse().unwrap()),
        };
        InitOptions {
            directory: directory.to_owned(),
            active: access("gz", "10.1.0.20"),
            standby: access("sh", "10.2.0.20"),
            nexus: nexus.map(str::to_owned),
            url: Some("https://192.0.2.1/".parse().unwrap()),
            ca: None,
            login: None,
            route: None,
            route_to: None,
            external_dns: None,
            dns_server: None,
            tsig: None,
            notify: vec!["http://pager.example.org:9093".parse().unwrap()],
            rpo_max: "15m".into(),
            apply: false,
            drill: None,
        }
    }

    #[tokio::test]
    async fn without_a_site_in_reach_the_files_say_what_is_known_and_check_asks_for_the_volume() {
        let directory = tempfile::tempdir().unwrap();

        let made =
            crate::set_up(wanted(directory.path(), Some("nexus-dr/nexus-ddrs")), &Prompter::new(true), &|_| ()).await;

        let (made, _) = made.unwrap();
        assert!(made.missing[0].starts_with("what must be read from gz: the volumes"), "{:?}", made.missing);
        let text = std::fs::read_to_string(&made.settings).unwrap();
        assert!(text.contains("here: sh") && text.contains("images: []"), "{text}");
        assert!(std::fs::read_to_string(directory.path().join("gz/understudy.yaml")).unwrap().contains("here: gz"));

        let again = crate::set_up(wanted(directory.path(), Some("other/one")), &Prompter::new(true), &|_| ()).await;
        assert!(format!("{:#}", again.err().unwrap()).ends_with("understudy.yaml stays as it is"));
        assert_eq!(std::fs::read_to_string(&made.settings).unwrap(), text);
    }

    #[tokio::test]
    async fn without_a_choice_of_nexus_the_message_says_how_to_make_one() {
        let directory = tempfile::tempdir().unwrap();

        let refused = crate::set_up(wanted(directory.path(), None), &Prompter::new(true), &|_| ()).await;

        let why = format!("{:#}", refused.err().expect("nobody knows which"));
        assert!(why.contains("gz cannot be read") && why.contains("--nexus NAMESPACE/NAME"), "{why}");
    }

    #[tokio::test]
    async fn a_refused_login_is_not_called_an_outage() {
        let clusters = Clusters::start().await;
        let without_rights = clusters.gz.add_user("developer", Vec::new());

        for (token, answer) in [(without_rights.as_str(), "403 Forbidden"), ("expired", "401 Unauthorized")] {
            let wanted = InitOptions { nexus: None, ..clusters.options("tools") };
            std::fs::write(&wanted.active.kubeconfig, clusters.gz.kubeconfig_of(token)).unwrap();

            let refused = crate::set_up(wanted, &Prompter::new(true), &|_| ()).await;

            let why = format!("{:#}", refused.err().expect("gz shows nothing"));
            assert!(why.contains(&format!("Its answer: {answer}")), "{why}");
            assert!(why.contains("kubeconfig of a cluster administrator") && !why.contains("does not answer"), "{why}");
        }
    }
}
