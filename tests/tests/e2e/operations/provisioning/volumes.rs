//! Directories with the owners and modes of container volumes.
//!
//! As root, the tests run the programs as another user, so that the volumes belong to someone else.
//! Otherwise the same layouts belong to the current user.

use std::ffi::OsString;
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::path::Path;

use rustix::process::getuid;
use tempfile::TempDir;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{programs, wait};

use super::{WAIT_TIMEOUT, as_admin, contents, init, provisioned, regions, text};

const POD_UID: u32 = 10001;
/// A supplementary group, like `fsGroup`.
const POD_GROUP: u32 = 10002;

fn uid() -> u32 {
    match getuid().as_raw() {
        0 => POD_UID,
        uid => uid,
    }
}

/// The command prefix that drops root privileges.
fn unprivileged() -> Vec<OsString> {
    if !getuid().is_root() {
        return Vec::new();
    }
    let words = format!(
        "setpriv --reuid {POD_UID} --regid {POD_UID} --groups {POD_GROUP} --pdeathsig KILL --"
    );
    words.split(' ').map(OsString::from).collect()
}

/// The command prefix that bind-mounts a directory read-only, in a private mount namespace.
fn read_only(directory: &Path) -> Vec<OsString> {
    let mut words = vec!["unshare", "--mount"];
    if !getuid().is_root() {
        words.extend(["--user", "--map-root-user"]);
    }
    let script = r#"mount --bind -o ro "$0" "$0" && exec "$@""#;
    words.extend(["sh", "-c", script, directory.to_str().unwrap()]);
    words
        .into_iter()
        .map(OsString::from)
        .chain(unprivileged())
        .collect()
}

fn set_access(path: &Path, mode: u32) {
    if getuid().is_root() {
        chown(path, None, Some(POD_GROUP)).unwrap();
    }
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

fn accessible_directory() -> TempDir {
    let directory = TempDir::new().unwrap();
    set_access(directory.path(), 0o755);
    directory
}

/// Publishes the files of `source` as the kubelet publishes a version of a Secret.
fn publish(source: &Path, volume: &Path, version: &str) {
    let files = contents(source);
    fs::create_dir(volume.join(version)).unwrap();
    set_access(&volume.join(version), 0o2755);
    for (name, text) in &files {
        let path = volume.join(version).join(name);
        fs::write(&path, text).unwrap();
        set_access(&path, 0o440);
    }
    let previous = fs::read_link(volume.join("..data"));
    symlink(version, volume.join("..data_tmp")).unwrap();
    fs::rename(volume.join("..data_tmp"), volume.join("..data")).unwrap();
    for name in files.keys().filter(|name| !volume.join(name).exists()) {
        symlink(Path::new("..data").join(name), volume.join(name)).unwrap();
    }
    if let Ok(previous) = previous {
        fs::remove_dir_all(volume.join(previous)).unwrap();
    }
}

/// Creates `data` as a freshly formatted volume with `fsGroup`.
fn with_data_volume() -> TempDir {
    let directory = accessible_directory();
    let data = directory.path().join("data");
    fs::create_dir_all(data.join("lost+found")).unwrap();
    set_access(&data.join("lost+found"), 0o700);
    set_access(&data, 0o2775);
    directory
}

#[test]
fn a_secret_volume_provides_the_keys_and_tokens_and_can_be_updated() {
    let (source, secret) = (TempDir::new().unwrap(), accessible_directory());
    init(source.path(), "eu");
    publish(source.path(), secret.path(), "..1");
    let options = provisioned(Options::coordinator(), secret.path());
    let options = options.within(&read_only(secret.path()));
    let mut up = Up::start_in(with_data_volume(), &options);
    assert_eq!(regions(&as_admin(&up, source.path())), ["eu"]);

    init(source.path(), "us");
    publish(source.path(), secret.path(), "..2");
    let cli = up.cli();
    wait::until_true_slow("the region is added", WAIT_TIMEOUT, || {
        regions(&cli) == ["eu", "us"]
    });
    up.start_again(&options);
    assert_eq!(regions(&cli), ["eu", "us"]);
}

#[test]
fn a_shared_volume_keeps_its_contents_private_and_survives_a_remount() {
    let options = Options::new().embedded().within(&unprivileged());
    let options = options.args(&["--regions", "local"]);
    let mut up = Up::start_in(with_data_volume(), &options);
    up.stop();
    let data = up.data();
    assert!(data.join("state").exists());
    if data.metadata().unwrap().mode() & 0o077 != 0 {
        for entry in fs::read_dir(&data).unwrap().map(Result::unwrap) {
            assert_eq!(entry.metadata().unwrap().mode() & 0o077, 0, "{entry:?}");
        }
    }

    // The kubelet does this to a volume with `fsGroup` whenever it mounts it.
    let chmod = ProcessBuilder::new("chmod")
        .args(["-R", "g+rwX"])
        .args([&data]);
    assert!(chmod.command().status().unwrap().success());
    up.start_again(&options);
    assert_eq!(regions(&up.cli()), ["local"]);
}

#[test]
fn an_unwritable_volume_is_one_error_with_the_cause_the_uid_and_the_fix() {
    let volume = accessible_directory();
    // The owner of the volume itself could make it writable.
    let path = match getuid().is_root() {
        true => volume.path().to_owned(),
        false => volume.path().join("data"),
    };
    set_access(volume.path(), 0o555);
    let uid = format!("UID {}", uid());
    let denied = ["permission denied", &uid, "chown", "fsGroup"];
    let mounted = ["read-only file system", "UID ", "mount a volume", ":ro"];
    let ports = "--http 127.0.0.1:0 --grpc 127.0.0.1:0";
    for (prefix, expected) in [
        (unprivileged(), denied),
        (read_only(volume.path()), mounted),
    ] {
        for (program, arguments) in [
            ("vigilmon-coordinator", format!("{ports} --data")),
            ("vigilmon-coordinator", "init --out".to_owned()),
            ("vigilmon", format!("up {ports} --data")),
        ] {
            let builder = ProcessBuilder::new(programs::vigilmon(program)).within(&prefix);
            let builder = builder.args(arguments.split(' ')).args([&path]);
            let output = builder.directory(volume.path()).command().output().unwrap();
            let error = text(&output.stderr);
            assert_eq!(output.status.code(), Some(1), "{arguments}: {error}");
            assert_eq!(error.lines().count(), 1, "{arguments}: {error}");
            for part in expected.into_iter().chain(path.to_str()) {
                assert!(error.contains(part), "{arguments}: {part} in {error}");
            }
        }
    }
}

#[test]
fn an_inaccessible_parent_is_reported_without_suggesting_a_recursive_chown() {
    let root = accessible_directory();
    let home = root.path().join("home");
    init(&home.join("keys"), "eu");
    set_access(&home, 0o600);
    let plan = super::coordinator()
        .within(&unprivileged())
        .args(["--check-config", "--provision"]);
    let output = plan.args([home.join("keys")]).command().output().unwrap();
    set_access(&home, 0o700);
    let error = text(&output.stderr);
    assert!(
        error.contains(&format!("{} has owner", home.display())),
        "{error}"
    );
    assert!(
        error.contains("mode 600") && !error.contains("chown -R"),
        "{error}"
    );
}
