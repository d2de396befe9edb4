//! Decides whether a witness really runs at a third site. Only then does its Down report count (S2).

use std::fmt;

use super::observations::Observations;
use super::witness::WitnessState;
use crate::model::{PairPolicy, Policy, Speaker, WitnessKind, WitnessPolicy, WitnessReport};

/// Why a witness does not count as a third site.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NotThird<'a> {
    /// It is this daemon itself, so none of its reports count.
    Ourselves,
    /// It runs on this daemon's machine.
    OurMachine,
    /// It runs at this daemon's site, which has this name.
    OurSite(&'a str),
    /// It is also configured under this name, as a witness at the primary site.
    AlsoAtPrimary(&'a str),
}

/// Completes a sentence that begins with the name of the witness.
impl fmt::Display for NotThird<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ourselves => f.write_str(
                "is this daemon itself, so its answers do not count; set its `url` to an `understudy witness` at another \
                 site",
            ),
            Self::OurMachine => {
                f.write_str("runs on this daemon's machine, so it can only veto; run it at a third site")
            }
            Self::OurSite(site) => write!(
                f,
                "is at this daemon's own site ({site}), so it can only veto; run it at a third site, or correct `site` \
                 in its configuration"
            ),
            Self::AlsoAtPrimary(other) => write!(
                f,
                "is the same witness as {other}, which is configured as primary_site, so it can only veto; remove the \
                 wrong entry"
            ),
        }
    }
}

impl Observations {
    /// Why the witness at this index in the policy does not count as a third site, as far as is known. A witness that
    /// does not identify itself counts.
    pub fn not_a_third_site<'a>(
        &self,
        policy: &'a Policy,
        rules: &'a PairPolicy,
        witness: usize,
    ) -> Option<NotThird<'a>> {
        let speaker = self.witnesses.get(witness)?.speaker.as_ref()?;
        if speaker.is_asker {
            return Some(NotThird::Ourselves);
        }
        if rules.witnesses.get(witness)?.kind != WitnessKind::ThirdSite {
            return None;
        }
        if speaker.is_beside_asker {
            return Some(NotThird::OurMachine);
        }
        if !policy.site.is_empty() && speaker.site == policy.site {
            return Some(NotThird::OurSite(&policy.site));
        }
        self.entries_of(rules, speaker)
            .find(|(_, other)| other.kind == WitnessKind::PrimarySite)
            .map(|(_, other)| NotThird::AlsoAtPrimary(&other.name))
    }

    /// Why the witness gate is closed, including the witnesses that can never open it.
    pub fn why_no_third_site(&self, policy: &Policy, rules: &PairPolicy) -> String {
        let mut why = "no third-site witness has said Down in two domains throughout the hold-down".to_owned();
        for (n, witness) in rules.witnesses.iter().enumerate() {
            if let Some(not) = self.not_a_third_site(policy, rules, n) {
                why.push_str(&format!("; witness {} {not}", witness.name));
            }
        }
        why
    }

    /// Why no witness could open the witness gate in the next outage; none if one could.
    pub fn why_no_witness_would_confirm(&self, policy: &Policy, rules: &PairPolicy) -> Option<String> {
        let mut reasons = Vec::new();
        let all = rules.witnesses.iter().zip(&self.witnesses).enumerate();
        for (n, (witness, state)) in all.filter(|(_, (witness, _))| witness.kind == WitnessKind::ThirdSite) {
            let name = &witness.name;
            reasons.push(match (self.not_a_third_site(policy, rules, n), &state.report) {
                (Some(not), _) => format!("witness {name} {not}"),
                (None, WitnessReport::Absent { why }) => format!("witness {name} does not answer: {why}"),
                (None, WitnessReport::Blind) => format!("the self-check of witness {name} fails"),
                (None, WitnessReport::Sees { .. }) if state.reads_enough() => return None,
                (None, WitnessReport::Sees { .. }) => format!("witness {name} has readings of fewer than two domains"),
            });
        }
        Some(if reasons.is_empty() { "the pair has no witness at a third site".into() } else { reasons.join("; ") })
    }

    /// A warning about the identity of the witness, with the fix.
    pub fn remark(&self, policy: &Policy, rules: &PairPolicy, witness: usize) -> Option<String> {
        let entry = rules.witnesses.get(witness)?;
        if let Some(why) = self.not_a_third_site(policy, rules, witness) {
            return Some(format!("witness {} {why}", entry.name));
        }
        let speaker = self.witnesses.get(witness)?.speaker.as_ref()?;
        let (first, other) = self.entries_of(rules, speaker).find(|(_, other)| other.kind == entry.kind)?;
        // No decision depends on the number of witnesses, so a duplicate does no harm.
        (first < witness).then(|| {
            format!("witness {} is the same witness as {}, so the two count as one; remove one", entry.name, other.name)
        })
    }

    /// Every witness in the policy whose answers came from `speaker`.
    fn entries_of<'a>(
        &self,
        rules: &'a PairPolicy,
        speaker: &Speaker,
    ) -> impl Iterator<Item = (usize, &'a WitnessPolicy)> {
        let heard = rules.witnesses.iter().zip(&self.witnesses).enumerate();
        let is_it = |state: &WitnessState| state.speaker.as_ref().is_some_and(|other| speaker.is(other));
        heard.filter(move |(_, (_, state))| is_it(state)).map(|(n, (other, _))| (n, other))
    }
}
