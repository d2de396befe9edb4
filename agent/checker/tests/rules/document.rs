//! `docs/internals/safety.md`, `docs/internals/enforcement.md` and the code agree.

use std::fs;
use std::path::Path;

use understudy_checker::Invariant;

const PROMISES: &str = include_str!("../../../../docs/internals/safety.md");
const GUARDS: &str = include_str!("../../../../docs/internals/enforcement.md");
const PROOF: &str = include_str!("../../../../docs/internals/verification.md");

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// The section of `invariant`.
fn section(page: &'static str, invariant: Invariant) -> &'static str {
    let heading = format!("{invariant}: ");
    let found = page.split("\n## ").find(|section| section.starts_with(&heading));
    found.unwrap_or_else(|| panic!("there is no section {invariant}"))
}

/// The texts in backticks in the paragraph `**label.**` of `section`.
fn ticked<'a>(section: &'a str, label: &str) -> Vec<&'a str> {
    let start = section.find(&format!("**{label}.**")).unwrap_or_else(|| panic!("no {label} in {section}"));
    let rest = &section[start + label.len() + 5..];
    let paragraph = &rest[..rest.find("\n**").unwrap_or(rest.len())];
    paragraph.split('`').skip(1).step_by(2).collect()
}

#[test]
fn every_invariant_has_its_section_with_the_promise_that_the_code_gives() {
    for invariant in Invariant::ALL {
        let text = [PROMISES, GUARDS].map(|page| section(page, invariant)).concat();
        let mut promise = invariant.promise().to_owned();
        promise[..1].make_ascii_uppercase();

        assert!(text.contains(&format!("**Promise.** {promise}.")), "{invariant}: the promise is another");
        for label in ["Held by", "Tried by", "Mutants", "Not promised"] {
            assert!(text.contains(&format!("**{label}.** ")), "{invariant}: nothing is said under {label}");
        }
    }
}

/// The name and the text of every mutant.
fn mutants() -> Vec<(String, String)> {
    let files =
        fs::read_dir(root().join("tests/mutants")).expect("it is there").map(|file| file.expect("it is").path());
    let patches = files.filter(|path| path.extension().is_some_and(|extension| extension == "patch"));
    patches
        .map(|path| {
            let name = path.file_stem().expect("it has a name").to_string_lossy().into_owned();
            (name, fs::read_to_string(&path).expect("it can be read"))
        })
        .collect()
}

/// The value of `# label: ` in a mutant's header.
fn head<'a>(patch: &'a str, label: &str) -> Option<&'a str> {
    patch.lines().find_map(|line| line.strip_prefix("# ")?.strip_prefix(label)?.strip_prefix(": "))
}

/// The invariant in a mutant's name: S2 for `s02-observe-writes`.
fn invariant_of(name: &str) -> String {
    let (letter, number) = name.split_at(1);
    format!("{}{}", letter.to_uppercase(), number[..2].trim_start_matches('0'))
}

#[test]
fn every_mutant_is_listed_under_its_invariant_and_every_invariant_has_one() {
    let mutants = mutants();
    for invariant in Invariant::ALL {
        let named = ticked(section(GUARDS, invariant), "Mutants");

        let its_own = mutants.iter().map(|(name, _)| name).filter(|name| invariant_of(name) == invariant.to_string());
        assert!(!named.is_empty(), "{invariant} has no mutant");
        for name in its_own {
            assert!(named.contains(&name.as_str()), "{invariant}: docs/internals/enforcement.md does not name {name}");
        }
        for name in named {
            assert!(mutants.iter().any(|(of, _)| of == name), "{invariant}: there is no mutant {name}");
        }
    }
}

#[test]
fn every_mutant_names_what_it_removes_and_the_test_that_must_fail() {
    for (name, patch) in mutants() {
        let test = head(&patch, "test").unwrap_or_else(|| panic!("{name} names no test"));

        assert!(head(&patch, &invariant_of(&name)).is_some(), "{name} does not say what it takes away");
        assert!(test.starts_with("understudy-") && test.contains(' '), "{name}: {test}");
    }
}

#[test]
fn every_mutant_names_what_the_simulation_must_find_or_why_it_cannot() {
    for (name, patch) in mutants() {
        let (simulated, not) = (head(&patch, "simulated"), head(&patch, "not simulated"));

        assert!(simulated.is_some() != not.is_some(), "{name} says neither or both: {simulated:?}, {not:?}");
        if let Some(met) = simulated.and_then(|words| words.split(' ').next()) {
            let known = Invariant::ALL.iter().any(|invariant| invariant.to_string() == met);
            assert!(known || met == "panic", "{name}: the simulation knows no {met}");
        }
        assert!(not.is_none_or(|why| why.len() > 10), "{name}: {not:?} is no reason");
    }
}

#[test]
fn every_invariant_has_a_mutant_that_the_simulation_must_find() {
    // A mutant's name has its own invariant, even if another invariant or a panic of the core catches it.
    let simulated = |(name, patch): &(String, String)| {
        let met = head(patch, "simulated")?.split(' ').next()?.to_owned();
        Some([met, invariant_of(name)])
    };
    let met: Vec<String> = mutants().iter().filter_map(simulated).flatten().collect();
    for invariant in Invariant::ALL {
        assert!(met.contains(&invariant.to_string()), "{invariant}: no mutant is simulated");
    }
}

#[test]
fn every_file_that_is_named_exists() {
    let pages = [PROMISES, GUARDS, PROOF].concat();
    let named = pages.split('`').skip(1).step_by(2).filter(|word| word.contains('/') && !word.contains(' '));
    for path in named {
        assert!(root().join(path).exists(), "the manual names {path}, which is not there");
    }
}
