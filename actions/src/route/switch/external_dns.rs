//! A DNS name that is switched through a webhook provider of external-dns, which holds the login of the DNS service.
//!
//! The protocol has no condition that every provider obeys, and some providers report success for a write that failed:
//! only the read afterwards counts. Some delete a record before they create the new one. If that is interrupted, the next
//! attempt completes it from the records in the journal. Start reading at [`Provider::changes`].
//!
//! # Source
//! `provider/webhook/api` of external-dns v0.22.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use futures::future::BoxFuture;
use http::{Method, StatusCode, header};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use understudy_clients::http::{Answer, Endpoint, HttpError, MAX_ANSWER, Reach, shown};
use understudy_clients::text::brief;
use understudy_config::{Destination, RecordValue, Switch};
use url::Url;

use crate::manifests::manifest::Fault;
use crate::route::backend::{self, Caller, End, Reading, Route, RouteValue};
use crate::{Failed, Gatekeeper, Permit, ReadContext, StepError};

const MEDIA_TYPE: &str = "application/external.dns.webhook+json;version=1";

/// A provider lists all records of all its zones at once; this is enough for about 200,000.
const MAX_LIST: usize = 32 * 1024 * 1024;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct With {
    #[serde(default = "usual_url")]
    url: Url,
    name: String,
    /// Only the records with this identifier; all of the name if left out.
    set_identifier: Option<String>,
    /// Roots to trust, where a proxy adds TLS.
    ca: Option<PathBuf>,
}

fn usual_url() -> Url {
    Url::parse("http://127.0.0.1:8888").expect("it is a URL")
}

/// The records of one name, type and identifier: an endpoint of external-dns.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct RecordSet {
    #[serde(default)]
    dns_name: String,
    #[serde(default)]
    record_type: String,
    #[serde(default)]
    targets: Option<Vec<String>>,
    /// TTL, identifier, labels and the provider's own keys: they are sent back as they were read.
    #[serde(flatten)]
    rest: Map<String, Value>,
}

impl RecordSet {
    fn identifier(&self) -> &str {
        self.rest.get("setIdentifier").and_then(Value::as_str).unwrap_or_default()
    }

    /// Its targets, normalized.
    fn values(&self) -> BTreeSet<String> {
        let spelled =
            |text: &String| text.parse::<RecordValue>().map_or_else(|_| text.clone(), |value| value.to_string());
        self.targets.iter().flatten().map(spelled).collect()
    }

    /// An alias record of Route 53: its type is A or AAAA, and its target a name.
    fn points_to_a_name(&self) -> bool {
        self.targets.iter().flatten().any(|target| matches!(target.parse(), Ok(RecordValue::Alias(_))))
    }
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Changes {
    create: Vec<RecordSet>,
    update_old: Vec<RecordSet>,
    update_new: Vec<RecordSet>,
    delete: Vec<RecordSet>,
}

/// The names that a provider manages, as it answers `GET /`. A filter by regular expressions is not read.
#[derive(Default, Deserialize)]
struct DomainFilter {
    include: Option<Vec<String>>,
    exclude: Option<Vec<String>>,
}

impl DomainFilter {
    /// A domain matches itself and the names below it; with a leading dot only those below.
    fn admits(&self, name: &str) -> bool {
        let domains = |list: &Option<Vec<String>>| -> Vec<String> {
            let spelled = list.iter().flatten().map(|domain| domain.trim().trim_end_matches('.').to_lowercase());
            spelled.filter(|domain| !domain.is_empty()).collect()
        };
        let matches =
            |domain: &String| name == domain || name.ends_with(&format!(".{}", domain.trim_start_matches('.')));
        let (include, exclude) = (domains(&self.include), domains(&self.exclude));
        (include.is_empty() || include.iter().any(matches)) && !exclude.iter().any(matches)
    }
}

/// Whether a `Content-Type` is [`MEDIA_TYPE`]. Case, spaces, quotes and further parameters do not matter (RFC 9110, section 8.3.1).
fn is_media_type(header: &str) -> bool {
    let header = header.to_ascii_lowercase().replace('"', "");
    let parts: Vec<&str> = header.split(';').map(str::trim).collect();
    MEDIA_TYPE.split_once(';').is_some_and(|(kind, version)| parts[0] == kind && parts.contains(&version))
}

struct Provider {
    with: With,
    from: Destination,
    to: Destination,
    timeout: Duration,
}

pub(super) fn make(switch: &Switch) -> Result<Box<dyn Route>, Fault> {
    Ok(Box::new(Provider::of(switch)?))
}

/// Reads `body` as the answer to `GET /records`; for [`crate::fuzzing`].
pub(crate) fn parse_for_fuzzing(body: &[u8]) -> Result<String, StepError> {
    let with = With { url: usual_url(), name: "nexus.example.net".into(), set_identifier: None, ca: None };
    let [from, to] = ["10.1.0.20", "lb.example.net"].map(|site| site.parse().expect("it is a destination"));
    let provider = Provider { with, from, to, timeout: Duration::ZERO };
    let sets = provider.sets_in(body)?;
    Ok(format!("{:?} {}", provider.seen(&sets).reading.site, provider.changes(&sets, &[]).create.len()))
}

impl Provider {
    fn of(switch: &Switch) -> Result<Self, Fault> {
        let mut with: With = backend::with(switch, "write with: { url: 'http://127.0.0.1:8888', name: HOST.NAME }")?;
        with.name = backend::host(&with.name);
        if !matches!(with.url.scheme(), "http" | "https") {
            return Err(Fault::new("with.url is not an HTTP URL", "write http://ADDRESS:PORT"));
        }
        let remedy = "write addresses with commas between them, or one host name";
        let records = |text: &str| text.parse().map_err(|why| Fault::new(why, remedy));
        Ok(Self { with, from: records(&switch.from)?, to: records(&switch.to)?, timeout: switch.timeout.0 })
    }

    fn address(&self) -> String {
        format!("the external-dns provider at {}", shown(&self.with.url))
    }

    async fn call(&self, path: &str, body: Option<Value>, within: Duration, limit: usize) -> Result<Answer, HttpError> {
        let reach = Reach { url: &self.with.url, connect_to: None, ca: self.with.ca.as_deref(), proxy: None };
        let endpoint = Endpoint::open(reach, within)?;
        let method = if body.is_some() { Method::POST } else { Method::GET };
        let mut request = endpoint.request_below(method, path, &[]).header(header::ACCEPT, MEDIA_TYPE);
        if let Some(body) = body {
            request = request.header(header::CONTENT_TYPE, MEDIA_TYPE).body(body.to_string());
        }
        endpoint.call(request, limit).await
    }

    /// The error for an unsuccessful response. `if_failed` builds the error for a failure of the provider itself.
    fn refusal(&self, what: &str, answer: &Answer, if_failed: fn(String) -> StepError) -> StepError {
        let status = answer.status;
        let text = brief(&String::from_utf8_lossy(&answer.body));
        let message = format!("{what}: {} answered {status} {text}", self.address());
        let message = message.trim_end();
        match status {
            StatusCode::TOO_MANY_REQUESTS => StepError::transient(message),
            _ if status.is_server_error() => if_failed(format!("{message}; its log has the cause")),
            _ => StepError::permanent(format!("{message}; is `url` that of its webhook, usually port 8888?")),
        }
    }

    /// The address and alias records of the name in a list of all records.
    fn sets_in(&self, body: &[u8]) -> Result<Vec<RecordSet>, StepError> {
        // Go writes an empty list as null.
        let all: Option<Vec<RecordSet>> = serde_json::from_slice(body).map_err(|why| {
            StepError::transient(format!("{} answered no list of records: {}", self.address(), brief(&why.to_string())))
        })?;
        let is_meant = |set: &RecordSet| {
            backend::host(&set.dns_name) == self.with.name
                && matches!(set.record_type.as_str(), "A" | "AAAA" | "CNAME")
                && self.with.set_identifier.as_ref().is_none_or(|meant| meant == set.identifier())
        };
        Ok(all.into_iter().flatten().filter(is_meant).collect())
    }

    /// The records before the first write of this step. The step may be that of another target.
    fn first_read(&self, caller: Caller<'_>) -> Result<Vec<RecordSet>, StepError> {
        let before = caller.before.filter(|before| before.is_array());
        before.map_or(Ok(Vec::new()), |before| self.sets_in(before.to_string().as_bytes()))
    }

    fn seen(&self, sets: &[RecordSet]) -> RouteValue {
        let [from, to] = [&self.from, &self.to]
            .map(|site| site.values().iter().map(RecordValue::to_string).collect::<BTreeSet<String>>());
        let values: BTreeSet<String> = sets.iter().flat_map(RecordSet::values).collect();
        let site = [(&to, End::To), (&from, End::From)].into_iter().find(|(meant, _)| **meant == values);
        let site = site.map(|(_, site)| site);
        let ttl =
            sets.iter().filter_map(|set| set.rest.get("recordTTL")?.as_u64()).filter(|seconds| *seconds > 0).max();
        RouteValue {
            is_partial: site.is_none() && values.iter().all(|value| from.contains(value) || to.contains(value)),
            value: values.into_iter().collect::<Vec<_>>().join(", "),
            reading: Reading { site, names: vec![self.with.name.clone()], ttl: ttl.map(Duration::from_secs) },
            details: json!(sets),
        }
    }

    /// The changes that give the standby site's records to each identifier, such as each carrier line of a Chinese
    /// provider.
    ///
    /// - `now`: what was just read.
    /// - `first`: what the first attempt had read, if this is a later one.
    fn changes(&self, now: &[RecordSet], first: &[RecordSet]) -> Changes {
        let mut changes = Changes::default();
        let models: BTreeMap<&str, &RecordSet> = first.iter().chain(now).map(|set| (set.identifier(), set)).collect();
        for (identifier, model) in models {
            let known = || first.iter().chain(now).filter(|set| set.identifier() == identifier);
            let mut wanted: BTreeMap<&str, Vec<String>> = BTreeMap::new();
            for address in &self.to.addresses {
                wanted.entry(if address.is_ipv4() { "A" } else { "AAAA" }).or_default().push(address.to_string());
            }
            if let Some(alias) = &self.to.alias {
                let types = known().filter(|set| set.points_to_a_name()).map(|set| set.record_type.as_str());
                let types: Vec<&str> = types.collect();
                wanted.extend(
                    if types.is_empty() { vec!["CNAME"] } else { types }
                        .into_iter()
                        .map(|kind| (kind, vec![alias.clone()])),
                );
            }
            for old in now.iter().filter(|set| set.identifier() == identifier) {
                match wanted.remove(old.record_type.as_str()) {
                    Some(targets) if old.values() == targets.iter().cloned().collect() => {}
                    Some(targets) => {
                        changes.update_new.push(RecordSet { targets: Some(targets), ..old.clone() });
                        changes.update_old.push(old.clone());
                    }
                    None => changes.delete.push(old.clone()),
                }
            }
            for (kind, targets) in wanted {
                changes.create.push(RecordSet { record_type: kind.into(), targets: Some(targets), ..model.clone() });
            }
        }
        changes
    }
}

impl Route for Provider {
    fn name(&self) -> String {
        self.with.name.clone()
    }

    fn read<'a>(&'a self, caller: Caller<'a>) -> BoxFuture<'a, Result<RouteValue, StepError>> {
        Box::pin(async move {
            let what = format!("failed to read {}", self.with.name);
            let answer =
                self.call("records", None, self.timeout, MAX_LIST).await.map_err(|error| error.of_read(&what))?;
            if answer.status != StatusCode::OK {
                return Err(self.refusal(&what, &answer, StepError::transient));
            }
            let sets = self.sets_in(&answer.body)?;
            let mut seen = self.seen(&sets);
            // An identifier that an interrupted attempt has deleted leaves no trace, so compare with the first read.
            if self
                .first_read(caller)?
                .iter()
                .any(|first| sets.iter().all(|set| set.identifier() != first.identifier()))
            {
                seen.is_partial |= seen.reading.site.take().is_some();
            }
            Ok(seen)
        })
    }

    fn set<'a>(
        &'a self,
        caller: Caller<'a>,
        seen: &'a RouteValue,
        permit: Permit,
        _: &'a dyn Gatekeeper,
    ) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move {
            let what = format!("failed to switch {}", self.with.name);
            let now = Vec::<RecordSet>::deserialize(&seen.details).unwrap_or_default();
            let changes = json!(self.changes(&now, &self.first_read(caller)?));
            let within = permit.time_or("the lease leaves no time for the switch")?.min(self.timeout);
            let answer = self.call("records", Some(changes), within, MAX_ANSWER).await;
            match answer.map_err(|error| error.of_write(&what))? {
                answer if answer.status.is_success() => Ok(()),
                answer => Err(self.refusal(&what, &answer, StepError::unknown)),
            }
        })
    }

    fn dry_run_check<'a>(
        &'a self,
        _: &'a ReadContext,
        _: &'a RouteValue,
    ) -> BoxFuture<'a, Result<Option<&'static str>, StepError>> {
        Box::pin(async move {
            let what = format!("failed to negotiate with {}", self.address());
            let answer = self.call("", None, self.timeout, MAX_ANSWER).await.map_err(|error| error.of_read(&what))?;
            if !answer.status.is_success() {
                return Err(self.refusal(&what, &answer, StepError::transient));
            }
            let kind = answer.headers.get(header::CONTENT_TYPE).map(|kind| String::from_utf8_lossy(kind.as_bytes()));
            let kind = brief(&kind.unwrap_or_default());
            if !is_media_type(&kind) {
                return Err(StepError::permanent(format!(
                    "{what}: it answers with {kind:?}, and not with {MEDIA_TYPE}"
                )));
            }
            if !serde_json::from_slice::<DomainFilter>(&answer.body).unwrap_or_default().admits(&self.with.name) {
                let address = self.address();
                let name = &self.with.name;
                return Err(StepError::permanent(format!(
                    "the domain filter of {address} leaves out {name}: add its zone"
                )));
            }
            Ok(Some("its provider speaks the protocol; only a switch shows whether it may write"))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::yaml;

    fn changes(to: &str, now: &Value) -> Value {
        let switch =
            format!("{{ kind: external_dns, from: gz.example.net, to: '{to}', with: {{ name: n.example.net }} }}");
        let provider = Provider::of(&yaml(&switch)).unwrap();
        json!(provider.changes(&provider.sets_in(now.to_string().as_bytes()).unwrap(), &[]))
    }

    fn set(kind: &str, target: &str) -> Value {
        let own = json!([{ "name": "alias", "value": "true" }]);
        json!({ "dnsName": "n.example.net", "recordType": kind, "targets": [target], "recordTTL": 7, "providerSpecific": own })
    }

    #[test]
    fn an_alias_record_of_route_53_keeps_its_types_and_the_keys_of_its_provider() {
        let both = |target| json!([set("A", target), set("AAAA", target)]);

        let changes = changes("sh.example.net", &both("gz.example.net"));

        let (old, new) = (both("gz.example.net"), both("sh.example.net"));
        assert_eq!(changes, json!({ "create": [], "updateOld": old, "updateNew": new, "delete": [] }));
    }

    #[test]
    fn the_media_type_may_be_spelled_in_any_valid_way() {
        for (header, is_it) in [
            (MEDIA_TYPE, true),
            ("Application/External.DNS.Webhook+JSON; charset=UTF-8; Version=\"1\"", true),
            ("application/external.dns.webhook+json;version=12", false),
            ("application/json;version=1", false),
            ("", false),
        ] {
            assert_eq!(is_media_type(header), is_it, "{header}");
        }
    }

    #[test]
    fn the_domain_filter_says_whether_the_provider_manages_the_name() {
        for (filter, admits) in [
            (json!({ "include": null }), true),
            (json!({ "include": [""], "regexInclude": "x" }), true),
            (json!({ "include": ["other.org", "Example.NET."] }), true),
            (json!({ "include": ["ample.net", ".n.example.net"] }), false),
            (json!({ "include": [".example.net"], "exclude": ["n.example.net"] }), false),
        ] {
            assert_eq!(DomainFilter::deserialize(&filter).unwrap().admits("n.example.net"), admits, "{filter}");
        }
    }

    #[test]
    fn records_of_other_types_are_never_touched() {
        let changes = changes("10.2.0.20", &json!([set("CNAME", "gz.example.net"), set("TXT", "owner")]));

        let (old, new) = (set("CNAME", "gz.example.net"), set("A", "10.2.0.20"));
        assert_eq!(changes, json!({ "create": [new], "updateOld": [], "updateNew": [], "delete": [old] }));
    }
}
