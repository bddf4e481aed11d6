//! File access on volumes that this process may not own, as in containers.
//!
//! This module explains why a directory or file cannot be used and how to fix that. It does not
//! change owners or modes.

use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{Access, StatVfsMountFlags};
use rustix::process::{getegid, geteuid, getgroups};
use vigilmon_model::shell::shell_word;

/// On the host, the path in the command may be the data of another installation.
const IN_CONTAINER: &str = "for a container, apply it to the mounted host path, or use --user";

/// Checks that this process can create files in a directory.
///
/// # Errors
/// It cannot, or the directory does not exist.
pub fn check_writable(directory: &Path) -> io::Result<()> {
    let access = Access::WRITE_OK | Access::EXEC_OK;
    Ok(rustix::fs::access(directory, access)?)
}

/// Whether `gid` is the primary or a supplementary group of this process.
#[must_use]
pub fn is_own_group(gid: u32) -> bool {
    let mut groups = getgroups().unwrap_or_default();
    groups.push(getegid());
    groups.iter().any(|group| group.as_raw() == gid)
}

/// The cause of a failure to create a directory or a new file in it, and the fix.
#[must_use]
pub fn explain_unwritable(directory: &Path, error: &io::Error) -> String {
    explain(directory, error, "")
}

/// Like [`explain_unwritable`], for a directory whose existing files must be writable too.
#[must_use]
pub fn explain_unwritable_tree(directory: &Path, error: &io::Error) -> String {
    explain(directory, error, " -R")
}

/// `flag` is passed to the suggested `chown` and `chmod` commands.
fn explain(directory: &Path, error: &io::Error, flag: &str) -> String {
    let (uid, gid) = (geteuid().as_raw(), getegid().as_raw());
    let shown = shell_word(&directory.to_string_lossy());
    let existing = nearest_existing(directory);
    if !existing.is_dir() {
        return format!(
            "{} is not a directory; specify a directory, or remove the file",
            existing.display()
        );
    }
    // A read-only bind mount with the wrong owner reports EACCES, but chown cannot fix it.
    let is_read_only = rustix::fs::statvfs(existing)
        .is_ok_and(|stats| stats.f_flag.contains(StatVfsMountFlags::RDONLY));
    match error.kind() {
        kind if is_read_only || kind == ErrorKind::ReadOnlyFilesystem => format!(
            "read-only file system; mount a volume at {shown} that UID {uid} can write to, \
             without `:ro` or `readOnly`"
        ),
        ErrorKind::PermissionDenied => explain_blocked(directory).unwrap_or_else(|| {
            let mut detail = ownership(existing);
            let chown = format!("chown{flag} {uid}:{gid} {shown}");
            let fix = if existing != directory {
                format!("mkdir -p {shown} && {chown}")
            } else if check_writable(directory).is_ok() {
                detail = " on a file in the directory".to_owned();
                format!("{chown} && chmod{flag} u+rwX {shown}")
            } else if directory.metadata().is_ok_and(|it| it.uid() == uid) {
                format!("{chown} && chmod{flag} u+rwX {shown}")
            } else {
                chown
            };
            format!(
                "permission denied for UID {uid}{detail}; run `{fix}` ({IN_CONTAINER}), or in \
                 Kubernetes set securityContext.fsGroup to {gid}"
            )
        }),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            format!("{error}; free up space for UID {uid}, or enlarge the volume")
        }
        _ => {
            format!("{error}; make it a directory that UID {uid} can write to (chown, chmod u+rwx)")
        }
    }
}

/// The cause of a failure to read a file or directory, with the fix if permission was denied.
#[must_use]
pub fn explain_unreadable(path: &Path, error: &io::Error) -> String {
    if error.kind() != ErrorKind::PermissionDenied {
        return error.to_string();
    }
    if let Some(blocked) = explain_blocked(path) {
        return blocked;
    }
    let (uid, gid) = (geteuid().as_raw(), getegid().as_raw());
    let flag = if path.is_dir() { " -R" } else { "" };
    format!(
        "permission denied for UID {uid}{}; run `chown{flag} {uid}:{gid} {}` ({IN_CONTAINER}), or in \
         Kubernetes set securityContext.fsGroup to {gid}",
        ownership(path),
        shell_word(&path.to_string_lossy())
    )
}

/// Explains that a parent directory cannot be entered. It may be someone's home directory, so the
/// fix is not a command that would change its owner.
fn explain_blocked(path: &Path) -> Option<String> {
    let parent = nearest_existing(path);
    let is_blocked = parent != path && rustix::fs::access(parent, Access::EXEC_OK).is_err();
    let (uid, gid) = (geteuid().as_raw(), getegid().as_raw());
    is_blocked.then(|| {
        format!(
            "permission denied for UID {uid}{}; give that UID access to the directory and the \
             files that it needs (chown, chmod), or in Kubernetes set securityContext.fsGroup to \
             {gid}",
            ownership(parent)
        )
    })
}

fn nearest_existing(path: &Path) -> &Path {
    let found = path.ancestors().find(|path| path.exists());
    found.unwrap_or(Path::new("."))
}

fn ownership(path: &Path) -> String {
    let Ok(metadata) = path.metadata() else {
        return String::new();
    };
    let (uid, gid, mode) = (metadata.uid(), metadata.gid(), metadata.mode() & 0o777);
    format!(
        " ({} has owner {uid}:{gid} and mode {mode:03o})",
        path.display()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_is_reported_with_the_uid_and_its_own_fix() {
        let parent = tempfile::tempdir().unwrap();
        let missing = parent.path().join("a/b");
        let uid = format!("UID {}", geteuid().as_raw());
        for (path, kind, fix) in [
            (parent.path(), ErrorKind::PermissionDenied, "fsGroup"),
            (parent.path(), ErrorKind::PermissionDenied, "chmod u+rwX"),
            (&missing, ErrorKind::PermissionDenied, "mkdir -p"),
            (&missing, ErrorKind::ReadOnlyFilesystem, "mount a volume"),
            (parent.path(), ErrorKind::StorageFull, "free up space"),
        ] {
            let text = explain_unwritable(path, &kind.into());
            assert!(text.contains(&uid) && text.contains(fix), "{text}");
        }
    }

    #[test]
    fn a_file_in_place_of_a_directory_is_not_reported_as_a_permission_problem() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let expected = format!("{} is not a directory", file.path().display());
        for path in [file.path(), &file.path().join("below")] {
            let error = std::fs::create_dir_all(path).unwrap_err();
            let text = explain_unwritable(path, &error);
            assert!(
                text.starts_with(&expected) && !text.contains("chown"),
                "{text}"
            );
        }
    }
}
