//! Steps `carry` and `hand-over`: what was uploaded here since the sites parted goes to the one that users are led to, or will be.
//!
//! In: both Nexus, and the time of the recovery point that they parted at. Out: each new file is there, too, by its SHA-1. What can not be
//! carried is listed in a file of the run, and a clone is not deleted before an operator has seen that. Safe to repeat: what is there
//! already is not sent again. Start reading at [`run`].

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use futures::{StreamExt, stream};
use jiff::{SignedDuration, Timestamp};
use understudy_clients::nexus::{Asset, Known, NexusApi, NexusError, Repository};
use understudy_core::{RecoveryPoint, RunKind, Step};

use super::{Clone, blobs};
use crate::looks::Looks;
use crate::read_only::{FROZEN, freeze};
use crate::reprotect::apart;
use crate::state_file::{make_folder, save};
use crate::verify::api_of;
use crate::{Context, StepDone, StepError, under_lease};

/// Those in which a path is all that an upload needs.
const FORMATS: [&str; 2] = ["raw", "maven2"];

/// The clocks of Nexus and of the daemon may differ, and what is looked at twice costs little.
const SLACK: SignedDuration = SignedDuration::from_secs(60);

/// One file: some gigabytes over a slow line.
const FILE_WITHIN: Duration = Duration::from_secs(3600);

/// So many files are copied at a time.
const AT_ONCE: usize = 8;

/// Users must not upload during the last pass: the ones before it go on until one has found no more than this.
const FEW: usize = 100;

/// Where uploads are faster than we are.
const MOST_PASSES: usize = 5;

/// The note of the attempt that has told an operator what would be lost.
const TOLD: &str = "told";

/// A file of the clone's run: a line for each file that both sites had, with its SHA-1.
const CARRIED: &str = "carried.txt";

/// Step `carry`: while users go on uploading here, until little is left.
///
/// # Errors
/// [`StepError`] if one of the two does not answer.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let parted = match ctx.order.kind {
        RunKind::Reprotect => match apart::since(ctx).await? {
            Ok(parted) => {
                until_it_answers(ctx).await?;
                parted
            }
            Err(nothing) => return Ok(StepDone::saying(nothing)),
        },
        _ => cloned_at(ctx)?,
    };
    let (mut carrier, mut sum) = (Carrier::open(ctx, parted).await?, Sum::default());
    for _ in 0..MOST_PASSES {
        let before = sum.copied;
        carrier.pass(&mut sum).await?;
        if sum.copied - before <= FEW {
            break;
        }
    }
    sum.tell(ctx)
}

/// The site may have come back a moment ago, so that its Nexus still starts.
async fn until_it_answers(ctx: &Context) -> Result<(), StepError> {
    let (nexus, site) = (ctx.nexus()?, ctx.standby_site());
    let within = ctx.pair.deploy.as_ref().map_or(ctx.pair.verify.within, |deploy| deploy.ready_within).0;
    let (api, mut looks) = (api_of(&nexus.standby, nexus).await?, Looks::within(within));
    while let Err(error) = api.writable().await {
        ctx.gate.progress(format!("waiting for Nexus at {site}, which may have uploads that nobody else has"));
        if !looks.next().await {
            let what = format!(
                "Nexus at {site} does not answer. To do without the uploads that only it has, stop it, then retry"
            );
            return Err(StepError::permanent(what).because(error));
        }
    }
    Ok(())
}

/// Step `hand-over`: Nexus here takes no more uploads, and the rest follows.
///
/// # Errors
/// As [`run`].
pub(crate) async fn hand_over(ctx: &Context) -> Result<StepDone, StepError> {
    let (mut carrier, mut sum) = (Carrier::open(ctx, cloned_at(ctx)?).await?, Sum::default());
    ctx.gate.note(FROZEN, format!("Nexus at {}", ctx.standby_site())).await?;
    freeze(ctx, &carrier.here).await?;
    carrier.pass(&mut sum).await?;
    sum.tell(ctx)
}

/// The clone is not deleted with anything that is on it alone, unless an operator was told and has said `retry`.
///
/// # Errors
/// [`StepError::Permanent`] if there is something, or nobody knows, and no earlier attempt has told so.
pub(super) async fn refuse_what_is_left(ctx: &Context) -> Result<(), StepError> {
    if ctx.order.kind != RunKind::Return {
        return Ok(());
    }
    let path = list_of(ctx);
    let left = match std::fs::read_to_string(&path) {
        Ok(text) if text.is_empty() => return Ok(()),
        Ok(text) => format!("{} files are on the clone alone: {} names them", text.lines().count(), path.display()),
        Err(error) => format!("nobody knows what is on the clone alone: {} can not be read: {error}", path.display()),
    };
    // A restart repeats the attempt; only an operator begins the next one.
    if ctx.noted(TOLD).and_then(|told| told.parse().ok()).is_some_and(|told: u32| told < ctx.order.attempt) {
        return Ok(());
    }
    ctx.gate.note(TOLD, ctx.order.attempt.to_string()).await?;
    Err(StepError::permanent(format!("{left}. `retry` deletes the clone all the same, `skip` keeps it")))
}

fn list_of(ctx: &Context) -> PathBuf {
    let name = if ctx.order.kind == RunKind::Reprotect { "only-at-the-old-site.txt" } else { "only-on-the-clone.txt" };
    ctx.folder_of(ctx.order.run.as_str()).join(name)
}

/// When the data of the clone parted from that of the other site.
fn cloned_at(ctx: &Context) -> Result<Timestamp, StepError> {
    let point = ctx.noted_by(Step::Clone, super::make::POINT).and_then(RecoveryPoint::named);
    let at = point.and_then(|point| Timestamp::from_millisecond(point.taken_ms).ok());
    at.ok_or_else(|| StepError::permanent("the journal does not say from which recovery point the clone was made"))
}

/// What a step has done.
#[derive(Default)]
struct Sum {
    copied: usize,
    /// Those that the other site had already.
    there: usize,
    /// Those that the last pass could not carry, each with the reason.
    left: BTreeSet<String>,
}

impl Sum {
    fn tell(&self, ctx: &Context) -> Result<StepDone, StepError> {
        let (path, site) = (list_of(ctx), ctx.active_site());
        let text: String = self.left.iter().map(|line| format!("{line}\n")).collect();
        save(&path, &text)?;
        let rest = match self.left.len() {
            0 => String::new(),
            left => format!("; {left} are at {} alone: {}", ctx.standby_site(), path.display()),
        };
        Ok(StepDone::saying(format!(
            "{} files carried to {site}, {} were there already{rest}",
            self.copied, self.there
        )))
    }
}

/// What became of a file.
enum Taken {
    Copied,
    IsThere,
    /// An earlier pass has seen to it, or it was deleted.
    Settled,
    /// Not carried, and why.
    Stays(String),
}

struct Carrier<'a> {
    ctx: &'a Context,
    here: NexusApi,
    there: NexusApi,
    /// When the two parted.
    parted: Timestamp,
    /// What both sites had, by path, each with its SHA-1: no change of the other site's own.
    carried: BTreeMap<String, String>,
    /// Where that is written down, for the next attempt and the next `return`.
    book: PathBuf,
}

impl<'a> Carrier<'a> {
    async fn open(ctx: &'a Context, parted: Timestamp) -> Result<Self, StepError> {
        let nexus = ctx.nexus()?;
        let (here, there) = (api_of(&nexus.standby, nexus).await?, api_of(&nexus.primary, nexus).await?);
        let of_clone = match ctx.order.kind {
            RunKind::Reprotect => ctx.folder_of(ctx.order.run.as_str()),
            _ => ctx.folder_of(&Clone::of(ctx)?.run),
        };
        make_folder(&of_clone).map_err(|error| StepError::NotNoted(format!("{}: {error}", of_clone.display())))?;
        let book = of_clone.join(CARRIED);
        // Without it each file is compared anew.
        let carried = std::fs::read_to_string(&book).unwrap_or_default();
        let carried = carried.lines().filter_map(|line| line.split_once(' '));
        let carried = carried.map(|(sha1, path)| (path.to_owned(), sha1.to_owned())).collect();
        Ok(Self { ctx, here, there, parted, carried, book })
    }

    /// Carries what was uploaded here since the takeover, for as long as we hold the lease.
    async fn pass(&mut self, sum: &mut Sum) -> Result<(), StepError> {
        let gate = self.ctx.gate.clone();
        let permit = gate.permit().await?;
        let carried = under_lease::hold(&*gate, permit, "the files", self.carry(sum)).await?;
        carried.unwrap_or_else(|why| Err(StepError::NoLease(why)))
    }

    async fn carry(&mut self, sum: &mut Sum) -> Result<(), StepError> {
        sum.left.clear();
        let all = self.here.repositories().await.map_err(|error| failed("list repositories", error))?;
        let canaries = &self.ctx.nexus()?.canary_repository;
        let mut blobs = blobs::since(self.ctx, self.parted).await;
        if let Err(why) = &blobs {
            tracing::warn!(cause = %why, "Nexus lists its files itself, which takes long if there are many");
        }
        for repository in all.iter().filter(|repository| repository.sort == "hosted") {
            let mut new = match &mut blobs {
                Ok(blobs) => blobs.remove(&repository.name).unwrap_or_default(),
                Err(_) => self.listed(repository).await?,
            };
            new.retain(|asset| repository.name != *canaries || !blobs::is_canary(asset));
            let mut settled = Vec::new();
            let mut files = stream::iter(new).map(|asset| self.take(repository, asset)).buffer_unordered(AT_ONCE);
            while let Some(taken) = files.next().await {
                let (path, sha1, taken) = taken?;
                match taken {
                    Taken::Copied => sum.copied += 1,
                    Taken::IsThere => sum.there += 1,
                    Taken::Settled => continue,
                    Taken::Stays(why) => {
                        sum.left.insert(format!("{path}: {why}"));
                        continue;
                    }
                }
                settled.extend(sha1.map(|sha1| (path, sha1)));
                let Sum { copied, there, left } = &*sum;
                self.ctx.gate.progress(format!("{copied} files carried, {there} were there, {} stay here", left.len()));
            }
            drop(files);
            self.remember(settled)?;
        }
        Ok(())
    }

    /// The new files of `repository`, from Nexus' own list.
    async fn listed(&self, repository: &Repository) -> Result<Vec<Asset>, StepError> {
        let since = self.parted.saturating_sub(SLACK).unwrap_or(self.parted);
        let is_new = |asset: &Asset| asset.blob_created.or(asset.last_modified).is_none_or(|at| at >= since);
        let (mut found, mut next, mut seen) = (Vec::new(), None, 0);
        loop {
            let page = self.here.page_of_assets(&repository.name, next.as_deref()).await;
            let (assets, token) = page.map_err(|error| failed("list files", error))?;
            seen += assets.len();
            found.extend(assets.into_iter().filter(is_new));
            self.ctx.gate.progress(format!("{}: {seen} files looked at, {} are new", repository.name, found.len()));
            if token.is_none() {
                return Ok(found);
            }
            next = token;
        }
    }

    async fn take(&self, repository: &Repository, asset: Asset) -> Result<(String, Option<String>, Taken), StepError> {
        let path = format!("{}/{}", repository.name, asset.path);
        let taken = self.taken(repository, &asset, &path).await?;
        Ok((path, asset.checksum.sha1, taken))
    }

    async fn taken(&self, repository: &Repository, asset: &Asset, path: &str) -> Result<Taken, StepError> {
        let ours = self.carried.get(path);
        let sha1 = asset.checksum.sha1.as_ref();
        if sha1.is_some() && ours == sha1 {
            return Ok(Taken::Settled);
        }
        if !FORMATS.contains(&repository.format.as_str()) {
            return Ok(Taken::Stays("files of this format are uploaded by their own client only".into()));
        }
        let known = self.there.known(path).await.map_err(|error| failed("look for a file", error))?;
        match known {
            Some(Known { sha1: Some(known), .. }) if Some(&known) == sha1 => return Ok(Taken::IsThere),
            Some(Known { sha1: known, last_modified })
                if last_modified.is_none_or(|at| at > self.parted) && (known.is_none() || known.as_ref() != ours) =>
            {
                return Ok(Taken::Stays("it was changed at both sites, and each keeps its own".into()));
            }
            Some(_) | None => {}
        }
        match self.here.copy_to(&self.there, path, FILE_WITHIN).await {
            Ok(()) => Ok(Taken::Copied),
            Err(NexusError::Said { status, said, .. }) if status.is_client_error() => {
                let is_gone = self.here.known(path).await.is_ok_and(|known| known.is_none());
                Ok(if is_gone { Taken::Settled } else { Taken::Stays(format!("it was refused with {status}{said}")) })
            }
            // It is looked for again by the next attempt.
            Err(error) => Err(failed("copy a file", error)),
        }
    }

    fn remember(&mut self, settled: Vec<(String, String)>) -> Result<(), StepError> {
        let lines: String = settled.iter().map(|(path, sha1)| format!("{sha1} {path}\n")).collect();
        let open = std::fs::OpenOptions::new().create(true).append(true).open(&self.book);
        let written = open.and_then(|mut file| file.write_all(lines.as_bytes()));
        written.map_err(|error| StepError::NotNoted(format!("{}: {error}", self.book.display())))?;
        self.carried.extend(settled);
        Ok(())
    }
}

fn failed(what: &str, error: NexusError) -> StepError {
    StepError::transient(format!("failed to {what}")).because(error)
}

#[cfg(test)]
mod tests;
