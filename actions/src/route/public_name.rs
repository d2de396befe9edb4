//! Finds out where users arrive, by asking the public name as they do. It confirms a switch that cannot be read back.
//!
//! Both sites give the same answer. So a site is named only if the public name has its address, or if it is the only site that
//! answers, and with the same kind of answer. Start reading at [`read`].

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use tokio::time::timeout;
use understudy_clients::nexus::STATUS;
use understudy_config::{HttpProbe, Pair, Place};
use understudy_core::{PublicName, Site};

use super::service;

/// The limit of each request. A site that is down may not answer at all.
const WITHIN: Duration = Duration::from_secs(3);

/// The same request at the public name and at each site.
struct Requests {
    public: HttpProbe,
    remote: HttpProbe,
    local: Option<HttpProbe>,
}

/// What the public name of `pair` shows now.
pub async fn read(pair: &Pair) -> PublicName {
    let Some(Requests { public, remote, local }) = requests(pair) else { return PublicName::NotConfigured };
    let name = public.url.host_str().unwrap_or_default().to_owned();
    let (served, addresses) = tokio::join!(service::ask(&public, WITHIN), addresses_of(&public));
    let shape = match served {
        Ok(shape) => shape,
        Err(error) => return PublicName::Fails { name, why: error.in_words() },
    };
    let is_all_there =
        |site: Option<&HttpProbe>| site.and_then(|site| site.connect_to).is_some_and(|at| addresses == [at.ip].into());
    let answers = async |site: Option<&HttpProbe>| Some(service::ask(site?, WITHIN).await.ok());
    let site = match [Some(&remote), local.as_ref()].map(is_all_there) {
        [true, false] => Some(Site::Remote),
        [false, true] => Some(Site::Local),
        _ => match tokio::join!(answers(Some(&remote)), answers(local.as_ref())) {
            (Some(Some(own)), Some(None)) if own == shape => Some(Site::Remote),
            (Some(None), Some(Some(own))) if own == shape => Some(Site::Local),
            _ => None,
        },
    };
    PublicName::Answers { name, site }
}

/// None if the settings have only the addresses of the sites.
fn requests(pair: &Pair) -> Option<Requests> {
    let is_pinned = |request: &&HttpProbe| request.connect_to.is_some();
    let of_nexus = pair.nexus.as_ref().map(|nexus| Requests {
        public: status_at(&nexus.public),
        remote: status_at(&nexus.primary),
        local: Some(status_at(&nexus.standby)),
    });
    // The probe of a switch has the headers and the login that the service needs.
    let is_of_public_name = |request: &&HttpProbe| {
        let is_other = |nexus: &Requests| nexus.public.url != request.url || nexus.public.connect_to.is_some();
        !pair.purpose().is_failover() && !of_nexus.as_ref().is_some_and(is_other)
    };
    let of_probe = pair.request_to_active().filter(is_pinned).filter(is_of_public_name).map(|remote| Requests {
        public: HttpProbe { connect_to: None, ..remote.clone() },
        remote: remote.clone(),
        local: pair.verify.http.clone(),
    });
    of_probe.or(of_nexus)
}

fn status_at(place: &Place) -> HttpProbe {
    let mut url = place.url.clone();
    url.set_path(&format!("{}/{STATUS}", place.url.path().trim_end_matches('/')));
    HttpProbe { connect_to: place.connect_to, ca: place.ca.clone(), ..HttpProbe::get(url) }
}

/// Empty if the name cannot be resolved.
async fn addresses_of(request: &HttpProbe) -> BTreeSet<IpAddr> {
    if let Some(to) = request.connect_to {
        return [to.ip].into();
    }
    let name = format!("{}:0", request.url.host_str().unwrap_or_default());
    let found = timeout(WITHIN, tokio::net::lookup_host(name)).await.ok().and_then(Result::ok);
    found.into_iter().flatten().map(|address| address.ip()).collect()
}
