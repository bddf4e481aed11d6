//! File access on volumes that this process may not own, as in containers.
//!
//! This module explains why a directory or file cannot be used and how to fix that. It does not
//! change owners or modes.

use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{Access, StatVfsMountFlags};
use rustix::process::{getegid, geteuid, getgroups};
use vigilmon_common::shell::shell_word;

/// Checks that this process can create files in a directory.
pub(crate) fn check_writable(directory: &Path) -> io::Result<()> {
    let access = Access::WRITE_OK | Access::EXEC_OK;
    Ok(rustix::fs::access(directory, access)?)
}

/// Whether `gid` is the primary or a supplementary group of this process.
pub(crate) fn is_own_group(gid: u32) -> bool {
    let mut groups = getgroups().unwrap_or_default();
    groups.push(getegid());
    groups.iter().any(|group| group.as_raw() == gid)
}

/// The cause of a failure to create or write to a directory, and the fix.
pub(crate) fn explain_unwritable(directory: &Path, error: &io::Error) -> String {
    let (uid, gid) = (geteuid().as_raw(), getegid().as_raw());
    let shown = shell_word(&directory.to_string_lossy());
    let existing = nearest_existing(directory);
    // A read-only bind mount with the wrong owner reports EACCES, but chown cannot fix it.
    let is_read_only = rustix::fs::statvfs(existing)
        .is_ok_and(|stats| stats.f_flag.contains(StatVfsMountFlags::RDONLY));
    match error.kind() {
        kind if is_read_only || kind == ErrorKind::ReadOnlyFilesystem => format!(
            "read-only file system; mount a volume at {shown} that UID {uid} can write to, \
             without `:ro` or `readOnly`"
        ),
        ErrorKind::PermissionDenied => {
            let fix = if existing != directory {
                format!("`mkdir -p {shown} && chown {uid}:{gid} {shown}`")
            } else if directory.metadata().is_ok_and(|it| it.uid() == uid) {
                format!("`chown -R {uid}:{gid} {shown} && chmod -R u+rwX {shown}`")
            } else {
                format!("`chown -R {uid}:{gid} {shown}`")
            };
            format!(
                "permission denied for UID {uid}{}; run {fix}, or in Kubernetes set \
                 securityContext.fsGroup to {gid}",
                ownership(existing)
            )
        }
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            format!("{error}; free up space for UID {uid}, or enlarge the volume")
        }
        _ => {
            format!("{error}; make it a directory that UID {uid} can write to (chown, chmod u+rwx)")
        }
    }
}

/// The cause of a failure to read a file or directory, with the fix if permission was denied.
pub(crate) fn explain_unreadable(path: &Path, error: &io::Error) -> String {
    if error.kind() != ErrorKind::PermissionDenied {
        return error.to_string();
    }
    let (uid, gid) = (geteuid().as_raw(), getegid().as_raw());
    let existing = nearest_existing(path);
    format!(
        "permission denied for UID {uid}{}; run `chown -R {uid}:{gid} {}`, or in Kubernetes set \
         securityContext.fsGroup to {gid}",
        ownership(existing),
        shell_word(&existing.to_string_lossy())
    )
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
            (parent.path(), ErrorKind::PermissionDenied, "chmod -R u+rwX"),
            (&missing, ErrorKind::PermissionDenied, "mkdir -p"),
            (&missing, ErrorKind::ReadOnlyFilesystem, "mount a volume"),
            (parent.path(), ErrorKind::StorageFull, "free up space"),
        ] {
            let text = explain_unwritable(path, &kind.into());
            assert!(text.contains(&uid) && text.contains(fix), "{text}");
        }
    }
}
