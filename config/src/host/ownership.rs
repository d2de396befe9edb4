//! Finds who can modify a path, either by writing to it or by replacing it.
//!
//! The result has one entry for each untrusted user or group with write access, from the root directory down. Only file
//! modes are read, not ACLs. Start reading at [`writers_of`].

use std::ffi::{OsStr, OsString};
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use rustix::fs::{StatVfsMountFlags, statvfs};

/// The most symbolic links that Linux follows.
const MAX_LINKS: usize = 40;

const USERS: &str = "/etc/passwd";
const GROUPS: &str = "/etc/group";

const STICKY: u32 = 0o1000;
const OF_GROUP: u32 = 0o020;
const OF_ALL: u32 = 0o002;

/// Write access of a user or group that allows modifying a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Writer {
    /// The writable file, or a writable directory on the way to it.
    pub at: PathBuf,
    /// Who has the access.
    pub who: Principal,
}

/// A user, a group or everybody.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Principal {
    /// The user with this id.
    User(u32),
    /// The members of this group.
    Group(u32),
    /// Every user.
    Everybody,
}

impl std::fmt::Display for Principal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let name = |file, id: u32| Table::read(file).name(id).map_or_else(|| id.to_string(), str::to_owned);
        match self {
            Principal::User(id) => write!(f, "user {}", name(USERS, *id)),
            Principal::Group(id) => write!(f, "members of the group {}", name(GROUPS, *id)),
            Principal::Everybody => f.write_str("everybody on this machine"),
        }
    }
}

/// Everybody except root and `trusted` who can modify `path`, or create it if it does not exist.
///
/// # Errors
/// If a component of the path cannot be inspected.
pub fn writers_of(path: &Path, trusted: &[u32]) -> io::Result<Vec<Writer>> {
    let mut hands = Vec::new();
    let mut at = PathBuf::from("/");
    let mut left = names_of(&std::path::absolute(path)?);
    let mut links = 0;
    while let Some(name) = left.pop() {
        if name == ".." {
            at.pop();
            continue;
        }
        let entry = match fs::symlink_metadata(at.join(&name)) {
            Ok(entry) => Some(entry),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        // In a sticky directory, only its owner can replace an entry.
        let owner = entry.as_ref().map(Metadata::uid);
        let is_kept = |mode| mode & STICKY != 0 && owner.is_none_or(|owner| owner == 0 || trusted.contains(&owner));
        add(&mut hands, &at, trusted, is_kept)?;
        match entry {
            None => return Ok(hands),
            Some(entry) if entry.is_symlink() => {
                links += 1;
                if links > MAX_LINKS {
                    return Err(io::Error::other("too many symbolic links"));
                }
                let target = fs::read_link(at.join(&name))?;
                if target.is_absolute() {
                    at = PathBuf::from("/");
                }
                left.extend(names_of(&target));
            }
            Some(_) => at.push(name),
        }
    }
    add(&mut hands, &at, trusted, |_| false)?;
    Ok(hands)
}

/// The names in `path`, the last one first.
fn names_of(path: &Path) -> Vec<OsString> {
    let names = path.components().rev().filter_map(|component| match component {
        Component::Normal(name) => Some(name),
        Component::ParentDir => Some(OsStr::new("..")),
        Component::RootDir | Component::CurDir | Component::Prefix(_) => None,
    });
    names.map(OsStr::to_owned).collect()
}

/// Adds those who can write to `at`. If `is_kept`, the sticky bit protects the entry from all but the owner.
fn add(hands: &mut Vec<Writer>, at: &Path, trusted: &[u32], is_kept: impl Fn(u32) -> bool) -> io::Result<()> {
    let metadata = fs::metadata(at)?;
    let writers = writers(metadata.uid(), metadata.gid(), metadata.mode(), trusted, is_kept(metadata.mode()));
    // A read-only file system cannot be written, whatever the mode says. ConfigMaps and Secrets in a pod are mounted
    // like this.
    if writers.is_empty() || statvfs(at)?.f_flag.contains(StatVfsMountFlags::RDONLY) {
        return Ok(());
    }
    let new = writers.into_iter().map(|who| Writer { at: at.to_owned(), who }).filter(|hand| !hands.contains(hand));
    let new: Vec<Writer> = new.collect();
    hands.extend(new);
    Ok(())
}

fn writers(owner: u32, group: u32, mode: u32, trusted: &[u32], is_kept: bool) -> Vec<Principal> {
    let is_stranger = owner != 0 && !trusted.contains(&owner);
    let of_owner = is_stranger.then_some(Principal::User(owner));
    let of_group = (mode & OF_GROUP != 0 && !is_kept).then_some(Principal::Group(group));
    let of_all = (mode & OF_ALL != 0 && !is_kept).then_some(Principal::Everybody);
    [of_owner, of_group, of_all].into_iter().flatten().collect()
}

/// Whether `group` has a known member other than root and `trusted`. Many users have a private group.
pub(crate) fn has_others(group: u32, trusted: &[u32]) -> bool {
    others_in(&Table::read(USERS), &Table::read(GROUPS), group, trusted)
}

/// The number of the user with this name.
pub(crate) fn user_named(name: &str) -> Option<u32> {
    Table::read(USERS).0.iter().find(|user| user.name == name).map(|user| user.id)
}

/// The groups of a user, the primary one first; none if the user is not known.
pub(crate) fn groups_of(uid: u32) -> Vec<u32> {
    let users = Table::read(USERS);
    let Some(user) = users.0.iter().find(|user| user.id == uid) else { return Vec::new() };
    let groups = Table::read(GROUPS);
    let further = groups.0.iter().filter(|group| group.next.split(',').any(|member| member == user.name));
    user.next.parse().into_iter().chain(further.map(|group| group.id)).collect()
}

fn others_in(users: &Table, groups: &Table, group: u32, trusted: &[u32]) -> bool {
    let is_other = |user: &Row| user.id != 0 && !trusted.contains(&user.id);
    let members = groups.0.iter().filter(|row| row.id == group).flat_map(|row| row.next.split(','));
    let members: Vec<&str> = members.collect();
    let is_in = |user: &Row| user.next == group.to_string() || members.contains(&user.name.as_str());
    users.0.iter().any(|user| is_other(user) && is_in(user))
}

/// The rows of `/etc/passwd` or `/etc/group`; empty if the file cannot be read.
struct Table(Vec<Row>);

struct Row {
    name: String,
    id: u32,
    /// A user's group, or a group's members.
    next: String,
}

impl Table {
    fn read(file: &str) -> Self {
        Self::of(&fs::read_to_string(file).unwrap_or_default())
    }

    fn of(text: &str) -> Self {
        let row = |line: &str| {
            let mut fields = line.split(':');
            let name = fields.next()?;
            let id = fields.nth(1)?;
            let next = fields.next()?;
            Some(Row { name: name.into(), id: id.parse().ok()?, next: next.into() })
        };
        Self(text.lines().filter_map(row).collect())
    }

    fn name(&self, id: u32) -> Option<&str> {
        self.0.iter().find(|row| row.id == id).map(|row| row.name.as_str())
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{Permissions, create_dir, set_permissions, write};
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    /// A directory that only the current user can write to, and a file in it.
    fn place() -> (tempfile::TempDir, PathBuf, Vec<u32>) {
        let place = tempfile::tempdir().unwrap();
        create_dir(place.path().join("hooks")).unwrap();
        let file = place.path().join("hooks/fence");
        write(&file, "").unwrap();
        let us = fs::metadata(&file).unwrap().uid();
        chmod(&place.path().join("hooks"), 0o755);
        chmod(&file, 0o755);
        (place, file, vec![us])
    }

    fn chmod(path: &Path, mode: u32) {
        set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }

    fn found(path: &Path, us: &[u32]) -> Vec<(PathBuf, Principal)> {
        writers_of(path, us).unwrap().into_iter().map(|hand| (hand.at, hand.who)).collect()
    }

    #[test]
    fn a_file_that_only_its_owner_can_write_has_no_other_writers() {
        let (place, file, us) = place();

        assert_eq!(found(&file, &us), []);
        assert_eq!(found(place.path(), &us), []);
        assert_eq!(found(&place.path().join("hooks/missing"), &us), []);
    }

    #[test]
    fn a_file_that_others_can_write_lists_them() {
        let (_place, file, us) = place();
        let group = fs::metadata(&file).unwrap().gid();

        chmod(&file, 0o775);
        assert_eq!(found(&file, &us), [(file.clone(), Principal::Group(group))]);
        chmod(&file, 0o757);
        assert_eq!(found(&file, &us), [(file.clone(), Principal::Everybody)]);
    }

    #[test]
    fn in_a_directory_that_others_can_write_a_file_can_be_replaced_unless_it_is_sticky() {
        let (place, file, us) = place();
        let hooks = place.path().join("hooks");

        chmod(&hooks, 0o777 & !0o020);
        assert_eq!(found(&file, &us), [(hooks.clone(), Principal::Everybody)]);
        chmod(&hooks, 0o1777);
        assert_eq!(found(&file, &us), []);
        // Everybody can still create files in the directory itself.
        assert!(found(&hooks, &us).contains(&(hooks, Principal::Everybody)));
    }

    #[test]
    fn symbolic_links_and_their_directories_are_checked() {
        let (place, file, us) = place();
        let (open, shut) = (place.path().join("open"), place.path().join("shut"));
        create_dir(&open).unwrap();
        symlink(&file, open.join("fence")).unwrap();
        symlink("open/../open/fence", &shut).unwrap();
        assert_eq!(found(&shut, &us), []);

        chmod(&open, 0o757);

        assert_eq!(found(&shut, &us), [(open, Principal::Everybody)]);
    }

    #[test]
    fn a_loop_of_links_is_an_error() {
        let place = tempfile::tempdir().unwrap();
        symlink("b", place.path().join("a")).unwrap();
        symlink("a", place.path().join("b")).unwrap();

        assert!(writers_of(&place.path().join("a"), &[]).is_err());
    }

    #[test]
    fn an_untrusted_owner_is_a_writer_and_root_never_is() {
        assert_eq!(writers(998, 998, 0o750, &[1000], false), [Principal::User(998)]);
        assert_eq!(writers(0, 998, 0o770, &[1000], false), [Principal::Group(998)]);
        assert_eq!(writers(0, 0, 0o755, &[], false), []);
        assert_eq!(writers(1000, 1000, 0o1777, &[1000], true), []);
    }

    #[test]
    fn a_group_has_others_if_it_is_another_users_primary_or_supplementary_group() {
        let users =
            Table::of("root:x:0:0:root:/root:/bin/sh\nann:x:1000:1000::/:\nbob:x:1001:100::/:\neve:x:1002:100::/:\n");
        let groups = Table::of("root:x:0:\nann:x:1000:\nusers:x:100:\nops:x:50:ann,bob\n");
        let others = |group, trusted: &[u32]| others_in(&users, &groups, group, trusted);

        assert_eq!([others(0, &[]), others(1000, &[1000]), others(50, &[1000, 1001]), others(7, &[])], [false; 4]);
        assert_eq!([others(1000, &[]), others(50, &[1000]), others(100, &[1001])], [true; 3]);
        assert_eq!((users.name(1000), users.name(7)), (Some("ann"), None));
    }
}
