use super::*;

#[test]
fn only_a_node_that_has_lost_its_watch_makes_a_gap() {
    let table = [
        ("nothing changes", vec![on("a", 1, "p1")], false),
        ("the API server is down", vec![without_api("a", 1), on("a", 1, "p1")], false),
        ("a restart on the same node", vec![on("a", 2, "p2")], false),
        ("a restart that is seen", vec![ClientsReading::default(), on("a", 2, "p2")], false),
        ("a restart whose old pod is shown too long", vec![silent(), on("a", 2, "p2")], false),
        ("a restart on another node", vec![released("a"), on("b", 1, "p2")], false),
        ("a restart whose new pod comes early", vec![pending("a", 1, "p2"), on("a", 2, "p2")], false),
        ("a gap between two readings", vec![on("a", 2, "p1")], true),
        ("the same without the API server", vec![without_api("a", 2)], true),
        ("a gap that is seen once", vec![silent(), on("a", 2, "p1")], true),
        ("a gap that ends with a new pod", vec![silent(), silent(), on("a", 2, "p2")], true),
        ("a gap that ends with a stop", vec![silent(), silent(), released("a")], true),
    ];
    for (case, readings, is_gap) in table {
        assert_eq!(after(&readings).gap_wall_ms.is_some(), is_gap, "{case}");
    }
}

#[test]
fn a_mapping_that_vanishes_is_remembered_until_its_node_shows_that_it_is_gone() {
    let table = [
        (vec![silent()], 1),
        (vec![silent(), on("b", 1, "p2")], 1),
        (vec![silent(), on("b", 1, "p2"), released("b")], 1),
        (vec![silent(), released("a")], 0),
        (vec![silent(), on("a", 2, "p1")], 0),
    ];
    for (readings, left) in table {
        assert_eq!(after(&readings).vanished.len(), left, "{readings:?}");
    }
}

#[test]
fn a_node_that_returns_after_nexus_has_moved_makes_another_gap() {
    let moved = after(&[silent(), silent(), on("b", 1, "p2")]);
    assert_eq!(moved.second_mapping().map(|mapping| mapping.address.as_str()), Some("a:0/1"));
    let mut both = on("b", 1, "p2");
    both.mappings.push(Mapping { address: "a:0/1".into(), cookie: "2".into(), ..both.mappings[0].clone() });

    let clients = moved.updated(&both, 99, false);

    assert_eq!(clients.gap_wall_ms, Some(99));
    assert_eq!(clients.second_mapping().and_then(|mapping| mapping.node.as_deref()), Some("a"));
}

#[test]
fn a_node_stays_silent_while_the_api_server_does_not_answer() {
    let clients = after(&[silent(), ClientsReading::default(), ClientsReading::default()]);

    assert!(clients.is_silent() && clients.gap_wall_ms.is_none());
}

#[test]
fn after_missed_readings_only_the_same_watch_shows_that_there_was_no_gap() {
    for (reading, is_gap) in [(on("a", 1, "p1"), false), (on("a", 2, "p2"), true), (released("a"), true)] {
        assert_eq!(after(&[]).updated(&reading, 1, true).gap_wall_ms.is_some(), is_gap, "{reading:?}");
    }
}

/// At first the pod `p1` runs on the node `a`. The readings are 30 s apart.
fn after(readings: &[ClientsReading]) -> Clients {
    let first = Clients::default().updated(&on("a", 1, "p1"), 0, false);
    readings.iter().zip(1..).fold(first, |clients, (reading, n)| clients.updated(reading, n * 30_000, false))
}

fn on(node: &str, cookie: u8, pod: &str) -> ClientsReading {
    ClientsReading { is_mounted: true, ..pending(node, cookie, pod) }
}

fn pending(node: &str, cookie: u8, pod: &str) -> ClientsReading {
    let mut reading = without_api(node, cookie);
    (reading.mappings[0].node, reading.mappings[0].pod) = (Some(node.into()), Some(pod.into()));
    reading
}

fn without_api(node: &str, cookie: u8) -> ClientsReading {
    let (address, cookie) = (format!("{node}:0/1"), cookie.to_string());
    let mapping = Mapping { image: "rbd/data".into(), address, cookie, node: None, pod: None, uptime: None };
    ClientsReading { mappings: vec![mapping], ..ClientsReading::default() }
}

fn silent() -> ClientsReading {
    ClientsReading { is_mounted: true, is_silent: true, ..ClientsReading::default() }
}

fn released(node: &str) -> ClientsReading {
    ClientsReading { released: vec![format!("{node}:0/1")], ..ClientsReading::default() }
}
