//! Keeps a bulk write from filling a pool. A full pool stops Nexus, the mirror, and every other user of it.
//!
//! A write begins only with a quarter more room than it needs, and is stopped when half of that margin is gone: others write to the
//! pool too. Start reading at `Needs::check`.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::time::sleep;
use understudy_clients::rbd::{ENOENT, pool_of};
use understudy_core::{ImageName, KeepOlder, Note, PoolSpace, Step};

use crate::context::estimate::size;
use crate::rbd::claims::images_of;
use crate::{Context, ReadContext, Site, StepError};

/// The note of `survey` with the bytes that the run will copy.
pub(crate) const SURVEYED: Note<u64> = Note::text("changed-bytes");

/// Between two checks during a write.
const PAUSE: Duration = Duration::from_secs(10);

/// The room that a bulk write needs.
pub(crate) struct Needs<'a> {
    /// So many bytes go to the pool that holds the data of this image.
    pub writes: Vec<(Site<'a>, ImageName, u64)>,
    /// What to do if a pool lacks it.
    pub advice: &'static str,
}

/// What is known of pools that do not lack room.
pub(crate) struct Checked {
    pub text: String,
    /// Whether each pool could be read.
    pub is_complete: bool,
}

/// One pool, with all that is written to it.
struct Pool<'a> {
    site: &'a str,
    name: String,
    space: PoolSpace,
    bytes: u64,
}

impl<'a> Needs<'a> {
    /// `bytes` beside `image` at each of the `sites`.
    pub fn of(sites: &[&Site<'a>], image: &ImageName, bytes: u64) -> Self {
        let writes = sites.iter().map(|&site| (site.clone(), image.clone(), bytes)).collect();
        Self { writes, advice: "free space there" }
    }

    /// For a write whose needs are an upper bound so far. `measured` may visit every object, so it is awaited only if that does not fit.
    pub async fn or_measured(
        mut self,
        measured: impl Future<Output = Result<u64, StepError>>,
    ) -> Result<Self, StepError> {
        if self.check().await.is_err() {
            let measured = measured.await?;
            self.writes.iter_mut().for_each(|(.., bytes)| *bytes = measured);
        }
        Ok(self)
    }

    /// Refuses if a pool lacks the room.
    pub async fn check(&self) -> Result<Checked, StepError> {
        let (pools, unread) = self.read().await;
        let mut parts = Vec::new();
        for Pool { site, name, space, bytes } in pools {
            let (free, wanted) = (size(space.free_bytes), bytes.saturating_add(bytes / 4));
            if space.free_bytes <= wanted {
                let (wanted, advice) = (size(wanted), self.advice);
                return Err(StepError::permanent(format!(
                    "pool {name} at {site} has {free} free, and the copy needs {wanted}: {advice}"
                )));
            }
            let keeps_older = self.writes.iter().any(|(at, ..)| at.ctx.pair.clone.keep_older() != KeepOlder::default());
            parts.push(match keeps_older && (PoolSpace { free_bytes: space.free_bytes - bytes, ..space }).is_short() {
                true => format!("{free} are free at {site} (too little to keep the older recovery points afterwards)"),
                false => format!("{free} are free at {site}"),
            });
        }
        parts
            .extend(unread.iter().map(|site| format!("the free space at {site} is unknown (`ceph df` does not work)")));
        Ok(Checked { text: parts.join(", "), is_complete: unread.is_empty() })
    }

    /// The same for a step, with a warning if a pool cannot be read. Returns what is known.
    pub async fn confirm(&self, ctx: &Context) -> Result<String, StepError> {
        let Checked { text, is_complete } = self.check().await?;
        if is_complete { Ok(text) } else { ctx.warn(Some("space"), text).await }
    }

    /// Awaits `work` while the pools have room. It is boxed, because the future of a copy is too large to be moved on the stack.
    pub async fn watch<T>(&self, work: BoxFuture<'_, Result<T, StepError>>) -> Result<T, StepError> {
        self.refuse_exhausted().await?;
        let until_exhausted = async {
            loop {
                sleep(PAUSE).await;
                if let Err(error) = self.refuse_exhausted().await {
                    return error;
                }
            }
        };
        tokio::select! {
            ended = work => ended,
            error = until_exhausted => Err(error),
        }
    }

    async fn refuse_exhausted(&self) -> Result<(), StepError> {
        let (pools, unread) = self.read().await;
        unread.iter().for_each(|site| tracing::warn!("the free space at {site} is unknown, and the copy goes on"));
        let Some(Pool { site, name, space, .. }) = pools.iter().find(|pool| pool.space.free_bytes <= pool.bytes / 8)
        else {
            return Ok(());
        };
        let (free, advice) = (size(space.free_bytes), self.advice);
        Err(StepError::permanent(format!(
            "the copy was stopped, because pool {name} at {site} has only {free} free: {advice}"
        )))
    }

    /// The pools, and the sites at which one cannot be read.
    async fn read(&self) -> (Vec<Pool<'a>>, Vec<&'a str>) {
        let (mut pools, mut unread) = (BTreeMap::new(), Vec::new());
        for (at, image, bytes) in &self.writes {
            let site = at.name();
            match read_pool(at, image).await {
                Ok((name, space)) => {
                    pools.entry((at.is_local, name.clone())).or_insert(Pool { site, name, space, bytes: 0 }).bytes +=
                        bytes;
                }
                Err(_) => unread.push(site),
            }
        }
        (pools.into_values().collect(), unread)
    }
}

/// Awaits a step that copies what `survey` has measured, while the pools of `sites` have room.
pub(crate) async fn watch_surveyed<T>(
    ctx: &Context,
    sites: &[&Site<'_>],
    step: BoxFuture<'_, Result<T, StepError>>,
) -> Result<T, StepError> {
    let Some(image) = ctx.input.images.first() else { return step.await };
    Needs::of(sites, image, ctx.noted_by(Step::Survey, SURVEYED)?.unwrap_or(0)).watch(step).await
}

/// The fullest pool of the pair's images at `site`; `None` if none can be read.
pub async fn of_site(ctx: &ReadContext, site: understudy_core::Site) -> Option<PoolSpace> {
    let at = if site == understudy_core::Site::Local { ctx.local() } else { ctx.remote() };
    let writes = images_of(ctx).into_iter().map(|image| (at.clone(), image, 0)).collect();
    let (pools, _) = Needs { writes, advice: "" }.read().await;
    pools.into_iter().map(|pool| pool.space).max_by_key(PoolSpace::is_short)
}

/// The name and the space of the pool that holds the data of `image`, or will hold it.
async fn read_pool(at: &Site<'_>, image: &ImageName) -> Result<(String, PoolSpace), StepError> {
    let cli = at.rbd()?;
    let data_pool = match cli.info(image).await {
        Err(error) if error.code() == Some(ENOENT) => None,
        info => info?.data_pool,
    };
    let name = data_pool.unwrap_or_else(|| pool_of(image).split('/').next().unwrap_or_default().to_owned());
    let space = cli.space(&name).await?;
    let space = PoolSpace {
        site: if at.is_local { understudy_core::Site::Local } else { understudy_core::Site::Remote },
        free_bytes: space.free,
        total_bytes: space.free.saturating_add(space.stored),
        keep_free_percent: at.ctx.pair.clone.keep_free_percent,
    };
    Ok((name, space))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use understudy_config::Storage;

    use super::*;
    use crate::testing_rbd::{Site as Ceph, permanent};

    #[tokio::test]
    async fn a_write_needs_a_quarter_more_than_all_its_images_in_a_pool() {
        let (ceph, ctx) = site();
        let writes = ["rbd/a", "rbd/b"].map(|image| (ctx.local(), image.into(), 400)).into();
        let needs = Needs { writes, advice: "add space" };

        ceph.write("room", "999");
        assert!(permanent(needs.confirm(&ctx).await).starts_with("pool rbd at sh has"));
        ceph.write("room", "1001");
        assert!(needs.confirm(&ctx).await.unwrap().ends_with("are free at sh"));
    }

    #[tokio::test]
    async fn a_pool_that_cannot_be_read_is_a_warning() {
        let (ceph, ctx) = site();
        ceph.break_call("df", "exit 13");

        Needs::of(&[&ctx.local()], &"rbd/a".into(), 1).confirm(&ctx).await.unwrap();

        assert!(ceph.gate.notes()[0].1.contains("the free space at sh is unknown"));
    }

    #[tokio::test]
    async fn a_write_is_stopped_when_half_of_the_margin_is_gone() {
        let (ceph, ctx) = site();
        ceph.write("room", "101");
        let fills_the_pool = async {
            ceph.write("room", "100");
            tokio::time::pause();
            tokio::time::advance(2 * PAUSE).await;
            tokio::time::resume();
            std::future::pending::<Result<(), StepError>>().await
        };

        let ended = Needs::of(&[&ctx.local()], &"rbd/a".into(), 800).watch(Box::pin(fills_the_pool)).await;

        assert!(permanent(ended).starts_with("the copy was stopped"));
    }

    fn site() -> (Ceph, Context) {
        let ceph = Ceph::with(&["rbd/a", "rbd/b"]);
        let storage = Storage::Rbd(ceph.settings(""));
        let ctx = ceph.context(Step::Flatten).with(|read| Arc::make_mut(&mut read.pair).storage = storage);
        (ceph, ctx)
    }
}
