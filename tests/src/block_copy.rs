//! `rehearse block-copy FROM.conf TO.conf POOL/IMAGE OFFSET`: the copy and the comparison of a return by themselves, on real Ceph.
//!
//! It copies the changes between the snapshots `before` and `after` from `OFFSET` on, prints each checkpoint, and compares all of them.
//! `tests/lab/lab speed` runs it.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;
use futures::future::BoxFuture;
use tokio::time::Instant;
use understudy_actions::block_copy::{Reached, Transfer};
use understudy_actions::{Gatekeeper, Permit, StepError};
use understudy_clients::rbd::access::Access;
use understudy_clients::rbd::blocks::{Changes, Detail};
use understudy_clients::rbd::objects::Image;
use understudy_clients::rbd::{self, Cli};

const WITHIN: Duration = Duration::from_secs(60);

struct Permits;

impl Gatekeeper for Permits {
    fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>> {
        Box::pin(async { Ok(Permit::until(Instant::now() + WITHIN)) })
    }

    fn note<'a>(&'a self, key: &'a str, _: String) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move { Err(StepError::NotNoted(key.into())) })
    }

    fn progress(&self, _: String) {}
}

#[tokio::main(flavor = "current_thread")]
pub async fn copy(words: &[String]) -> ExitCode {
    Box::pin(run(words))
        .await
        .inspect_err(|error| eprintln!("{error:#}"))
        .map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

async fn run(words: &[String]) -> anyhow::Result<()> {
    let [from, to, name, offset] = words else { bail!("expected FROM.conf TO.conf POOL/IMAGE OFFSET") };
    rbd::connection::keep_connections();
    let programs = [from, to].map(|conf| ["rbd", "-c", conf].map(String::from));
    let ([from, to], name) = (programs.each_ref().map(|rbd| Cli::of_rbd(rbd, WITHIN)), &name.as_str().into());
    let (source, image) = tokio::try_join!(from.info(name), to.info(name))?;
    let [source, image] = [&source, &image].map(|info| Image { name, info });
    let (gate, snapshot, before) = (&Permits, "after", "before");
    let mut writer = to.writer(image, &Access::Sessions);
    // A daemon knows the access before it copies.
    let (ranges, _, ()) = tokio::try_join!(
        from.changed(Changes {
            image: source,
            at: Some(snapshot),
            since: Some(before),
            detail: Detail::Bytes,
            progress: &drop
        }),
        from.access(source),
        writer.begin(gate.permit().await?)
    )?;
    let (ranges, mut writer, began) = (&ranges, Some(writer), Instant::now());
    let transfer = Transfer {
        gate,
        from,
        to,
        site: "the target",
        source,
        image,
        snapshot,
        equal: None,
        before,
        ranges,
        has_checksums: true,
    };
    let mut copy = transfer.start(String::new(), offset.parse()?).await?;
    while transfer.copy(&mut copy, &mut writer).await? == Reached::Checkpoint {
        println!("stored {}", copy.offset);
    }
    println!("copied in {:.1} s", began.elapsed().as_secs_f64());
    let mut cursor = transfer.start(String::new(), 0).await?;
    cursor.use_sums_of(copy);
    loop {
        match transfer.compare(&mut cursor).await? {
            Reached::Checkpoint => {}
            Reached::End => return Ok(()),
            Reached::Difference(offset) => bail!("differs at {offset}"),
        }
    }
}
