//! Copies a file from one Nexus to another, with the upload method of its repository format. Start reading at
//! [`Upload::of`].
//!
//! # Source
//! `service/rest/v1/formats/upload-specs` of Nexus. `docs/compatibility.md` says which formats were tried.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use http::header::CONTENT_TYPE;
use http_body_util::BodyExt;
use hyper::body::{Body, Frame, SizeHint};
use tokio::sync::oneshot;

use super::{Downloaded, FileInfo, NexusApi, NexusError};
use crate::http::MAX_ANSWER;
use crate::permit::Permit;

/// More than one read of a connection returns.
const HELD_BACK: u64 = 1 << 20;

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

impl NexusApi {
    /// Streams `REPOSITORY/PATH` from this Nexus to `other`, within `within`. Returns false if a user has written that path meanwhile.
    ///
    /// Nexus has no conditional write. So the end of the file is held back until `other` has shown that it still has `replaced`.
    ///
    /// - `content`: its size and digest, from an earlier download.
    /// - `permit`: covers the start. The caller must cancel the copy when it loses the lease.
    pub async fn copy_to(
        &self,
        (other, replaced): (&NexusApi, Option<&FileInfo>),
        artifact: &str,
        (upload, content): (Upload, &Downloaded),
        within: Duration,
        permit: Permit,
    ) -> Result<bool, NexusError> {
        permit.time_or("the lease leaves no time for the upload")?;
        let source = self.downloads.clone().within(within);
        let (status, headers, file) = source.pass_on(self.of_artifact(Method::GET, artifact)).await?;
        self.check_status(artifact, status, &headers, &[]).await?;
        let ((is_near_end, near_end), (may_end, held)) = (oneshot::channel(), oneshot::channel());
        let body = HeldBack { file, left: content.bytes, is_near_end: Some(is_near_end), held: Some(held) };
        let until_changed = async {
            if near_end.await.is_ok() && other.known(artifact).await?.as_ref() != replaced {
                return Ok(false);
            }
            may_end.send(()).ok();
            std::future::pending().await
        };
        tokio::select! {
            biased;
            changed = until_changed => changed,
            sent = other.send_file(artifact, (upload, content), reqwest::Body::wrap(body), within) => sent.map(|()| true),
        }
    }

    async fn send_file(
        &self,
        artifact: &str,
        (upload, content): (Upload, &Downloaded),
        body: reqwest::Body,
        within: Duration,
    ) -> Result<(), NexusError> {
        let target = self.endpoint.clone().within(within);
        let Upload::Form(field) = upload else { return self.put(target, artifact, body).await };
        let repository = artifact.split('/').next().unwrap_or_default();
        // The digest is a safe multipart boundary: no file contains its own digest.
        let boundary = &content.sha256;
        let request = self
            .request(Method::POST, "service/rest/v1/components", &[("repository", repository)])
            .header(CONTENT_TYPE, format!("multipart/form-data; boundary={boundary}"))
            .body(form(body, content, field, &file_name(artifact, field)));
        self.checked(artifact, target.call(request, MAX_ANSWER).await?).await.map(drop)
    }
}

/// A file whose last [`HELD_BACK`] bytes wait for `held`. If its sender is dropped, the upload breaks off, and Nexus stores nothing.
struct HeldBack {
    file: reqwest::Body,
    left: u64,
    is_near_end: Option<oneshot::Sender<()>>,
    held: Option<oneshot::Receiver<()>>,
}

impl Body for HeldBack {
    type Data = Bytes;
    type Error = Box<dyn std::error::Error + Send + Sync>;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let Self { file, left, is_near_end, held } = self.get_mut();
        if let Some(waiting) = held.as_mut().filter(|_| *left <= HELD_BACK) {
            is_near_end.take().map(|sender| sender.send(()));
            let answer = ready!(Pin::new(waiting).poll(cx));
            *held = None;
            answer?;
        }
        let frame = ready!(Pin::new(file).poll_frame(cx)).transpose()?;
        *left = left.saturating_sub(frame.as_ref().and_then(Frame::data_ref).map_or(0, |data| data.len() as u64));
        Poll::Ready(frame.map(Ok))
    }

    fn size_hint(&self) -> SizeHint {
        self.file.size_hint()
    }
}

/// `file` as the only field of a form.
fn form(file: reqwest::Body, content: &Downloaded, field: &str, name: &str) -> reqwest::Body {
    let boundary = &content.sha256;
    let mut head = format!(
        "--{boundary}\r\nContent-Disposition: form-data; name=\"{field}\"; filename=\"{name}\"\r\n\
         Content-Type: application/octet-stream\r\n\r\n"
    );
    let mut tail = format!("\r\n--{boundary}--\r\n");
    let mut left = content.bytes;
    reqwest::Body::wrap(file.map_frame(move |frame| {
        frame.map_data(|data| {
            left = left.saturating_sub(data.len() as u64);
            let tail = if left == 0 { std::mem::take(&mut tail) } else { String::new() };
            Bytes::from([std::mem::take(&mut head).as_bytes(), &data, tail.as_bytes()].concat())
        })
    }))
}

/// The file name for a form, without characters that would end the header.
fn file_name(artifact: &str, field: &str) -> String {
    let name = artifact.rsplit('/').next().unwrap_or_default();
    let name = name.replace(|letter: char| letter.is_control() || matches!(letter, '"' | '\\'), "_");
    // The path of a NuGet package is ID/VERSION.
    if field == "nuget.asset" { format!("{name}.nupkg") } else { name }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packages_are_uploaded_and_their_indexes_are_left_to_nexus() {
        for (format, package, upload, index) in [
            ("apt", "pool/a/a_1_all.deb", Upload::Form("apt.asset"), "dists/stable/InRelease"),
            ("npm", "@s/a/-/a-1.0.0.tgz", Upload::Form("npm.asset"), "@s/a"),
            ("helm", "a-1.0.0.tgz", Upload::Form("helm.asset"), "index.yaml"),
            ("pypi", "packages/a/1/a-1.tar.gz", Upload::Form("pypi.asset"), "simple/a/"),
            ("yum", "8/a-1.noarch.rpm", Upload::Put, "8/repodata/repomd.xml"),
        ] {
            assert_eq!((Upload::of(format, package), Upload::of(format, index)), (upload, Upload::Generated));
        }
        assert_eq!(Upload::of("docker", "v2/a/manifests/latest"), Upload::Unsupported);
    }

    #[tokio::test]
    async fn a_form_holds_the_file_and_its_name_stays_in_its_header() {
        let content = Downloaded { bytes: 5, sha256: "ab".into(), sha1: String::new() };

        let body = form("bytes".into(), &content, "apt.asset", &file_name("r/pool/a\"\r\nb.deb", "apt.asset"));

        let expected = "--ab\r\nContent-Disposition: form-data; name=\"apt.asset\"; filename=\"a___b.deb\"\r\n\
                        Content-Type: application/octet-stream\r\n\r\nbytes\r\n--ab--\r\n";
        assert_eq!(body.collect().await.unwrap().to_bytes(), expected);
    }
}
