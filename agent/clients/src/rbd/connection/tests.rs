//! Who answers a reading: the connection, or the program. `tests/run conformance` compares their answers on real Ceph.

use super::*;

const WITHIN: Duration = Duration::from_secs(60);

#[tokio::test]
async fn a_reading_starts_no_program_once_the_connection_is_ready() {
    let site = Site::connected(r#"printf '{"n":%s,"out":"[\\"connection\\"]"}\n' "$n""#, "exit 99").await;

    assert_eq!(site.cli(WITHIN).list("rbd").await.unwrap(), ["connection"]);
    assert_eq!(site.cli(WITHIN).list("rbd").await.unwrap(), ["connection"]);
}

#[tokio::test]
async fn the_program_answers_if_the_connection_fails_ends_or_prints_something_else() {
    for reply in [r#"printf '{"n":%s,"error":108}\n' "$n""#, "exit 1", "echo nonsense"] {
        let site = Site::connected(reply, r#"echo '["program"]'"#).await;

        assert_eq!(site.cli(WITHIN).list("rbd").await.unwrap(), ["program"], "{reply}");
        site.until_connected(false).await;
    }
}

#[tokio::test]
async fn a_connection_that_hangs_is_not_taken_for_a_silent_cluster() {
    let site = Site::connected(":", r#"echo '["program"]'"#).await;

    assert_eq!(site.cli(Duration::from_secs(6)).list("rbd").await.unwrap(), ["program"]);
    let next = timeout(WITHIN, site.cli(WITHIN * 60).list("rbd")).await;
    assert_eq!(next.unwrap().unwrap(), ["program"]);
}

#[tokio::test]
async fn a_slow_connection_is_used_again_once_it_has_answered() {
    let reply = r#"until [ -e "${0%/*}/go" ]; do :; done; printf '{"n":%s,"out":"[\\"connection\\"]"}\n' "$n""#;
    let site = Site::connected(reply, r#"echo '["program"]'"#).await;
    let (connection, _) = site.cli(WITHIN).connection().unwrap();
    assert_eq!(site.cli(Duration::from_secs(6)).list("rbd").await.unwrap(), ["program"]);

    std::fs::write(site.folder.path().join("go"), "").unwrap();
    until(|| locked(&connection.state).overdue == 0).await;

    assert_eq!(site.cli(WITHIN).list("rbd").await.unwrap(), ["connection"]);
}

#[tokio::test]
async fn the_cause_of_a_dropped_connection_is_kept_for_the_log() {
    let site = Site::connected(r#"printf '{"n":%s,"error":13,"why":"no right"}\n' "$n""#, "echo '[]'").await;
    let (connection, _) = site.cli(WITHIN).connection().unwrap();

    site.cli(WITHIN).list("rbd").await.unwrap();
    site.until_connected(false).await;

    assert!(locked(&connection.state).problem.as_ref().unwrap().ends_with(": no right"));
}

#[tokio::test]
async fn a_silent_cluster_is_silent_both_ways_and_the_next_program_gets_all_its_time() {
    let site = Site::connected(":", "exec sleep 600").await;

    assert!(site.cli(Duration::from_millis(300)).list("rbd").await.unwrap_err().is_silence());
    assert!(CONNECTIONS.of(&site.cli(WITHIN)).distrusted.borrow().ends_with("no answer"));
    site.until_connected(false).await;
}

#[tokio::test]
async fn an_error_has_the_words_of_the_program_and_keeps_the_connection() {
    let site = Site::connected(r#"printf '{"n":%s,"error":2}\n' "$n""#, "echo 'no such image' >&2; exit 2").await;
    let image = "rbd/data".into();

    assert!(site.cli(WITHIN).info(&image).await.unwrap_err().to_string().ends_with("no such image"));
    assert_eq!(site.cli(WITHIN).metadata(&image, "key").await.unwrap(), None);
    assert!(site.cli(WITHIN).connection().is_some());
}

#[tokio::test]
async fn a_connection_does_not_prove_that_a_writer_can_start() {
    let site =
        Site::connected(r#"printf '{"n":%s,"out":"{\\"objects\\":1,\\"features\\":[]}"}\n' "$n""#, "exit 99").await;
    let (cli, name) = (site.cli(WITHIN), &"rbd/data".into());
    let image = crate::rbd::objects::Image { name, info: &cli.info(name).await.unwrap() };

    assert!(!cli.access(image).await.unwrap().has_helper());
}

#[tokio::test]
async fn a_connection_to_another_cluster_is_never_used() {
    let site = Site::started("other", "exit 1", "exit 99");
    let connection = CONNECTIONS.of(&site.cli(WITHIN));

    until(|| locked(&connection.state).problem.is_some()).await;

    assert!(locked(&connection.state).problem.as_ref().unwrap().contains("does not find the image"));
    assert!(site.cli(WITHIN).connection().is_none());
}

#[tokio::test]
async fn a_snapshot_starts_no_program_and_a_refusal_is_not_repeated() {
    for (reply, code) in [(r#"\"out\":\"null\""#, 0), (r#"\"error\":17"#, 17)] {
        let site = Site::connected(&format!(r#"echo "{{\"n\":$n,{reply}}}""#), "exit 99").await;

        assert_eq!(site.snapshot().await.unwrap().exit, Exit::Code(code));
        assert!(site.cli(WITHIN).connection().is_some());
    }
}

#[tokio::test]
async fn a_blocklisted_connection_leaves_the_snapshot_to_the_program_and_a_lost_answer_does_not() {
    let blocked = Site::connected(r#"printf '{"n":%s,"error":108}\n' "$n""#, "exit 99").await;
    let crashed = Site::connected("exit 139", "exit 99").await;

    assert_eq!(blocked.snapshot().await.unwrap().exit, Exit::Code(99));
    assert!(!crashed.snapshot().await.unwrap_err().nothing_was_run());
}

/// The connection writes its process id when it gets a request, and answers once the file `go` exists.
const WAITS: &str =
    r#"cd "${0%/*}"; echo $$ >new; mv new pid; until [ -e go ]; do :; done; printf '{"n":%s,"out":"null"}\n' "$n""#;

#[tokio::test]
async fn a_cancelled_snapshot_kills_the_connection() {
    let site = Site::connected(WAITS, "exit 99").await;
    let pid = site.folder.path().join("pid");

    tokio::select! {
        _ = site.snapshot() => panic!("it has not been answered"),
        () = until(|| pid.exists()) => {}
    }

    let stat = format!("/proc/{}/stat", std::fs::read_to_string(pid).unwrap().trim());
    until(|| std::fs::read_to_string(&stat).map_or(true, |stat| stat.contains(") Z "))).await;
}

#[tokio::test]
async fn a_connection_that_fails_a_reading_finishes_its_snapshot_first() {
    let site = Site::connected(WAITS, "exit 99").await;
    let (connection, _) = site.cli(WITHIN).connection().unwrap();
    let fail_a_reading = async {
        until(|| site.folder.path().join("pid").exists()).await;
        connection.distrust("a reading", None);
        site.until_connected(false).await;
        std::fs::write(site.folder.path().join("go"), "").unwrap();
    };

    let (ended, ()) = tokio::join!(site.snapshot(), fail_a_reading);

    assert_eq!(ended.unwrap().exit, Exit::SUCCESS);
}

#[tokio::test]
async fn a_snapshot_whose_permit_ends_while_it_waits_for_its_turn_is_not_taken() {
    let site = Site::connected(r#"printf '{"n":%s,"out":"null"}\n' "$n""#, "exit 0").await;
    let (connection, _) = site.cli(WITHIN).connection().unwrap();
    let turn = connection.changing.lock().await;
    let permit = crate::permit::Permit::until(Instant::now() + WITHIN).begun_within(WITHIN / 4);
    let (snapshot, _) = site.cli(WITHIN).take_snapshot("rbd/data@point").supervised(permit).unwrap();
    let mut snapshot = std::pin::pin!(snapshot);
    assert!(futures::poll!(&mut snapshot).is_pending());

    tokio::time::pause();
    tokio::time::advance(WITHIN / 3).await;
    tokio::time::resume();
    drop(turn);

    assert!(matches!(snapshot.await, Err(crate::process::CallError::NotStarted { .. })));
}

#[tokio::test]
async fn a_snapshot_whose_connection_fails_after_the_end_of_its_permit_has_an_unknown_result() {
    let site = Site::connected(&WAITS.replace(r#""out":"null""#, r#""error":108"#), "exit 0").await;
    let permit = crate::permit::Permit::until(Instant::now() + WITHIN).begun_within(WITHIN / 4);
    let (snapshot, _) = site.cli(WITHIN).take_snapshot("rbd/data@point").supervised(permit).unwrap();
    let fail_late = async {
        until(|| site.folder.path().join("pid").exists()).await;
        tokio::time::pause();
        tokio::time::advance(WITHIN / 3).await;
        tokio::time::resume();
        std::fs::write(site.folder.path().join("go"), "").unwrap();
    };

    let (ended, ()) = tokio::join!(snapshot, fail_late);

    assert!(matches!(ended, Err(crate::process::CallError::Lost { .. })));
}

struct Site {
    rbd: Vec<String>,
    folder: tempfile::TempDir,
}

impl Site {
    async fn connected(reply: &str, rbd: &str) -> Self {
        let site = Self::started("10ab", reply, rbd);
        site.until_connected(true).await;
        site
    }

    /// The connection finds this `id`. Then it runs `reply` for each request, with its number in `$n`.
    fn started(id: &str, reply: &str, rbd: &str) -> Self {
        keep_connections();
        let folder = tempfile::tempdir().unwrap();
        let first = json!({ "out": json!({ "id": id, "objects": 1, "features": [] }).to_string() });
        let python = format!(
            "read -r _; read -r _; printf '%s\\n' '{first}'; n=1; while read -r _; do {reply}; n=$((n + 1)); done"
        );
        for (name, script) in [("rbd", rbd), ("python3", &python)] {
            // By a child: a file that this process writes may stay open in another test's child, and is then "busy".
            let write = ["-c", r#"printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod 700 "$0""#, name, script];
            assert!(std::process::Command::new("sh").args(write).current_dir(&folder).status().unwrap().success());
        }
        let site = Self { rbd: vec![folder.path().join("rbd").display().to_string()], folder };
        site.cli(WITHIN).connect(&"rbd/data".into(), "10ab");
        site
    }

    fn cli(&self, within: Duration) -> Cli<'_> {
        Cli::of_rbd(&self.rbd, within)
    }

    async fn snapshot(&self) -> Result<Answer, crate::process::CallError> {
        let permit = crate::permit::Permit::until(Instant::now() + WITHIN);
        self.cli(WITHIN).take_snapshot("rbd/data@point").supervised(permit).unwrap().0.await
    }

    async fn until_connected(&self, wanted: bool) {
        until(|| self.cli(WITHIN).connection().is_some() == wanted).await;
    }
}

async fn until(holds: impl Fn() -> bool) {
    let reached = async {
        while !holds() {
            tokio::task::yield_now().await;
        }
    };
    timeout(WITHIN / 2, reached).await.unwrap();
}
