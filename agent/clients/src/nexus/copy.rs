//! Copies a file from one Nexus to another, with the upload method of its repository format. The source is read once. Start reading
//! at [`NexusApi::begin_copy`].
//!
//! # Source
//! `service/rest/v1/formats/upload-specs` of Nexus. `docs/compatibility.md` says which formats were tried.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http::Method;
use http::header::CONTENT_TYPE;
use http_body_util::BodyExt;
use hyper::body::{Body, Frame, SizeHint};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use super::{Digests, Downloaded, NexusApi, NexusError, sha1_in};
use crate::http::MAX_ANSWER;
use crate::permit::Permit;

/// The upload begins once so much has been read. A smaller file is therefore checked before anything of it is sent.
const READ_AHEAD: usize = 256 << 10;

/// How a file gets into a hosted repository.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Upload {
    /// By a PUT to its path.
    Put,
    /// As this field of a form. Nexus derives the path from the content.
    Form(&'static str),
    /// Not at all: Nexus generates it from the other files.
    Generated,
    /// Only by the client of its format.
    Unsupported,
}

impl Upload {
    /// For the file at `path` of a repository of `format`.
    #[must_use]
    pub fn of(format: &str, path: &str) -> Self {
        let name = path.rsplit('/').next().unwrap_or(path);
        let ends = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
        match format {
            "apt" if ends(&[".deb", ".udeb"]) => Upload::Form("apt.asset"),
            "npm" if ends(&[".tgz"]) => Upload::Form("npm.asset"),
            "helm" if name != "index.yaml" => Upload::Form("helm.asset"),
            "pypi" if ends(&[".asc"]) => Upload::Unsupported,
            "pypi" if path.starts_with("packages/") => Upload::Form("pypi.asset"),
            "rubygems" if ends(&[".gem"]) => Upload::Form("rubygems.asset"),
            "nuget" => Upload::Form("nuget.asset"),
            "apt" | "npm" | "helm" | "pypi" | "rubygems" => Upload::Generated,
            "r" if name.starts_with("PACKAGES") => Upload::Generated,
            "yum" if path.split('/').any(|part| part == "repodata") && !name.contains("comps") => Upload::Generated,
            "raw" | "maven2" | "r" | "yum" => Upload::Put,
            _ => Upload::Unsupported,
        }
    }
}

/// Which Nexus has failed.
#[derive(Debug)]
pub enum CopyError {
    Source(NexusError),
    Target(NexusError),
}

/// A file that was read completely, and of which the target lacks the end. If this is dropped, the target stores nothing.
///
/// Nexus has no conditional write. So this is the last moment to check the content, and whether a user has written the path.
pub struct HeldCopy<'a> {
    /// What was read.
    pub content: Downloaded,
    /// The SHA-1 that the database of the source had for the file at that moment.
    pub stored_sha1: Option<String>,
    end: Bytes,
    pieces: mpsc::Sender<Piece>,
    request: Pin<Box<dyn Future<Output = Result<(), NexusError>> + Send + 'a>>,
}

impl HeldCopy<'_> {
    /// Sends the end of the file, so that the target stores it.
    ///
    /// - `permit`: covers the start. The caller must cancel the copy when it loses the lease.
    pub async fn finish(self, permit: Permit) -> Result<(), NexusError> {
        permit.time_or("the lease leaves no time for the upload")?;
        let Self { end, pieces, request, .. } = self;
        let send = async {
            // If the upload has ended already, `request` says why.
            drop(pieces.send(Piece { bytes: end, is_last: true }).await);
            Ok(())
        };
        tokio::try_join!(request, send).map(drop)
    }
}

impl NexusApi {
    /// Streams `REPOSITORY/PATH` from this Nexus to `target`, except for its end. The whole copy may take `within`.
    pub async fn begin_copy<'a>(
        &self,
        target: &'a NexusApi,
        (artifact, upload): (&str, Upload),
        within: Duration,
    ) -> Result<HeldCopy<'a>, CopyError> {
        let deadline = Instant::now() + within;
        let answer = self.downloads.pass_on(self.of_artifact(Method::GET, artifact)).await;
        let (status, headers, mut file) = answer.map_err(|error| CopyError::Source(error.into()))?;
        self.check_status(artifact, status, &headers, &[]).await.map_err(CopyError::Source)?;

        let envelope = Envelope::of(upload, artifact);
        let size = file.size_hint().exact().map(|size| size + (envelope.head.len() + envelope.tail.len()) as u64);
        let (pieces, rest) = mpsc::channel(1);
        let mut request = Box::pin(target.send_file(artifact.to_owned(), envelope.boundary, (rest, size), within));
        let read = async {
            let (mut digests, mut held) = (Digests::default(), BytesMut::from(envelope.head.as_bytes()));
            let mut has_begun = false;
            while let Some(frame) = timeout_at(deadline, file.frame()).await.map_err(|_| digests.bytes)? {
                let frame = frame.map_err(|_| digests.bytes)?;
                let Some(chunk) = frame.data_ref().filter(|chunk| !chunk.is_empty()) else { continue };
                if !has_begun && held.len() >= READ_AHEAD {
                    drop(pieces.send(Piece { bytes: Bytes::new(), is_last: false }).await);
                    has_begun = true;
                }
                if has_begun {
                    drop(pieces.send(Piece { bytes: held.split().freeze(), is_last: false }).await);
                }
                digests.update(chunk);
                held.extend_from_slice(chunk);
            }
            // The connection has taken all but the end then, so little time passes between the caller's checks and the write.
            drop(pieces.reserve().await);
            held.extend_from_slice(envelope.tail.as_bytes());
            Ok((digests.finish(), held.freeze()))
        };
        let (content, end) = tokio::select! {
            biased;
            ended = &mut request => {
                let why = "it came before the file was sent".into();
                return Err(CopyError::Target(ended.err().unwrap_or(NexusError::Garbled { what: artifact.into(), why })));
            }
            read = read => read.map_err(|received| CopyError::Source(NexusError::Broken { what: artifact.into(), received }))?,
        };
        Ok(HeldCopy { content, stored_sha1: sha1_in(&headers), end, pieces, request })
    }

    /// The request begins with the first piece, which is either the whole file or empty.
    ///
    /// - `boundary`: set if the pieces are those of a form.
    async fn send_file(
        &self,
        artifact: String,
        boundary: Option<String>,
        (mut rest, size): (mpsc::Receiver<Piece>, Option<u64>),
        within: Duration,
    ) -> Result<(), NexusError> {
        let body = match rest.recv().await {
            Some(Piece { bytes, is_last: true }) => bytes.into(),
            _ => reqwest::Body::wrap(Pieces { rest, size, has_ended: false }),
        };
        let target = self.endpoint.clone().within(within);
        let Some(boundary) = boundary else { return self.put(target, &artifact, body).await };
        let repository = artifact.split('/').next().unwrap_or_default();
        let request = self
            .request(Method::POST, "service/rest/v1/components", &[("repository", repository)])
            .header(CONTENT_TYPE, format!("multipart/form-data; boundary={boundary}"))
            .body(body);
        self.checked(&artifact, target.call(request, MAX_ANSWER).await?).await.map(drop)
    }
}

struct Piece {
    bytes: Bytes,
    is_last: bool,
}

/// The body of a large upload. It fails if its sender is dropped before the last piece, so that no part is stored as a whole file.
struct Pieces {
    rest: mpsc::Receiver<Piece>,
    size: Option<u64>,
    has_ended: bool,
}

impl Body for Pieces {
    type Data = Bytes;
    type Error = &'static str;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        let piece = ready!(self.rest.poll_recv(cx)).ok_or("the copy was cancelled")?;
        self.has_ended = piece.is_last;
        Poll::Ready(Some(Ok(Frame::data(piece.bytes))))
    }

    fn size_hint(&self) -> SizeHint {
        self.size.map(SizeHint::with_exact).unwrap_or_default()
    }
}

/// What stands before and after the file in its upload: nothing, or the rest of a form.
#[derive(Default)]
struct Envelope {
    boundary: Option<String>,
    head: String,
    tail: String,
}

impl Envelope {
    fn of(upload: Upload, artifact: &str) -> Self {
        let Upload::Form(field) = upload else { return Self::default() };
        // It is random, so that no file contains it.
        let boundary = uuid::Uuid::new_v4().simple().to_string();
        let name = file_name(artifact, field);
        Self {
            head: format!(
                "--{boundary}\r\nContent-Disposition: form-data; name=\"{field}\"; filename=\"{name}\"\r\n\
                 Content-Type: application/octet-stream\r\n\r\n"
            ),
            tail: format!("\r\n--{boundary}--\r\n"),
            boundary: Some(boundary),
        }
    }
}

/// The file name for a form, without characters that would end the header.
fn file_name(artifact: &str, field: &str) -> String {
    let name = artifact.rsplit('/').next().unwrap_or_default();
    let name = name.replace(|letter: char| letter.is_control() || matches!(letter, '"' | '\\'), "_");
    // The path of a NuGet package is ID/VERSION.
    if field == "nuget.asset" { format!("{name}.nupkg") } else { name }
}

#[cfg(test)]
mod tests;
