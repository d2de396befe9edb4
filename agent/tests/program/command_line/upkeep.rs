//! What a daemon meets in years: changed settings, credentials that are renewed or expire, and proxies.

use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;

use super::*;

/// A watchdog with this one pair.
fn watching(pair: &str, more: &str) -> Place {
    let place = Place::new("");
    let state = place.state();
    let text =
        format!("state: {{ file: {} }}\nnotify: [{{ command: [/bin/true] }}]\npairs: [{pair}]\n{more}", path(&state));
    fs::write(&place.config, text).unwrap();
    place
}

fn write_secret(place: &Place, name: &str, text: &str) {
    let new = place.dir.path().join("new");
    fs::write(&new, text).unwrap();
    fs::set_permissions(&new, fs::Permissions::from_mode(0o600)).unwrap();
    fs::rename(new, place.dir.path().join(name)).unwrap();
}

/// A server that answers 200 to a request whose head contains `wanted`, and 401 to any other. It accepts every CONNECT, and then
/// plays the server behind the tunnel.
fn server(wanted: &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.5:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut lines = BufReader::new(stream.try_clone().unwrap()).lines().map_while(Result::ok);
            let mut head = || lines.by_ref().take_while(|line| !line.is_empty()).collect::<String>();
            let mut request = head();
            if request.starts_with("CONNECT") && stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").is_ok() {
                request += &head();
            }
            let status = if request.contains(wanted) { "200 OK" } else { "401 Unauthorized" };
            let _closed = write!(stream, "HTTP/1.1 {status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
        }
    });
    address
}

fn until_probe_is(place: &Place, state: &str) {
    place.until(|| {
        place.json(&["status", "--json"])["view"]["pairs"][0]["signals"][0]["state"].to_string().contains(state)
    });
}

fn status_at_socket(place: &Place) -> String {
    text(&understudy(&["status", "--socket", path(&place.state().join("understudy.sock"))]))
}

#[test]
fn a_refused_heartbeat_shows_in_preflight_notify_test_and_status_until_it_is_taken() {
    let server = server("/right");
    let settings = |path: &str| format!("heartbeat: {{ url: 'http://{server}/{path}', every: 1s }}");
    let place = watching(&format!("'http://{server}/right'"), &settings("wrong"));
    let said = |arguments: &[&str]| text(&understudy(&[arguments, &["--config", path(&place.config)]].concat()));

    let (preflight, test) = (said(&["preflight"]), said(&["notify", "test"]));
    let _daemon = place.start();
    place.until(|| status_at_socket(&place).contains("HEARTBEAT FAILED"));
    fs::write(&place.config, fs::read_to_string(&place.config).unwrap().replace("/wrong", "/right")).unwrap();
    said(&["reload"]);

    place.until(|| !status_at_socket(&place).contains("HEARTBEAT FAILED"));
    for (text, state) in [(preflight, "warning"), (test, "FAILED")] {
        let is_told = |line: &str| line.contains(state) && line.contains("answered a heartbeat with 401");
        assert!(text.lines().any(is_told) && !text.contains("/wrong"), "{text}");
    }
}

#[test]
fn a_refused_reload_fails_and_is_an_alert_until_the_settings_are_right() {
    let place = Place::new("");
    let _daemon = place.start();
    let good = fs::read_to_string(&place.config).unwrap();

    fs::write(&place.config, good.replace("site: standby-b", "site: elsewhere")).unwrap();
    let refused = place.understudy(&["reload"]);
    assert!(code(&refused) == REFUSED && errors(&refused).contains("restart"), "{}", errors(&refused));
    place.until(|| status_at_socket(&place).contains("ALERT settings"));

    fs::write(&place.config, good.replace("hold_down: 30s", "hold_down: [")).unwrap();
    assert_eq!(code(&place.understudy(&["reload"])), REFUSED, "the daemon is found despite the mistake");

    fs::write(&place.config, good.replace("hold_down: 30s", "hold_down: 40s")).unwrap();
    assert_eq!(code(&place.understudy(&["reload"])), DONE);
    place.until(|| !status_at_socket(&place).contains("ALERT settings"));
}

#[test]
fn a_probe_uses_a_password_that_was_renewed_on_disk() {
    // "me:new" in Base64.
    let address = server("bWU6bmV3");
    let place =
        watching(&format!("{{ url: 'http://{address}/', user: me, password: 'file:password', period: 500ms }}"), "");
    write_secret(&place, "password", "old");
    let _daemon = place.start();
    until_probe_is(&place, "unauthorized");

    write_secret(&place, "password", "new");

    until_probe_is(&place, "\"up\"");
}

#[test]
fn a_token_that_has_expired_is_a_warning_of_check_and_an_alert_until_it_is_renewed() {
    let place = watching(&format!("{{ url: 'http://{}/', user: me, password: 'file:token' }}", server("")), "");
    // Its claims are {"exp":1000000000}.
    write_secret(&place, "token", "e30.eyJleHAiOjEwMDAwMDAwMDB9.c2ln");
    assert!(text(&place.understudy(&["check"])).contains("has expired at 2001-09-09"));
    let _daemon = place.start();
    place.until(|| status_at_socket(&place).contains("ALERT credentials"));

    write_secret(&place, "token", "one that does not expire");

    place.until(|| !status_at_socket(&place).contains("ALERT credentials"));
}

#[test]
fn a_probe_goes_through_the_proxy_that_it_names() {
    let proxy = server("wiki.invalid");
    let place = watching(&format!("{{ url: 'http://wiki.invalid/', proxy: 'http://{proxy}', period: 500ms }}"), "");

    let _daemon = place.start();

    until_probe_is(&place, "\"up\"");
}

#[test]
fn a_url_that_is_a_secret_is_never_printed() {
    let place = watching("{ url: 'http://127.0.0.3:9/' }", "heartbeat: { url: 'file:ping', every: 1s }");
    write_secret(&place, "ping", "http://127.0.0.4:9/ping/s3cret");

    let explained = place.understudy(&["check", "--explain"]);
    let _daemon = place.start();
    place.until(|| place.log().contains("heartbeat"));

    assert_eq!(code(&explained), DONE, "{}", errors(&explained));
    assert!(!(text(&explained) + &place.log() + &status_at_socket(&place)).contains("s3cret"));
}

#[test]
fn check_fails_on_a_file_that_the_daemons_user_cannot_read() {
    let place = watching("{ url: 'http://127.0.0.3:9/', user: me, password: 'file:password' }", "");
    write_secret(&place, "password", "only for root");
    assert_eq!(code(&place.understudy(&["check"])), DONE);

    if rustix::process::geteuid().is_root() {
        fs::set_permissions(place.dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
        fs::create_dir(place.state()).unwrap();
        std::os::unix::fs::chown(place.state(), Some(65534), Some(65534)).unwrap();
    } else {
        fs::set_permissions(place.dir.path().join("password"), fs::Permissions::from_mode(0o200)).unwrap();
    }

    let checked = place.understudy(&["check"]);
    let output = text(&checked) + &errors(&checked);
    assert!(code(&checked) == USAGE && output.contains("password cannot be read"), "{output}");
}

#[test]
fn check_warns_of_a_kubeconfig_that_leads_through_a_cluster_manager() {
    let place = with_a_cluster();

    let warns = ["", "/k8s/clusters/c-1"].map(|cluster| {
        write_kubeconfig(&place, &format!("https://127.0.0.6:9{cluster}"));
        let checked = place.understudy(&["check"]);
        (text(&checked) + &errors(&checked)).contains("leads through a cluster manager")
    });

    assert_eq!(warns, [false, true]);
}

/// A pair that also probes the API server of `gz.kubeconfig`.
fn with_a_cluster() -> Place {
    let place = Place::new("");
    let probe = "    probes:\n      - { name: api, kubernetes: primary, period: 500ms, timeout: 400ms }\n";
    let settings = fs::read_to_string(&place.config).unwrap().replace("    probes:\n", probe);
    let clusters = format!("clusters: {{ primary: {{ kubeconfig: {}/gz.kubeconfig }} }}", path(place.dir.path()));
    fs::write(&place.config, settings + &clusters).unwrap();
    place
}

fn write_kubeconfig(place: &Place, server: &str) {
    let kubeconfig = format!(
        "current-context: a\ncontexts: [{{ name: a, context: {{ cluster: a, user: a }} }}]\nusers: [{{ name: a, user: {{ token: t }} }}]\n\
         clusters: [{{ name: a, cluster: {{ server: '{server}' }} }}]\n"
    );
    write_secret(place, "gz.kubeconfig", &kubeconfig);
}

#[test]
fn a_kubeconfig_that_leads_elsewhere_is_an_alert_and_is_not_followed() {
    let place = with_a_cluster();
    write_kubeconfig(&place, &format!("http://{}", server("never")));
    let _daemon = place.start();
    until_probe_is(&place, "unauthorized");

    write_kubeconfig(&place, "http://127.0.0.6:9");

    place.until(|| status_at_socket(&place).contains("leads to another server"));
    assert_eq!(code(&place.understudy(&["reload"])), DONE);
    until_probe_is(&place, "refused");
}
