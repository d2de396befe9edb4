//! The files of a product crate have no import cycles, and its top-level modules import only those below them.
//!
//! Read as text: `use` lines and paths in the code are followed to the file that defines what they name. Tests are left out.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The product's crates.
const CRATES: [&str; 10] = [
    "agent/core",
    "agent/checker",
    "agent/clients",
    "agent/scenario",
    "agent/setup",
    "agent/words",
    "agent",
    "config",
    "probes",
    "actions",
];

/// The parts of the core, from below.
const CORE_LAYERS: [&str; 9] = ["model", "advise", "detect", "run", "decide", "problems", "pair", "step", "view"];

/// The top-level modules of the other layered crates, lowest first.
const LAYERS: [(&str, &str); 4] = [
    ("agent", "i18n store replica resources process telemetry monitor notices daemon http cli boundary main"),
    (
        "actions",
        "context hook k8s manifests nexus rbd promotion route workload clones sites notify exports recovery_point steps replicas preflight fuzzing",
    ),
    ("config", "yaml template host settings credentials load schema reload policy check effective fuzzing"),
    ("probes", "error measurement schedule result net context kinds probe witness fuzzing"),
];

/// Files and folders that hold what only tests use.
const TESTS: [&str; 5] = ["tests", "testing", "testing_rbd", "samples", "support"];

type Module = Vec<String>;

#[test]
fn no_two_files_import_each_other() {
    for name in CRATES {
        let arrows = Crate::read(name).arrows();
        let least = if name == "agent/words" { 4 } else { 6 };
        assert!(arrows.len() >= least, "{name} was not read");
        let circle = arrows.keys().find_map(|start| way_back(&arrows, start));
        assert_eq!(circle, None, "in {name}");
    }
}

#[test]
fn the_core_calls_downwards_only() {
    let core = Crate::read("agent/core");
    let layer = |module: &Module| {
        let part = module.first().expect("the root is left out");
        CORE_LAYERS.iter().position(|one| one == part).unwrap_or_else(|| panic!("{part} is no part of the core"))
    };
    let mut arrows = core.arrows();
    core.add_calls_of_methods(&mut arrows);
    for (from, to) in arrows.iter().flat_map(|(from, all)| all.iter().map(move |to| (from, to))) {
        assert!(layer(to) <= layer(from), "{from:?} uses {to:?}");
    }
    assert_eq!(arrows.keys().find_map(|start| way_back(&arrows, start)), None);
}

#[test]
fn top_level_modules_import_downwards_only() {
    let upward = LAYERS.iter().flat_map(|(name, layers)| {
        Crate::read(name).upward_imports(layers).into_iter().map(move |import| format!("{name}: {import}"))
    });

    assert_eq!(upward.collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn only_a_site_makes_a_ceph_client() {
    let actions = Crate::read("actions");

    let makers = actions.files.iter().filter(|(_, code)| code.contains("Cli::of"));

    assert_eq!(makers.map(|(module, _)| module.join("/")).collect::<Vec<_>>(), ["context/site"]);
}

#[test]
fn no_step_folder_imports_another() {
    let arrows = Crate::read("actions").arrows();
    let folder = |module: &Module| module.get(1).filter(|_| module[0] == "steps").cloned();
    let imports = arrows.iter().flat_map(|(from, all)| all.iter().map(move |to| (from, to)));

    let across: Vec<_> =
        imports.filter(|(from, to)| folder(from).zip(folder(to)).is_some_and(|(a, b)| a != b)).collect();

    assert!(arrows.keys().filter_map(folder).collect::<BTreeSet<_>>().len() > 5, "the steps were not read");
    assert_eq!(across, []);
}

#[test]
fn steps_reach_nexus_only_through_its_own_type() {
    let actions = Crate::read("actions");
    let steps = actions.files.iter().filter(|(module, _)| module.first().is_some_and(|first| first == "steps"));

    let direct: Vec<_> = steps.filter(|(_, code)| code.contains("clients::nexus")).collect();

    assert_eq!(direct.iter().map(|(module, _)| module.join("/")).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn an_upward_import_is_found() {
    let files = [("", "pub use high::Two;"), ("low", "use crate::Two;\npub struct One;"), ("high", "pub struct Two;")];
    let files = files.map(|(name, text)| (name.split_whitespace().map(str::to_owned).collect(), text.to_owned()));
    let example = Crate { files: files.into() };

    assert_eq!(example.upward_imports("low high"), ["low uses high"]);
    assert_eq!(example.upward_imports("high low"), [""; 0]);
}

#[test]
fn a_circle_is_found() {
    let module = |name: &str| vec![name.to_owned()];
    let text = |text: &str| text.to_owned();
    let files = BTreeMap::from([
        (vec![], text("pub use self::a::One;")),
        (module("a"), text("use crate::b::{self, Two};\npub struct One;")),
        (module("b"), text("use crate::One;\npub struct Two;")),
        (module("c"), text("use crate::a::One;")),
    ]);

    let arrows = Crate { files }.arrows();

    assert_eq!(way_back(&arrows, &module("a")), Some(vec![module("a"), module("b"), module("a")]));
    assert_eq!(way_back(&arrows, &module("c")), None);
}

/// The modules of a crate with their code.
struct Crate {
    files: BTreeMap<Module, String>,
}

impl Crate {
    fn read(name: &str) -> Self {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(name).join("src");
        let mut files = BTreeMap::new();
        let mut folders = vec![source.clone()];
        while let Some(folder) = folders.pop() {
            for path in fs::read_dir(&folder).expect("it is a folder").map(|entry| entry.expect("it is there").path()) {
                if path.is_dir() {
                    folders.push(path);
                } else if let Some(module) = module_of(path.strip_prefix(&source).expect("it lies below")) {
                    files.insert(module, without_tests(&fs::read_to_string(&path).expect("it is text")));
                }
            }
        }
        Self { files }
    }

    /// Which modules each one uses. The root is left out: it only names the others.
    fn arrows(&self) -> BTreeMap<Module, BTreeSet<Module>> {
        let used = |from: &Module| {
            let all = self.paths(from).into_iter().filter_map(|(_, path)| self.definer(&path, 0));
            all.filter(|to| to != from && !to.is_empty()).collect()
        };
        self.files.keys().filter(|module| !module.is_empty()).map(|from| (from.clone(), used(from))).collect()
    }

    /// The imports that go against the order of `layers`, which lists every top-level module, lowest first.
    fn upward_imports(&self, layers: &str) -> Vec<String> {
        let level = |module: &Module| {
            let found = layers.split(' ').position(|layer| layer == module[0]);
            found.unwrap_or_else(|| panic!("add {} to LAYERS", module[0]))
        };
        let mut upward = Vec::new();
        for (from, used) in self.arrows() {
            let own = level(&from);
            let above = used.iter().filter(|to| level(to) > own);
            upward.extend(above.map(|to| format!("{} uses {}", from.join("/"), to.join("/"))));
        }
        upward
    }

    /// Adds the calls of methods that one file alone defines.
    fn add_calls_of_methods(&self, arrows: &mut BTreeMap<Module, BTreeSet<Module>>) {
        // What the standard library's types are asked for, too.
        const COMMON: [&str; 6] = ["entry", "get", "read", "take", "name", "is_empty"];
        let mut homes: BTreeMap<&str, BTreeSet<&Module>> = BTreeMap::new();
        for (module, text) in &self.files {
            for method in text.split("\n    pub").skip(1).filter_map(|rest| rest.split_once("fn ")) {
                let name = method.1.split(|c: char| !is_word(c)).next().unwrap_or_default();
                if method.0.len() < 20 && !COMMON.contains(&name) {
                    homes.entry(name).or_default().insert(module);
                }
            }
        }
        for (from, to) in arrows {
            for call in self.files[from].split('.').skip(1) {
                let name = call.split(|c: char| !is_word(c)).next().unwrap_or_default();
                let home = homes.get(name).filter(|homes| homes.len() == 1 && call[name.len()..].starts_with('('));
                to.extend(home.into_iter().flatten().filter(|home| **home != from).map(|home| (*home).clone()));
            }
        }
    }

    /// The paths that the code of a module names, from the crate's root on, and whether it exports them.
    fn paths(&self, module: &Module) -> Vec<(bool, Module)> {
        let text = &self.files[module];
        let mut found = Vec::new();
        for line in text.split("use ").skip(1) {
            let exported = text[..line.as_ptr() as usize - text.as_ptr() as usize - 4].ends_with("pub ");
            let tree: String =
                line.split(';').next().unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ");
            found.extend(leaves(&tree).into_iter().map(|leaf| (exported, leaf)));
        }
        for start in ["crate::", "super::", "self::"] {
            let named = text.match_indices(start).map(|(at, _)| &text[at..]);
            let path = |rest: &str| rest.split(|c: char| !is_word(c) && c != ':').next().unwrap_or_default().to_owned();
            // Before a brace it is the beginning of a `use`.
            found.extend(named.map(path).filter(|path| !path.ends_with(':')).map(|path| (false, path)));
        }
        let absolute = found.into_iter().filter_map(|(exported, path)| Some((exported, self.absolute(module, &path)?)));
        absolute.collect()
    }

    fn absolute(&self, module: &Module, path: &str) -> Option<Module> {
        let mut parts = path.split("::").map(str::to_owned).filter(|part| !part.is_empty()).peekable();
        let mut full = module.clone();
        match parts.peek()?.as_str() {
            "crate" => full.clear(),
            "self" => {}
            "super" => drop(full.pop()),
            child => {
                full.push(child.to_owned());
                return self.files.contains_key(&full).then(|| full.into_iter().chain(parts.skip(1)).collect());
            }
        }
        parts.next();
        while parts.next_if(|part| part == "super").is_some() {
            full.pop();
        }
        full.extend(parts);
        Some(full)
    }

    /// The module that defines what `path` names, through all that only export it.
    fn definer(&self, path: &Module, depth: usize) -> Option<Module> {
        let module =
            (0..=path.len()).rev().map(|n| path[..n].to_vec()).find(|module| self.files.contains_key(module))?;
        let Some(item) = path.get(module.len()).filter(|item| *item != "*" && depth < 9) else { return Some(module) };
        if self.defines(&module, item) {
            return Some(module);
        }
        let exported = self.paths(&module).into_iter().filter(|(exported, _)| *exported);
        let found = exported.filter_map(|(_, mut path)| {
            let last = path.pop()?;
            (last == *item || last == "*").then(|| path.push(item.clone()))?;
            self.definer(&path, depth + 1).filter(|home| self.defines(home, item))
        });
        // Not found: a name of a module inside a file, or one that a macro makes.
        found.into_iter().next()
    }

    fn defines(&self, module: &Module, item: &str) -> bool {
        let text = &self.files[module];
        text.match_indices(item).any(|(at, _)| {
            let before = text[..at].trim_end_matches(' ');
            let whole = !text[at + item.len()..].starts_with(is_word);
            // `name! { ... PairName }`: what a macro makes stands on a line of its own.
            let alone = text[..at].ends_with("    ") && text[at + item.len()..].starts_with('\n');
            let words = ["struct", "enum", "fn", "type", "trait", "const", "static", "macro_rules!"];
            whole && (alone || before.len() < at && words.iter().any(|word| before.ends_with(word)))
        })
    }
}

/// The module that a file is; none = it belongs to the tests.
fn module_of(file: &Path) -> Option<Module> {
    let path: PathBuf = file.with_extension("");
    let mut module: Module = path.iter().map(|part| part.to_string_lossy().into_owned()).collect();
    if module.iter().any(|part| TESTS.contains(&part.as_str())) || module[0] == "bin" {
        return None;
    }
    if matches!(module.last().map(String::as_str), Some("mod" | "lib")) {
        module.pop();
    }
    Some(module)
}

fn without_tests(text: &str) -> String {
    let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let code = product.lines().map(|line| if line.trim_start().starts_with("//") { "" } else { line });
    code.collect::<Vec<_>>().join("\n")
}

/// The single paths of `a::{b, c::{d, e as f}}`.
fn leaves(tree: &str) -> Vec<String> {
    let Some((before, inner)) = tree.split_once('{') else {
        return vec![tree.split(" as ").next().unwrap_or_default().trim().to_owned()];
    };
    let inner = inner.trim_end().strip_suffix('}').unwrap_or(inner);
    let (mut depth, mut start, mut parts) = (0, 0, Vec::new());
    for (at, c) in inner.char_indices().chain([(inner.len(), ',')]) {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => {
                parts.push(inner[start..at].trim());
                start = at + 1;
            }
            _ => {}
        }
    }
    let named = parts.into_iter().filter(|part| !part.is_empty());
    named.flat_map(|part| leaves(&format!("{}{part}", before.trim()))).collect()
}

fn is_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// The shortest way from `start` back to it.
fn way_back(arrows: &BTreeMap<Module, BTreeSet<Module>>, start: &Module) -> Option<Vec<Module>> {
    let (mut ways, mut seen) = (vec![vec![start.clone()]], BTreeSet::new());
    while !ways.is_empty() {
        let mut longer = Vec::new();
        for way in ways {
            for next in &arrows[way.last()?] {
                let on: Vec<Module> = way.iter().chain([next]).cloned().collect();
                if next == start {
                    return Some(on);
                }
                if seen.insert(next.clone()) {
                    longer.push(on);
                }
            }
        }
        ways = longer;
    }
    None
}
