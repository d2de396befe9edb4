//! Starts the helper: the Python modules in `helper/`, which call Ceph's libraries. It runs in place of `rbd` in the same command line,
//! on this machine or in a toolbox, and nothing is installed there. Start reading at `Cli::helper_call`.

use std::fmt::Write as _;
use std::path::Path;

use serde_json::json;

use super::request::Request;
use super::{Cli, owned, position_of_rbd};
use crate::process::Call;

/// Each imports only earlier ones.
const MODULES: [(&str, &str); 7] = [
    ("cluster", include_str!("helper/cluster.py")),
    ("window", include_str!("helper/window.py")),
    ("checksums", include_str!("helper/checksums.py")),
    ("watches", include_str!("helper/watches.py")),
    ("blocks", include_str!("helper/blocks.py")),
    ("writes", include_str!("helper/writes.py")),
    ("operations", include_str!("helper/operations.py")),
];

/// Outside of the reading session `rbd` does these. That keeps the URL of `kubectl exec` shorter.
const OF_READER: [(&str, &str); 3] = [
    ("readings", include_str!("helper/readings.py")),
    ("points", include_str!("helper/points.py")),
    ("reader", include_str!("helper/reader.py")),
];

impl Cli<'_> {
    /// A process that begins with `request`, and then takes those of its input.
    pub(super) fn helper_call(&self, request: &Request) -> Call {
        let mut first = json!(request);
        first["timeout"] = self.own_limit().into();
        let mut words = python(self.rbd, &program(&MODULES));
        words.push(first.to_string());
        self.call("python3", &["with librados, for", &request.target.name()], words)
    }

    /// The reading session. The first line of its input has the program, and the second one `request`.
    pub(super) fn reader_call(&self, request: &Request) -> Call {
        let words = python(self.rbd, "import json, sys; exec(json.loads(sys.stdin.readline()))");
        let stdin =
            format!("{}\n{}\n", json!(program(&[&MODULES[..], &OF_READER].concat())), json!(request)).into_bytes();
        Call { stdin, ..self.call("python3", &["with librados, for", &request.target.name()], words) }
    }
}

/// Loads the modules, and runs the last one. Lines that are only comments are left out.
fn program(modules: &[(&str, &str)]) -> String {
    let is_comment = |line: &str| line.starts_with('#') || line.matches(r#"""""#).count() == 2;
    let mut program = "import sys, types\n".to_owned();
    for (name, text) in modules {
        let code =
            Vec::from_iter(text.lines().map(|line| if is_comment(line.trim_start()) { "" } else { line })).join("\n");
        let _ =
            writeln!(program, "m = sys.modules['{name}'] = types.ModuleType('{name}'); exec(r'''{code}\n''', vars(m))");
    }
    program + "m.main()"
}

/// The command line of `rbd` with Python and `program` in its place.
fn python(rbd: &[String], program: &str) -> Vec<String> {
    let (before, python, options) = match position_of_rbd(rbd) {
        Some(n) => {
            let beside = format!("{}python3", rbd[n].trim_end_matches("rbd"));
            let is_there = n == 0 && Path::new(&beside).is_file();
            (&rbd[..n], if is_there { beside } else { "python3".to_owned() }, &rbd[n + 1..])
        }
        // As for `rados`: a wrapper script with another name needs a second one.
        None => (&[][..], format!("{}-python3", rbd.first().map_or("rbd", String::as_str)), &[][..]),
    };
    [before, &owned(&[&python, "-c", program]), options].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn python_runs_where_rbd_does_and_gets_its_options() {
        let table = [
            ("rbd -c a.conf --id rbd", "python3 -c PROGRAM -c a.conf --id rbd"),
            ("/nonexistent/rbd -c a.conf", "python3 -c PROGRAM -c a.conf"),
            ("kubectl -n rbd exec deploy/tools -- rbd", "kubectl -n rbd exec deploy/tools -- python3 -c PROGRAM"),
            ("/opt/rbd-at-sh", "/opt/rbd-at-sh-python3 -c PROGRAM"),
        ];
        for (rbd, expected) in table {
            let rbd: Vec<String> = rbd.split(' ').map(str::to_owned).collect();

            assert_eq!(python(&rbd, "PROGRAM").join(" "), expected);
        }
    }
}
