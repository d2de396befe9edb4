//! One pass of a return: makes the old site's image equal to a new snapshot of the clone, and verifies the result.
//!
//! The first pass writes every byte that either site has changed since the recovery point. Each later one writes what the clone has changed
//! since the pass before. Afterwards both images have a snapshot of the same name, with the same content. Start reading at
//! [`Passes::run`].

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use understudy_clients::rbd::RbdError;
use understudy_clients::rbd::blocks::Blocks;
use understudy_clients::rbd_diff::{Diff, total, union};
use understudy_core::{Note, Step};

use super::ledger::{Comparison, Entry, Ledger};
use super::preserve;
use super::sites::ReturnSites;
use crate::context::estimate::{Estimate, size};
use crate::context::{json_note, under_lease};
use crate::rbd::{change_again, snapshots};
use crate::{Context, StepError};

/// One call of `rbd` writes about this many bytes. They are held in memory, and an interruption loses no more.
const BATCH: usize = 32 << 20;

/// Entries in one write of a ledger that is made again.
const ENTRIES: usize = 1024;

/// The note of [`Passes`].
const NOTE: Note<Passes> = json_note("passes");

/// The progress of a return.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Passes {
    /// The newest snapshot that is equal at both sites.
    pub equal: Option<String>,
    /// The pass that has started and is not verified yet.
    pub open: Option<Pass>,
    /// How many are complete.
    pub count: u32,
    /// How many bytes they have written.
    pub bytes: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Pass {
    /// The name of its snapshots.
    name: String,
    /// The snapshot of the old site's image before it.
    since: String,
}

impl Passes {
    /// The state that this step has noted, or else the one of `copy-back`.
    pub fn noted(ctx: &Context) -> Result<Self, StepError> {
        Ok(ctx.noted(NOTE)?.or(ctx.noted_by(Step::CopyBack, NOTE)?).unwrap_or_default())
    }

    /// The snapshot of the last pass of `hand-over`.
    pub fn handed_over(ctx: &Context) -> Result<Option<String>, StepError> {
        Ok(ctx.noted_by(Step::HandOver, NOTE)?.and_then(|passes| passes.equal))
    }

    /// Completes the open pass, or makes a new one. Returns how many bytes it has written.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if the images differ afterwards. The next pass then starts from the beginning.
    pub async fn run(&mut self, ctx: &Context, sites: &ReturnSites<'_>) -> Result<u64, StepError> {
        // Reading may take long between two writes, and must end when the run does.
        under_lease::hold(&*ctx.gate, "the copy", self.complete(ctx, sites)).await
    }

    async fn complete(&mut self, ctx: &Context, sites: &ReturnSites<'_>) -> Result<u64, StepError> {
        let local = sites.here.rbd()?;
        let remote = sites.there.rbd()?;
        let gate = &*ctx.gate;
        sites.confirm_stopped().await?;
        preserve::confirm_marked(ctx, sites).await?;
        let pass = self.begin(ctx).await?;
        let path = ctx.folder_of(ctx.input.run.as_str()).join(format!("{}.blocks", pass.name));
        let mut ledger = Ledger::open(&path).map_err(unwritable(&path))?;
        if !snapshots::names(&remote, &sites.image).await?.contains(&pass.name) {
            if self.equal.is_none() {
                sites.until_room(ctx).await?.snapshot(&pass.since).await?;
            }
            snapshots::ensure(&local, &sites.clone, &pass.name, gate).await?;
            let (blocks, bytes) = self.source(ctx, sites, &pass, &ledger).await?;
            let progress = Progress::new(ctx, format!("pass {}: copied", self.count + 1), bytes, ledger.bytes);
            copy(ctx, sites, blocks, (&mut ledger, &path), &progress).await?;
            sites.until_room(ctx).await?.snapshot(&pass.name).await?;
        } else if ledger.bytes == 0 {
            // Another replica may have made this pass. Its ledger follows from the snapshots.
            let (mut blocks, _) = self.source(ctx, sites, &pass, &ledger).await?;
            let mut entries = Vec::new();
            let unnamed = path.with_extension("new");
            drop(std::fs::remove_file(&unnamed));
            ledger = Ledger::open(&unnamed).map_err(unwritable(&unnamed))?;
            while let Some(block) = blocks.next().await? {
                entries.extend((!block.bytes.is_empty()).then(|| Entry::of(&block)));
                if entries.len() >= ENTRIES {
                    ledger.append(&std::mem::take(&mut entries)).map_err(unwritable(&unnamed))?;
                }
            }
            ledger.append(&entries).and_then(|()| std::fs::rename(&unnamed, &path)).map_err(unwritable(&path))?;
        }
        let progress = Progress::new(ctx, format!("pass {}: compared", self.count + 1), Some(ledger.bytes), 0);
        let compared = compare(sites, &pass, &path, &progress).await?;
        *self = match compared {
            Ok(()) => {
                Self { equal: Some(pass.name), open: None, count: self.count + 1, bytes: self.bytes + ledger.bytes }
            }
            Err(_) => Self { equal: None, open: None, ..*self },
        };
        ctx.note(NOTE, self).await?;
        // Nothing reads it again.
        drop(std::fs::remove_file(&path));
        compared.map(|()| ledger.bytes).map_err(|why| {
            StepError::permanent(format!(
                "{} at {} differs from what was written to it: {why}. Make sure that nothing there has it mounted; the next attempt copies \
                 all changes again",
                sites.image,
                sites.there.name()
            ))
        })
    }

    async fn begin(&mut self, ctx: &Context) -> Result<Pass, StepError> {
        if let Some(pass) = &self.open {
            return Ok(pass.clone());
        }
        let since = self.equal.clone().unwrap_or_else(|| snapshots::new_pass(0));
        let pass = Pass { name: snapshots::new_pass(self.count + 1), since };
        ctx.note(NOTE, &Self { open: Some(pass.clone()), ..self.clone() }).await?;
        Ok(self.open.insert(pass).clone())
    }

    /// The blocks to write, and the size of the whole pass if that is known.
    async fn source(
        &self,
        ctx: &Context,
        sites: &ReturnSites<'_>,
        pass: &Pass,
        ledger: &Ledger,
    ) -> Result<(Blocks, Option<u64>), StepError> {
        let local = sites.here.rbd()?;
        let remote = sites.there.rbd()?;
        let snapshot = format!("{}@{}", sites.clone, pass.name);
        let (clone, image) = tokio::try_join!(local.info(&sites.clone), remote.info(&sites.image))?;
        // The claim was expanded here.
        if image.size < clone.size {
            change_again(remote.grow(&sites.image, clone.size), ctx.gate.permit().await?).await?;
        }
        if let Some(equal) = &self.equal {
            return Ok((local.read_changes(&snapshot, equal)?, None));
        }
        ctx.gate.progress("reading what has changed at both sites".into());
        let extents = sites.difference(Some(&pass.name), Some(&pass.since)).await?.extents;
        let rest = union(extents, ledger.end, u64::MAX);
        let bytes = ledger.bytes + total(&rest);
        Ok((local.read_extents(&snapshot, rest)?, Some(bytes)))
    }
}

async fn copy(
    ctx: &Context,
    sites: &ReturnSites<'_>,
    mut blocks: Blocks,
    (ledger, path): (&mut Ledger, &Path),
    progress: &Progress<'_>,
) -> Result<(), StepError> {
    let mut diff = Diff::default();
    let mut entries = Vec::new();
    let resumed_at = ledger.end;
    loop {
        let block = blocks.next().await?;
        if let Some(block) = block.as_ref().filter(|block| !block.bytes.is_empty() && block.extent().end() > resumed_at)
        {
            diff.push(block);
            entries.push(Entry::of(block));
        }
        if diff.size() >= BATCH || block.is_none() && !entries.is_empty() {
            let change = sites.there.rbd()?.write(&sites.image, std::mem::take(&mut diff));
            let written = under_lease::run(&*ctx.gate, ctx.gate.permit().await?, change).await?;
            let written = RbdError::unless_successful("rbd import-diff", written);
            written.map_err(|error| {
                StepError::unknown(format!("failed to write to {}", sites.there.name())).because(error)
            })?;
            ledger.append(&std::mem::take(&mut entries)).map_err(unwritable(path))?;
        }
        progress.show(ledger.bytes);
        if block.is_none() {
            return Ok(());
        }
    }
}

/// Reads back everything that changed at the old site during the pass. The inner error says what differs.
async fn compare(
    sites: &ReturnSites<'_>,
    pass: &Pass,
    path: &Path,
    progress: &Progress<'_>,
) -> Result<Result<(), String>, StepError> {
    let mut blocks = sites.there.rbd()?.read_changes(&format!("{}@{}", sites.image, pass.name), &pass.since)?;
    let mut comparison = Comparison::open(path).map_err(unwritable(path))?;
    let mut bytes = 0;
    while let Some(block) = blocks.next().await? {
        if let Err(why) = comparison.take(&block) {
            return Ok(Err(why));
        }
        bytes += block.extent().length;
        progress.show(bytes);
    }
    Ok(comparison.finish())
}

fn unwritable(path: &Path) -> impl FnOnce(std::io::Error) -> StepError {
    let path = PathBuf::from(path);
    move |error| StepError::NotNoted(format!("{}: {error}", path.display()))
}

/// Shows how much is done, and how long the rest will take at the rate so far.
struct Progress<'a> {
    ctx: &'a Context,
    what: String,
    all: Option<u64>,
    estimate: Estimate,
}

impl<'a> Progress<'a> {
    fn new(ctx: &'a Context, what: String, all: Option<u64>, before: u64) -> Self {
        Self { ctx, what, all, estimate: Estimate::since(before) }
    }

    fn show(&self, done: u64) {
        let rest = self.all.map(|all| format!(" of {}{}", size(all.max(done)), self.estimate.time_left(done, all)));
        self.ctx.gate.progress(format!("{} {}{}", self.what, size(done), rest.unwrap_or_default()));
    }
}
