//! Every alert leads to a section of the runbook, in English and in Chinese.

use understudy_core::AlertKind;

use super::{anchors, root, rules};

const RUNBOOKS: [&str; 2] = ["docs/on-call.md", "docs/zh-CN/on-call.md"];

fn has_section(link: &str) {
    let section = link.strip_prefix("/usr/share/doc/understudy/on-call.md#");
    let section = section.unwrap_or_else(|| panic!("{link:?} does not lead to the installed runbook"));
    for runbook in RUNBOOKS {
        assert!(anchors(&root().join(runbook)).contains(section), "{runbook} has no section {section}");
    }
}

#[test]
fn every_alert_of_the_daemon_has_its_section() {
    for kind in AlertKind::ALL {
        has_section(&kind.runbook());
    }
}

#[test]
fn every_prometheus_rule_links_to_a_section() {
    for rule in rules() {
        let url = rule["annotations"]["runbook_url"].as_str().unwrap_or_else(|| panic!("no runbook_url in {rule}"));
        has_section(url.trim_start_matches("file://"));
    }
}

#[test]
fn every_script_of_the_repairs_exists() {
    for runbook in ["docs/repairs.md", "docs/zh-CN/repairs.md"] {
        let text = std::fs::read_to_string(root().join(runbook)).unwrap();
        let scripts = text.split("/usr/share/understudy/").skip(1).filter_map(|rest| rest.split([' ', '`']).next());
        let scripts: Vec<&str> = scripts.filter(|name| !name.is_empty()).collect();

        assert!(scripts.len() >= 3, "{runbook}: {scripts:?}");
        for script in scripts {
            assert!(root().join("deploy").join(script).is_file(), "{runbook} names {script}");
        }
    }
}
