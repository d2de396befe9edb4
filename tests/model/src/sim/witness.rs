//! The witnesses, including false ones: the daemon itself or another host at B.
//!
//! Start reading at [`Sim::poll_witnesses`].

use understudy_core::{Domain, DomainState, Event, Reading, Reason, Speaker, WitnessKind, WitnessReport};

use super::Sim;
use super::fault::Kind;
use super::shell::PAIR;

impl Sim<'_> {
    /// Polls each witness once.
    pub fn poll_witnesses(&mut self) {
        let generation = self.daemon.generation;
        for (n, witness) in self.case.policy.pairs[0].witnesses.iter().enumerate() {
            let started_ms = self.now().boot_ms;
            let answer = self.answer_from_b(witness.kind);
            let (report, who) =
                answer.unwrap_or_else(|| (self.report_of(witness.kind), speaker(&witness.name, "elsewhere")));
            let speaker = (!matches!(report, WitnessReport::Absent { .. })).then_some(who);
            let witness = u16::try_from(n).unwrap_or(u16::MAX);
            self.take(Event::WitnessRead { pair: PAIR, witness, started_ms, report, speaker });
            if self.daemon.generation != generation {
                return;
            }
        }
    }

    /// The report of a host at B that answers in place of the witness. It sees what the daemon sees.
    fn answer_from_b(&mut self, kind: WitnessKind) -> Option<(WitnessReport, Speaker)> {
        if kind != WitnessKind::ThirdSite {
            return None;
        }
        let is_us = self.world.faults.hit(Kind::WitnessIsUs);
        if !is_us && !self.world.faults.hit(Kind::WitnessAtB) {
            return None;
        }
        let view = self.daemon.state.as_ref()?.view(&self.case.policy, self.now());
        let sees = |state: DomainState| match state {
            DomainState::NoVoter => None,
            DomainState::Up | DomainState::Partly => Some(Reading::Up),
            DomainState::Down => Some(Reading::Down(Reason::TimedOut)),
            DomainState::Unknown => Some(Reading::Unknown(Reason::Unmapped)),
        };
        let domains = view.pairs[0].domains.iter().filter_map(|(domain, state)| Some((*domain, sees(*state)?)));
        let report = match view.self_check_failure {
            Some(_) => WitnessReport::Blind,
            None => WitnessReport::Sees { domains: domains.collect() },
        };
        Some((report, Speaker { is_asker: is_us, ..speaker("at-b", &self.case.policy.site) }))
    }

    fn report_of(&mut self, kind: WitnessKind) -> WitnessReport {
        let absent = |why: &str| WitnessReport::Absent { why: why.into() };
        let faults = &mut self.world.faults;
        if faults.hit(Kind::WitnessSilent) {
            return absent("no answer");
        }
        if kind == WitnessKind::PrimarySite {
            // This witness is at A, so it is cut off whenever A is.
            let cut = faults.on(Kind::SiteCut) || faults.on(Kind::CutThere) || faults.on(Kind::CutBack);
            if cut || self.world.a_is_still() {
                return absent("no answer");
            }
        } else if self.world.faults.hit(Kind::WitnessBlind) {
            return WitnessReport::Blind;
        }
        let domains = self.witness_sees(kind);
        if domains.iter().any(|(_, reading)| reading.is_up()) {
            self.check_state.a_seen_at = self.world.t;
        }
        WitnessReport::Sees { domains }
    }

    /// What a witness sees of A.
    pub fn witness_sees(&mut self, kind: WitnessKind) -> Vec<(Domain, Reading)> {
        let down = Reading::Down(Reason::TimedOut);
        let cut = kind == WitnessKind::ThirdSite && self.world.faults.hit(Kind::WitnessCut);
        if cut || self.world.a_is_still() {
            return vec![(Domain::Service, down), (Domain::ControlPlane, down)];
        }
        let service = if self.world.a_takes_writes() { Reading::Up } else { Reading::Down(Reason::Refused) };
        let control = if self.world.faults.on(Kind::ApiCrash) { down } else { Reading::Up };
        vec![(Domain::Service, service), (Domain::ControlPlane, control)]
    }
}

fn speaker(id: &str, site: &str) -> Speaker {
    Speaker { id: id.into(), site: site.into(), place: None, is_asker: false, is_beside_asker: false }
}
