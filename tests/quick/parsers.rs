//! Feeds every parser of external input with real answers and random mutations of them.
//!
//! Every run tries the same inputs; `UNDERSTUDY_FUZZ_SEED` and `UNDERSTUDY_FUZZ_INPUTS` choose others, or more. Inputs that failed in
//! the past are in `tests/fuzz/cases`. `tests/fuzz/README.md` shows how to run the same checks under `cargo fuzz`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use understudy_tests::fuzzing::mutate::Rng;
use understudy_tests::fuzzing::{Counts, all, check_parsers, one, worlds};

/// A generous memory limit for the run: an answer of 64 KiB must not grow to gigabytes.
const MAX_MEMORY_KIB: u64 = 1024 * 1024;

#[test]
fn every_real_answer_is_parsed_and_every_past_failure_stays_fixed() {
    let mut taken: BTreeMap<&str, u64> = BTreeMap::new();
    for world in worlds() {
        for (_, seed) in seeds(world) {
            for boundary in all().filter(|boundary| boundary.world == world) {
                *taken.entry(boundary.name).or_default() += one(boundary, &seed).taken;
            }
        }
    }
    // A parser that accepts no seed is not tested. Four parsers return a refusal for every input.
    let never = ["witness", "answer to an update", "refusal", "exit of rbd"];
    let untouched: Vec<_> = all().map(|b| b.name).filter(|name| !never.contains(name) && taken[name] == 0).collect();
    assert!(untouched.is_empty(), "no seed is taken for a value by {untouched:?}");
}

#[test]
fn mutations_violate_no_property() {
    let number = |name| std::env::var(name).ok().map(|text| text.parse().expect("it is a number"));
    let seed = number("UNDERSTUDY_FUZZ_SEED").unwrap_or(1);
    let mut broken = Vec::new();

    for world in worlds() {
        let seeds: Vec<Vec<u8>> = seeds(world).into_iter().map(|(_, seed)| seed).collect();
        let (mut rng, mut counts) = (Rng::new(seed), Counts::default());
        // About a second for each.
        let inputs = number("UNDERSTUDY_FUZZ_INPUTS").unwrap_or(match world {
            "config" => 150,
            "bundle" | "ceph" | "http" | "records" => 1_200,
            _ => 5_000,
        });
        for _ in 0..inputs {
            let input = rng.input(&seeds);
            let Ok(of_this) = std::panic::catch_unwind(|| check_parsers(world, &input)) else {
                broken.push(world);
                continue;
            };
            counts = Counts { taken: counts.taken + of_this.taken, refused: counts.refused + of_this.refused };
        }
        println!("{world:<12} {inputs:>6} inputs, {:>6} taken, {:>6} refused", counts.taken, counts.refused);
        assert!(counts.refused > 0, "{world}: chance made nothing that is refused");
    }
    assert!(broken.is_empty(), "broken in {broken:?}, see above; UNDERSTUDY_FUZZ_SEED={seed}");
    assert!(most_memory_kib() < MAX_MEMORY_KIB, "{} KiB", most_memory_kib());
}

/// A misspelt key must not be treated as an absent one.
#[test]
fn a_command_with_an_unknown_key_is_refused() {
    let order = all().find(|boundary| boundary.name == "order").unwrap();
    let mut tried = 0;
    for (path, seed) in seeds("orders") {
        if path.extension().is_none_or(|end| end != "json") || (order.read)(&seed).is_err() {
            continue;
        }
        let mut changed: serde_json::Value = serde_json::from_slice(&seed).unwrap();
        changed["order"]["accept_los_ms"] = 1.into();

        let said = (order.read)(changed.to_string().as_bytes());

        if changed["order"].as_object().is_some_and(|order| order.len() == 2) {
            // This one has no keys that could be misspelt.
            continue;
        }
        assert!(said.is_err_and(|why| why.contains("accept_los_ms")), "{}", path.display());
        tried += 1;
    }
    assert_eq!(tried, 7, "one for each kind of order that has a key");
}

#[test]
fn every_world_has_a_fuzz_target_and_every_target_a_world() {
    let targets = fs::read_dir(root().join("tests/fuzz/fuzz_targets")).unwrap();
    let mut targets: Vec<String> =
        targets.map(|file| file.unwrap().path().file_stem().unwrap().to_str().unwrap().to_owned()).collect();
    targets.sort();
    let manifest = fs::read_to_string(root().join("tests/fuzz/Cargo.toml")).unwrap();

    assert_eq!(targets, worlds());
    for world in worlds() {
        assert!(manifest.contains(&format!("path = \"fuzz_targets/{world}.rs\"")), "{world}");
        let text = fs::read_to_string(root().join(format!("tests/fuzz/fuzz_targets/{world}.rs"))).unwrap();
        assert!(text.contains(&format!("check_parsers(\"{world}\", ")), "{world}");
    }
}

#[test]
fn an_unknown_setting_is_refused_at_every_level() {
    let text = fs::read_to_string(root().join("config/example.yaml")).unwrap();
    let settings = all().find(|boundary| boundary.name == "settings").unwrap();
    assert!((settings.read)(text.as_bytes()).is_ok());

    let lines: Vec<&str> = text.lines().collect();
    let mut tried = 0;
    for (number, line) in lines.iter().enumerate() {
        // A key of a map in block style.
        let key = line.trim_start().trim_start_matches("- ");
        let is_key =
            key.split_once(':').is_some_and(|(name, _)| name.bytes().all(|b| b.is_ascii_lowercase() || b == b'_'));
        if !is_key || line.trim_start().starts_with("- {") || line.trim_start().starts_with('#') {
            continue;
        }
        let column = line.len() - key.len();
        let mut changed = lines.clone();
        let unknown = format!("{}levitation: 7", " ".repeat(column));
        // Skip the value of this key.
        let next = (number + 1..lines.len())
            .find(|at| {
                let other = lines[*at];
                !other.trim().is_empty()
                    && !other.trim_start().starts_with('#')
                    && other.len() - other.trim_start().len() <= column
            })
            .unwrap_or(lines.len());
        changed.insert(next, &unknown);
        let said = (settings.read)(changed.join("\n").as_bytes());
        if line.trim_start().starts_with("headers") || open_map(&lines, number) {
            continue;
        }
        assert!(said.is_err(), "after line {}: {line}", number + 1);
        tried += 1;
    }
    assert!(tried > 60, "{tried}");
}

/// Whether the map of this key accepts arbitrary names.
fn open_map(lines: &[&str], number: usize) -> bool {
    let column = |line: &str| line.len() - line.trim_start().len();
    let parent =
        lines[..number].iter().rev().find(|line| !line.trim().is_empty() && column(line) < column(lines[number]));
    parent.is_some_and(|parent| {
        ["image_registry:", "headers:", "secret_headers:", "body:"]
            .iter()
            .any(|open| parent.trim_start().starts_with(open))
    })
}

/// The seeds of a world and their files, including past failures.
fn seeds(world: &str) -> Vec<(PathBuf, Vec<u8>)> {
    let mut folders = vec![format!("tests/fuzz/corpus/{world}"), format!("tests/fuzz/cases/{world}")];
    match world {
        "ceph" => folders.push("probes/tests/fixtures/ceph".into()),
        "config" => folders.extend(["config".into(), "config/tests/settings/bad".into()]),
        _ => {}
    }
    let mut seeds = Vec::new();
    for folder in folders {
        let Ok(files) = fs::read_dir(root().join(folder)) else { continue };
        let files = files.map(|file| file.unwrap().path());
        seeds.extend(files.filter(|path| path.is_file()).map(|path| (path.clone(), fs::read(path).unwrap())));
    }
    seeds.sort();
    assert!(!seeds.is_empty(), "{world} has no seed");
    seeds
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// The peak memory of this process.
fn most_memory_kib() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim().trim_end_matches(" kB").parse().unwrap()
}
