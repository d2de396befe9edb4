//! Which files suit a check of the data: those that a user uploaded, and whose content never changes.

use super::Repository;

/// Why the file at `path` of `repository` makes a bad known artifact, if it does.
pub fn objection(repository: &Repository, path: &str) -> Option<&'static str> {
    if repository.is_fetching() {
        return Some(
            "is not in a hosted repository, so Nexus may have to fetch it, which a read-only or isolated one cannot",
        );
    }
    let name = path.rsplit('/').next().unwrap_or(path);
    let ends = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
    let changes = match repository.format.as_str() {
        "maven2" => {
            let is_index = name.starts_with("maven-metadata.xml") || name.starts_with("archetype-catalog.xml");
            is_index || path.starts_with(".index/") || path.contains("-SNAPSHOT/")
        }
        "apt" => !ends(&[".deb", ".udeb"]),
        "yum" => !ends(&[".rpm"]),
        "npm" => !ends(&[".tgz"]),
        "helm" => name == "index.yaml",
        "pypi" => !path.starts_with("packages/"),
        "r" => name.starts_with("PACKAGES"),
        "rubygems" => !ends(&[".gem"]),
        "docker" | "oci" => !name.starts_with("sha256:"),
        "cargo" => !ends(&[".crate", "download"]),
        "conan" => !ends(&[".tgz", "conanfile.py"]),
        "go" => !ends(&[".zip", ".mod"]),
        _ => false,
    };
    changes.then_some("is generated or replaced by Nexus, so its content changes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uploaded_files_of_hosted_repositories_are_good_and_generated_ones_are_not() {
        let of = |format: &str, sort: &str| Repository { name: "r".into(), format: format.into(), sort: sort.into() };
        for (format, good, bad) in [
            ("maven2", "org/a/1.0/a-1.0.jar", "org/a/maven-metadata.xml.sha1"),
            ("maven2", "org/a/1.0/a-1.0.pom", "org/a/1.1-SNAPSHOT/a-1.1-20260101.120000-1.jar"),
            ("apt", "pool/a/a_1_all.deb", "dists/stable/InRelease"),
            ("yum", "a-1.noarch.rpm", "repodata/repomd.xml"),
            ("npm", "@s/a/-/a-1.0.0.tgz", "@s/a"),
            ("helm", "a-1.0.0.tgz", "index.yaml"),
            ("pypi", "packages/a/1/a-1.tar.gz", "simple/a/"),
            ("docker", "v2/a/manifests/sha256:ab", "v2/a/manifests/latest"),
        ] {
            assert_eq!(objection(&of(format, "hosted"), good), None, "{good}");
            assert!(objection(&of(format, "hosted"), bad).is_some_and(|why| why.contains("generated")), "{bad}");
            for sort in ["proxy", "group"] {
                assert!(objection(&of(format, sort), good).is_some_and(|why| why.contains("fetch")), "{sort}");
            }
        }
    }
}
