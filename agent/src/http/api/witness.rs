//! What this witness sees of a pair's active site, signed for the daemon that asks it.
//!
//! It is served without a token: the signature over the daemon's nonce protects it, and it holds nothing but the state of three
//! domains, a random id, and the name of this site.

use understudy_config::Config;
use understudy_core::{Domain, DomainState, PairView, Reading, Reason, Site, Speaker, View, WitnessKind};
use understudy_probes::{DomainReport, WitnessResponse, host_id, is_our_nonce};

use crate::resources::lease;

/// No daemon sends longer nonces.
const MAX_NONCE: usize = 128;

/// Whether `nonce` may be signed: it must be short and plain, so that the signature is of no other use.
pub fn is_nonce(nonce: &str) -> bool {
    (8..=MAX_NONCE).contains(&nonce.len()) && nonce.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-')
}

/// How this witness identifies itself. The id stays the same after a restart, because it is stored in the state directory.
pub fn speaker(config: &Config) -> Speaker {
    // Where it can be neither read nor written the journal cannot either, and the process is about to end.
    let id = lease::directory(&config.state.file).unwrap_or_else(|_| uuid::Uuid::new_v4().to_string());
    let rehearsed = config.pairs.iter().all(understudy_config::Pair::is_rehearsed);
    let place = if rehearsed { None } else { host_id() };
    Speaker { id, site: config.site.clone(), place, is_asker: false, is_beside_asker: false }
}

/// What `view` says of `pair`.
///
/// - `speaker`: how this witness identifies itself.
pub fn testimony(view: &View, pair: &PairView, kind: WitnessKind, nonce: &str, speaker: &Speaker) -> WitnessResponse {
    let seen = pair.domains.iter().filter_map(|(domain, state)| {
        let reading = reading_of(pair, *domain, *state)?;
        Some(DomainReport { domain: *domain, reading })
    });
    WitnessResponse {
        nonce: nonce.to_owned(),
        pair: pair.name.clone(),
        kind,
        blind: view.self_check_failure.is_some(),
        domains: seen.collect(),
        speaker: Some(Speaker { is_asker: is_our_nonce(nonce), ..speaker.clone() }),
    }
}

fn reading_of(pair: &PairView, domain: Domain, state: DomainState) -> Option<Reading> {
    let voters = || pair.signals.iter().filter(|s| s.site == Some(Site::Remote) && s.domain == Some(domain) && s.votes);
    match state {
        DomainState::NoVoter => None,
        // A domain that is partly up is not Down: a sign of life prevents a failover (S4).
        DomainState::Up | DomainState::Partly => Some(Reading::Up),
        DomainState::Down => Some(voters().map(|s| s.state).find(|s| s.is_down()).unwrap_or(NO_REASON)),
        DomainState::Unknown => Some(voters().map(|s| s.state).find(|s| !s.is_up()).unwrap_or(NO_REASON)),
    }
}

/// The view contradicts itself; that is no evidence.
const NO_REASON: Reading = Reading::Unknown(Reason::Unmapped);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::view;

    fn us() -> Speaker {
        Speaker { id: "6f1c".into(), site: "office".into(), place: None, is_asker: false, is_beside_asker: false }
    }

    #[test]
    fn a_domain_is_told_with_its_reason_and_one_without_voters_is_not_told() {
        let view = view();

        let said = testimony(&view, &view.pairs[0], WitnessKind::ThirdSite, "12345678", &us());

        assert_eq!(said.domains, [DomainReport { domain: Domain::Service, reading: Reading::Down(Reason::Refused) }]);
        assert!(!said.blind);
    }

    #[test]
    fn a_domain_that_lives_in_part_is_told_as_life() {
        let mut view = view();
        view.pairs[0].domains = vec![(Domain::Service, DomainState::Partly)];

        let said = testimony(&view, &view.pairs[0], WitnessKind::ThirdSite, "12345678", &us());

        assert_eq!(said.domains[0].reading, Reading::Up);
    }

    #[test]
    fn a_witness_that_doubts_itself_says_so() {
        let mut view = view();
        view.self_check_failure = Some("own-api is Down".into());

        assert!(testimony(&view, &view.pairs[0], WitnessKind::ThirdSite, "12345678", &us()).blind);
    }

    #[test]
    fn a_nonce_is_short_and_plain() {
        assert!(is_nonce("0192f0c1a2b34c5d8e9f"));
        assert!(!is_nonce("short"));
        assert!(!is_nonce("with.dot.and.more"));
        assert!(!is_nonce(&"a".repeat(129)));
    }
}
