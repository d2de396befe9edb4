//! A client that is made again when its kubeconfig, or a file that this names, has changed. Every clone of it follows. It never
//! follows to another server.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use http::Request;
use kube::client::Body;
use tokio::sync::Mutex;
use understudy_config::Cluster;

use super::{KubeClientError, Timeouts, build, config, credentials};
use crate::files::FileVersions;

struct Renewing {
    path: PathBuf,
    timeouts: Timeouts,
    address: Option<[Option<String>; 3]>,
    current: Mutex<(FileVersions, kube::Client)>,
}

pub(super) async fn client(path: &Path, timeouts: Timeouts) -> Result<kube::Client, KubeClientError> {
    let versions = FileVersions::of(credentials::files(path));
    let first = read(path, timeouts).await?;
    let namespace = first.default_namespace().to_owned();
    let renewing = Arc::new(Renewing {
        path: path.to_owned(),
        timeouts,
        address: credentials::address(path),
        current: Mutex::new((versions, first)),
    });
    let send = move |request: Request<Body>| {
        let renewing = renewing.clone();
        async move { renewing.client().await.send(request).await }
    };
    Ok(kube::Client::new(tower::service_fn(send), namespace))
}

impl Renewing {
    async fn client(&self) -> kube::Client {
        let (versions, client) = &mut *self.current.lock().await;
        if versions.have_changed() {
            let now = FileVersions::of(credentials::files(&self.path));
            // Files that are half renewed are read again when the other half changes. The daemon alerts if they stay unusable.
            if let Ok(renewed) = read(&self.path, self.timeouts).await
                && credentials::address(&self.path) == self.address
            {
                *client = renewed;
            }
            *versions = now;
        }
        client.clone()
    }
}

async fn read(path: &Path, timeouts: Timeouts) -> Result<kube::Client, KubeClientError> {
    build(config(&Cluster::Kubeconfig(path.to_owned())).await?, timeouts)
}
