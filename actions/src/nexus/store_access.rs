//! Finds a blob store of the users that Nexus cannot write to (L7).
//!
//! The canaries have a blob store of their own, so their uploads prove nothing about the permissions of the others. Start reading at
//! [`unwritable`].

use understudy_clients::nexus::stores::is_store_at;
use understudy_clients::text::brief;

use super::canary_files::Volume;
use crate::Site;

/// The directories below `blobs` that the user of the container cannot upload to. Each upload begins in `content/tmp`.
const UNWRITABLE: &str = r#"for store in "$1"/blobs/*; do
    [ -d "$store" ] || continue
    is_writable=yes
    [ -x "$store" ] || is_writable=
    for directory in "$store/content" "$store/content/tmp"; do
        [ ! -e "$directory" ] || { [ -w "$directory" ] && [ -x "$directory" ]; } || is_writable=
    done
    [ -n "$is_writable" ] || printf '%s\0' "$store"
done"#;

/// The directory of such a blob store at `site`. `None` if there is none, or that cannot be read.
pub(crate) async fn unwritable(site: &Site<'_>) -> Option<String> {
    let listed = Volume::at(site)?.run(UNWRITABLE, &[]).await.ok().filter(|listed| !listed.is_empty())?;
    // Others may be left over, or be an archive that is read-only on purpose.
    let in_use = match site.app().await.ok()?.for_routine().api.paths_for_uploads().await {
        // No probe can upload then either. Nexus puts a repository into this store unless another one is chosen.
        Err(error) if error.is_refused_login() => ["default".to_owned()].into(),
        paths => paths.ok()?,
    };
    let is_in_use = |directory: &&str| in_use.iter().any(|path| is_store_at(path, directory));
    listed.split_terminator('\0').find(is_in_use).map(brief)
}

#[cfg(test)]
mod tests {
    use std::fs::{Permissions, create_dir_all, set_permissions};
    use std::os::unix::fs::PermissionsExt;
    use std::os::unix::process::CommandExt;
    use std::process::Command;

    use super::*;

    #[test]
    fn a_store_is_found_whichever_of_its_directories_has_lost_its_permissions() {
        let data = tempfile::tempdir().unwrap();
        let chmod = |path: &str, mode| set_permissions(data.path().join(path), Permissions::from_mode(mode)).unwrap();
        for store in ["a", "b", "c", "intact"] {
            create_dir_all(data.path().join(format!("blobs/{store}/content/tmp"))).unwrap();
            ["", "/content", "/content/tmp"].iter().for_each(|below| chmod(&format!("blobs/{store}{below}"), 0o777));
        }
        create_dir_all(data.path().join("blobs/no store")).unwrap();
        let broken = [("blobs/a", 0o000), ("blobs/b/content", 0o555), ("blobs/c/content/tmp", 0o555)];
        [("", 0o755), ("blobs", 0o755), ("blobs/no store", 0o755)]
            .iter()
            .chain(&broken)
            .for_each(|(path, mode)| chmod(path, *mode));
        let mut shell = Command::new("sh");
        // Root may write anywhere.
        if rustix::process::geteuid().is_root() {
            shell.uid(65534).gid(65534);
        }

        let listed = shell.args(["-c", UNWRITABLE, "sh"]).arg(data.path()).output().unwrap().stdout;

        broken.iter().for_each(|(path, _)| chmod(path, 0o755));
        let listed = String::from_utf8(listed).unwrap();
        let names: Vec<&str> = listed.split_terminator('\0').filter_map(|path| path.rsplit('/').next()).collect();
        assert_eq!(names, ["a", "b", "c"]);
    }
}
