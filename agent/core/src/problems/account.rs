//! The rules about the daemon's user, repository and task in the Nexus that serves users (X12).

use super::presence::{Description, Presence, is_in_outage};
use crate::detect::Facts;
use crate::detect::conclusions::users::is_read_unusable;
use crate::model::{AccountFault, Problem};

pub(super) fn refused_login(pair: &Facts<'_>) -> Presence {
    presence(pair, Problem::RefusedLogin)
}

pub(super) fn missing_repository(pair: &Facts<'_>) -> Presence {
    presence(pair, Problem::MissingRepository)
}

pub(super) fn growing_canaries(pair: &Facts<'_>) -> Presence {
    presence(pair, Problem::GrowingCanaries)
}

fn presence(pair: &Facts<'_>, problem: Problem) -> Presence {
    let serving = pair.serving_site();
    let site = pair.site(serving);
    let Some(reading) = pair.account_reading() else {
        return Presence::absent_if(pair.durable.alert(problem).is_none_or(|alert| alert.site != site));
    };
    let Some(fault) = reading else { return Presence::Absent };
    let (found, subject) = match fault {
        AccountFault::LoginRefused { user } => (Problem::RefusedLogin, user),
        AccountFault::RepositoryMissing { repository } => (Problem::MissingRepository, repository),
        AccountFault::TaskMissing { store, .. } | AccountFault::SharedStore { store, .. } => {
            (Problem::GrowingCanaries, store)
        }
    };
    if found != problem {
        // Without a login, nothing else can be read.
        return Presence::absent_if(found != Problem::RefusedLogin);
    }
    // A closed database refuses every login, and an empty Nexus has nothing of ours. The alert of the outage says that.
    if is_in_outage(pair) || is_read_unusable(pair) {
        return Presence::Undecided;
    }
    let sites = pair.rules.sites.both(serving).filter(|_| pair.rules.plan.purpose.is_failover());
    let description = Description::new(serving, fault.describe(site), "status").advising(fault.remedy(sites));
    Description { state: subject.clone(), ..description }.into()
}
