//! The list of versions in `maven-metadata.xml`. Maven's clients write that file, and Nexus does not update it after a PUT.
//!
//! Pure. Start reading at [`with_versions`].

use std::ops::Range;

use data_encoding::HEXLOWER;
use md5::Md5;
use sha1::Sha1;
use sha2::{Digest, Sha256, Sha512};

/// The name of the file.
pub const METADATA: &str = "maven-metadata.xml";

/// `ours` with those versions of `theirs` that it lacks and that `is_wanted`. They keep their place among the shared ones, and go
/// before those that only `ours` has, which were deployed later. `None` if one of the two has no list of versions.
#[must_use]
pub fn with_versions(ours: &str, theirs: &str, is_wanted: impl Fn(&str) -> bool) -> Option<String> {
    let list = inside(ours, "versions")?;
    let mut all = versions(&ours[list.clone()]);
    let of_theirs = versions(&theirs[inside(theirs, "versions")?]);
    let added: Vec<&str> = of_theirs.iter().copied().filter(|one| !all.contains(one) && is_wanted(one)).collect();
    if added.is_empty() {
        return Some(ours.to_owned());
    }
    let mut place = 0;
    for version in &of_theirs {
        if let Some(known) = all.iter().position(|one| one == version) {
            place = place.max(known + 1);
        } else if added.contains(version) {
            all.insert(place, version);
            place += 1;
        }
    }
    let lines: Vec<String> = all.iter().map(|version| format!("\n      <version>{version}</version>")).collect();
    let mut merged = ours.to_owned();
    merged.replace_range(list, &format!("{}\n    ", lines.concat()));
    let release = all.iter().rfind(|version| !version.ends_with("-SNAPSHOT"));
    for (element, version) in [("latest", all.last()), ("release", release)] {
        if let Some((range, version)) = inside(&merged, element).zip(version.filter(|version| added.contains(version)))
        {
            merged.replace_range(range, version);
        }
    }
    Some(merged)
}

/// The versions that `metadata` lists. `None` if it has no such list, as that of a snapshot or a group.
#[must_use]
pub fn versions_in(metadata: &str) -> Option<Vec<&str>> {
    Some(versions(&metadata[inside(metadata, "versions")?]))
}

/// The time and the number of the build that the metadata of a snapshot names. The times sort as text.
#[must_use]
pub fn newest_build(metadata: &str) -> Option<(&str, &str)> {
    let snapshot = &metadata[inside(metadata, "snapshot")?];
    Some((snapshot[inside(snapshot, "timestamp")?].trim(), snapshot[inside(snapshot, "buildNumber")?].trim()))
}

/// `metadata` with an empty list of versions.
#[must_use]
pub fn without_versions(metadata: &str) -> String {
    let mut emptied = metadata.to_owned();
    emptied.replace_range(inside(metadata, "versions").unwrap_or_default(), "");
    emptied
}

/// The ending and the content of each checksum file that may lie beside a file with `content`.
#[must_use]
pub fn checksums(content: &str) -> [(&'static str, String); 4] {
    [
        ("md5", HEXLOWER.encode(&Md5::digest(content))),
        ("sha1", HEXLOWER.encode(&Sha1::digest(content))),
        ("sha256", HEXLOWER.encode(&Sha256::digest(content))),
        ("sha512", HEXLOWER.encode(&Sha512::digest(content))),
    ]
}

/// Where the content of the first `element` is.
fn inside(xml: &str, element: &str) -> Option<Range<usize>> {
    let opening = format!("<{element}>");
    let start = xml.find(&opening)? + opening.len();
    Some(start..start + xml[start..].find(&format!("</{element}>"))?)
}

fn versions(list: &str) -> Vec<&str> {
    list.split("<version>").skip(1).filter_map(|rest| Some(rest.split_once("</version>")?.0.trim())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn metadata(listed: &str) -> String {
        let lines: Vec<String> = listed.split(' ').map(|one| format!("\n      <version>{one}</version>")).collect();
        let release = listed.rsplit(' ').next().unwrap();
        format!(
            "<metadata><versioning><release>{release}</release><versions>{}\n    </versions></versioning></metadata>",
            lines.concat()
        )
    }

    #[test]
    fn wanted_versions_are_added_in_the_order_of_their_deployment() {
        for (ours, theirs, expected) in [
            ("1 3", "1 2", "1 2 3"),
            ("3 4", "1 2 3", "2 3 4"),
            ("1", "0 1 2", "1 2"),
            ("3", "2", "2 3"),
            ("1 2 3", "1 2", "1 2 3"),
        ] {
            let merged = with_versions(&metadata(ours), &metadata(theirs), |version| version == "2");

            assert_eq!(merged, Some(metadata(expected)), "{ours} and {theirs}");
        }
        assert_eq!(with_versions("<metadata><plugins/></metadata>", &metadata("1"), |_| true), None);
    }
}
