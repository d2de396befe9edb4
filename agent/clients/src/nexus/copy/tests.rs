use axum::Router;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::routing::{get, post};

use super::*;

const WITHIN: Duration = Duration::from_secs(60);
const LARGE: usize = (3 << 20) + 5;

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
async fn a_file_of_any_size_arrives_whole_also_if_its_length_is_not_announced() {
    let mut nexus = Server::start().await;
    for size in [0, 1, READ_AHEAD, READ_AHEAD + 1, LARGE] {
        for path in [format!("sized/{size}"), format!("chunked/{size}")] {
            let copy = nexus.begin(&path, Upload::Put).await.unwrap();
            assert_eq!(copy.content, nexus.api.download(&path, u64::MAX).await.unwrap());
            copy.finish(permit()).await.unwrap();

            assert!(nexus.uploads.recv().await.unwrap().1 == Some(content(size)), "{path}");
        }
    }
}

#[tokio::test]
async fn a_copy_that_is_dropped_or_whose_source_breaks_is_never_a_complete_upload() {
    let mut nexus = Server::start().await;
    for (kind, upload) in [("sized", Upload::Put), ("chunked", Upload::Put), ("chunked", Upload::Form("apt.asset"))] {
        drop(nexus.begin(&format!("{kind}/{LARGE}"), upload).await.unwrap());

        assert!(nexus.uploads.recv().await.unwrap().1.is_none(), "{kind}");
    }
    let error = nexus.begin(&format!("broken/{}", 8 * LARGE), Upload::Put).await.err();

    assert!(matches!(error, Some(CopyError::Source(NexusError::Broken { .. }))), "{error:?}");
    assert!(nexus.uploads.recv().await.unwrap().1.is_none());
}

#[tokio::test]
async fn a_copy_is_not_finished_with_a_permit_that_has_expired() {
    let mut nexus = Server::start().await;
    let path = format!("sized/{LARGE}");

    let finished = nexus.begin(&path, Upload::Put).await.unwrap().finish(Permit::until(Instant::now())).await;

    assert!(matches!(finished, Err(NexusError::NoPermit(_))), "{finished:?}");
    assert!(nexus.uploads.recv().await.unwrap().1.is_none());
}

#[tokio::test]
async fn a_form_holds_the_file_and_its_name_stays_in_its_header() {
    let mut nexus = Server::start().await;
    assert_eq!(file_name("r/pool/a\"\r\nb.deb", "apt.asset"), "a___b.deb");
    for size in [5, LARGE] {
        nexus.begin(&format!("sized/{size}"), Upload::Form("apt.asset")).await.unwrap().finish(permit()).await.unwrap();

        let (headers, body) = nexus.uploads.recv().await.unwrap();
        let boundary = headers[CONTENT_TYPE].to_str().unwrap().split_once("boundary=").unwrap().1;
        let head = format!(
            "--{boundary}\r\nContent-Disposition: form-data; name=\"apt.asset\"; filename=\"{size}\"\r\n\
             Content-Type: application/octet-stream\r\n\r\n"
        );
        let form = [head.as_bytes(), &content(size), format!("\r\n--{boundary}--\r\n").as_bytes()].concat();
        assert!(body.unwrap() == form, "{size}");
    }
}

fn permit() -> Permit {
    Permit::until(Instant::now() + WITHIN)
}

fn content(size: usize) -> Bytes {
    (0..=250).cycle().take(size).collect()
}

/// The headers of an upload, and its body unless it was broken off.
type Received = (HeaderMap, Option<Bytes>);

/// Source and target in one. It serves `sized/BYTES`, `chunked/BYTES` and `broken/BYTES`.
struct Server {
    api: NexusApi,
    uploads: mpsc::UnboundedReceiver<Received>,
}

impl Server {
    async fn start() -> Self {
        let download = async |Path((kind, size)): Path<(String, usize)>| {
            if kind == "sized" {
                return axum::body::Body::from(content(size));
            }
            let end = (kind == "broken").then_some(Err("the blob is gone"));
            axum::body::Body::from_stream(futures::stream::iter([Ok(content(size))].into_iter().chain(end)))
        };
        let upload = async |State(uploads): State<mpsc::UnboundedSender<Received>>,
                            headers: HeaderMap,
                            body: axum::body::Body| {
            uploads.send((headers, axum::body::to_bytes(body, usize::MAX).await.ok())).unwrap();
        };
        let (sender, uploads) = mpsc::unbounded_channel();
        let router = Router::new()
            .route("/repository/{kind}/{size}", get(download).put(upload))
            .route("/service/rest/v1/components", post(upload))
            .with_state(sender);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let place = serde_json::json!({ "url": format!("http://{}", listener.local_addr().unwrap()) });
        tokio::spawn(async { axum::serve(listener, router).await });
        Self { api: NexusApi::open(&serde_json::from_value(place).unwrap(), None).await.unwrap(), uploads }
    }

    async fn begin<'a>(&'a self, path: &'a str, upload: Upload) -> Result<HeldCopy<'a>, CopyError> {
        self.api.begin_copy(&self.api, (path, upload), WITHIN).await
    }
}
