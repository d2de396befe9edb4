use std::os::unix::fs::PermissionsExt;

use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::time::Instant;

use super::*;

const SHORT: Timeouts = Timeouts {
    connect: Duration::from_millis(300),
    read: Duration::from_millis(300),
    write: Duration::from_millis(300),
};

#[tokio::test]
async fn a_missing_kubeconfig_is_named() {
    let error = fail(&Cluster::Kubeconfig("/nowhere/a.yaml".into())).await;

    assert!(error.starts_with("kubeconfig /nowhere/a.yaml cannot be read: "), "{error}");
}

#[tokio::test]
async fn a_kubeconfig_that_everybody_may_read_is_refused_with_the_remedy() {
    let (_keep, path) = kubeconfig("https://127.0.0.1:1", "{token: x}", 0o644);

    let error = fail(&Cluster::Kubeconfig(path.clone())).await;

    assert!(error.contains("(mode 644): run chmod o-rwx") && error.contains(path.to_str().unwrap()), "{error}");
}

#[tokio::test]
async fn what_check_refuses_is_refused_in_its_words() {
    let (_keep, path) = file("nonsense", 0o600);
    assert!(fail(&Cluster::Kubeconfig(path)).await.ends_with("is not a kubeconfig (line 1)"));

    let user = "{exec: {apiVersion: client.authentication.k8s.io/v1, command: aws}}";
    let (_keep, path) = kubeconfig("https://127.0.0.1:1", user, 0o600);
    let error = fail(&Cluster::Kubeconfig(path)).await;
    assert!(error.contains("logs in by a program (exec)"), "{error}");
}

#[tokio::test]
async fn what_only_shows_when_it_is_used_is_refused_with_the_remedy() {
    let server = "https://127.0.0.1:1\", certificate-authority-data: \"%";
    let (_keep, path) = kubeconfig(server, "{token: x}", 0o600);

    let error = fail(&Cluster::Kubeconfig(path)).await;

    assert!(error.contains("is not usable: try `kubectl --kubeconfig"), "{error}");
}

#[tokio::test]
async fn of_a_merged_file_the_current_context_alone_is_used() {
    let text = r#"
apiVersion: v1
kind: Config
current-context: dr
contexts:
- { name: build, context: { cluster: build, user: build } }
- { name: dr, context: { cluster: dr, user: understudy } }
clusters:
- { name: build, cluster: { server: "https://build.example.net" } }
- { name: dr, cluster: { server: "https://127.0.0.1:6443" } }
users:
- name: build
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1beta1
      args: [eks, get-token]
      command: aws
      env: null
      interactiveMode: IfAvailable
      provideClusterInfo: false
- { name: understudy, user: { token: x } }
"#;
    let (_keep, path) = file(text, 0o600);

    let config = config(&Cluster::Kubeconfig(path)).await.unwrap();

    assert_eq!(config.cluster_url.to_string(), "https://127.0.0.1:6443/");
    assert!(config.auth_info.exec.is_none() && config.auth_info.token.is_some());
}

#[test]
fn a_token_that_was_written_by_hand_ends_before_its_newline() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let token = |text: &str| {
        std::fs::write(file.path(), text).unwrap();
        let mut login = AuthInfo { token_file: Some(file.path().display().to_string()), ..AuthInfo::default() };
        take_written_token(&mut login);
        login.token.map(|token| secrecy::ExposeSecret::expose_secret(&token).to_owned())
    };

    assert_eq!(token("T0KEN\n").as_deref(), Some("T0KEN"));
    assert_eq!(token("T0KEN"), None, "the cluster renews it");
}

#[tokio::test]
async fn a_proxy_of_the_environment_is_used_except_for_hosts_in_no_proxy() {
    if std::env::var_os("HTTPS_PROXY").is_none() {
        let name = "kubernetes::tests::a_proxy_of_the_environment_is_used_except_for_hosts_in_no_proxy";
        let mut again = std::process::Command::new(std::env::current_exe().unwrap());
        let environment = [("HTTPS_PROXY", "http://127.0.0.1:1"), ("NO_PROXY", "127.0.0.1,10.2.0.0/16")];
        let output = again.args(["--exact", name]).envs(environment).output().unwrap();
        let said = String::from_utf8(output.stdout).unwrap();
        return assert!(said.contains("1 passed"), "{said}");
    }
    let proxy_to = async |server| {
        let (_keep, path) = kubeconfig(server, "{token: x}", 0o600);
        config(&Cluster::Kubeconfig(path)).await.unwrap().proxy_url
    };

    assert_eq!(proxy_to("https://10.1.0.1:6443").await, Some("http://127.0.0.1:1/".parse().unwrap()));
    assert_eq!(proxy_to("https://10.2.0.1:6443").await, None);
}

#[tokio::test]
async fn a_proxy_of_the_kubeconfig_is_asked_for_the_server() {
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = format!("http://api.gz.example.net:6443\", proxy-url: \"http://u:p@{}", proxy.local_addr().unwrap());
    let (_keep, path) = kubeconfig(&server, "{token: x}", 0o600);
    let client = client(&Cluster::Kubeconfig(path), SHORT).await.unwrap();
    let asked = tokio::spawn(async move {
        let (mut socket, _) = proxy.accept().await.unwrap();
        let mut asked = Vec::new();
        let secret = r#"{"kind":"Secret","apiVersion":"v1","metadata":{"name":"a"}}"#;
        let found = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{secret}", secret.len());
        for answer in ["HTTP/1.1 200 Connection established\r\n\r\n", &found] {
            let mut text = [0; 4096];
            let read = socket.read(&mut text).await.unwrap();
            asked.push(String::from_utf8_lossy(&text[..read]).into_owned());
            socket.write_all(answer.as_bytes()).await.unwrap();
        }
        asked
    });

    let secret = Api::<Secret>::namespaced(client, "n").get("a").await.unwrap();

    assert_eq!(secret.metadata.name.as_deref(), Some("a"));
    let asked = asked.await.unwrap();
    assert!(asked[0].starts_with("CONNECT api.gz.example.net:6443 ") && asked[0].contains("Basic dTpw"), "{asked:?}");
    assert!(asked[1].starts_with("GET /api/v1/namespaces/n/secrets/a "), "{asked:?}");
}

#[tokio::test]
async fn outside_of_a_pod_in_cluster_says_so() {
    assert!(fail(&Cluster::InCluster(true)).await.contains("no service account of a pod found"));
    assert!(fail(&Cluster::InCluster(false)).await.contains("in_cluster is false"));
}

#[tokio::test]
async fn a_server_that_takes_the_connection_and_is_silent_is_given_up() {
    let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client_of(&server).await;
    let began = Instant::now();

    let answer = Api::<Secret>::namespaced(client, "n").get("a").await;

    assert!(answer.is_err());
    assert!(began.elapsed() < Duration::from_secs(3), "{:?}", began.elapsed());
}

#[tokio::test]
async fn a_refusal_for_now_is_not_repeated_by_kube() {
    let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client_of(&server).await;
    let count = tokio::spawn(async move {
        let mut asked = 0;
        while let Ok(Ok((mut socket, _))) = tokio::time::timeout(Duration::from_millis(400), server.accept()).await {
            asked += 1;
            let mut text = [0; 4096];
            let _ = socket.read(&mut text).await;
            let answer = "HTTP/1.1 503 Busy\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
            let _ = socket.write_all(answer.as_bytes()).await;
        }
        asked
    });

    let answer = Api::<Secret>::namespaced(client, "n").get("a").await;

    assert!(answer.is_err());
    assert_eq!(count.await.unwrap(), 1);
}

#[tokio::test]
async fn an_answer_without_an_end_is_cut_off() {
    let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client_of(&server).await;
    let pump = tokio::spawn(async move {
        let (mut socket, _) = server.accept().await.unwrap();
        let mut text = [0; 4096];
        let _ = socket.read(&mut text).await;
        let head = "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\n\r\n";
        let _ = socket.write_all(head.as_bytes()).await;
        let mut sent = 0usize;
        let chunk = vec![b' '; 1024 * 1024];
        while socket.write_all(&chunk).await.is_ok() {
            sent += chunk.len();
        }
        sent
    });

    let answer = Api::<Secret>::namespaced(client, "n").get("a").await;

    assert!(answer.is_err());
    // The kernel's buffers accept more than our limit.
    assert!(pump.await.unwrap() < MAX_ANSWER + 16 * 1024 * 1024);
}

async fn fail(cluster: &Cluster) -> String {
    match client(cluster, SHORT).await {
        Ok(_) => panic!("a client was made"),
        Err(error) => error.to_string(),
    }
}

async fn client_of(server: &TcpListener) -> kube::Client {
    let (_keep, path) = kubeconfig(&format!("http://{}", server.local_addr().unwrap()), "{token: x}", 0o600);
    client(&Cluster::Kubeconfig(path), SHORT).await.unwrap()
}

fn kubeconfig(server: &str, user: &str, mode: u32) -> (tempfile::TempDir, PathBuf) {
    let text = format!(
        "apiVersion: v1\nkind: Config\nclusters: [{{name: c, cluster: {{server: \"{server}\"}}}}]\n\
         users: [{{name: u, user: {user}}}]\ncontexts: [{{name: x, context: {{cluster: c, user: u}}}}]\ncurrent-context: x\n"
    );
    file(&text, mode)
}

fn file(text: &str, mode: u32) -> (tempfile::TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("kubeconfig");
    std::fs::write(&path, text).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
    (directory, path)
}
