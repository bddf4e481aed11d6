//! Creates the volumes of a pod with the layout, owners and modes that a kubelet gives them.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::path::{Path, PathBuf};

use reqwest::Method;
use serde_json::{Value, json};
use vigilmon_tests::process::ProcessBuilder;

use super::control_plane::ControlPlane;
use super::{items, namespace, text};
use crate::images::podman::{finish, succeeded};

type Files = Vec<(String, Vec<u8>)>;

/// The directory of a volume, or `None` while an object or key that it needs is missing.
pub(super) fn prepare(plane: &ControlPlane, pod: &Value, volume: &Value) -> Option<PathBuf> {
    let group = &pod["spec"]["securityContext"]["fsGroup"];
    let group = serde_json::from_value(group.clone()).unwrap_or(0);
    let directory_of = |owner: &Value| {
        let uid = text(&owner["metadata"]["uid"]);
        let name = text(&volume["name"]);
        plane.directory().join(format!("volume-{uid}-{name}"))
    };
    if let Some(claim) = volume["persistentVolumeClaim"]["claimName"].as_str() {
        let claim = plane.get(namespace(pod), &format!("persistentvolumeclaims/{claim}"))?;
        let directory = directory_of(&claim);
        create_directory(&directory, group, 0o2775);
        create_directory(&directory.join("lost+found"), group, 0o2770);
        // Storage drivers can apply `fsGroup` to all files at each mount.
        let chmod = ProcessBuilder::new("chmod")
            .args(["-R", "g+rwX"])
            .args([&directory]);
        succeeded(finish(chmod.command()));
        return Some(directory);
    }
    let directory = directory_of(pod);
    if volume["emptyDir"].is_object() {
        create_directory(&directory, group, 0o2777);
        return Some(directory);
    }
    let (source, files) = match (&volume["secret"], &volume["configMap"]) {
        (Value::Null, Value::Null) => (&volume["projected"], service_account_files(plane, pod)?),
        (Value::Null, map) => (map, config_map_files(plane, pod, map)?),
        (secret, _) => (secret, secret_files(plane, pod, secret)?),
    };
    let mode = serde_json::from_value(source["defaultMode"].clone()).unwrap();
    write_files(&directory, &files, group, mode);
    Some(directory)
}

/// The value of a key in a Secret.
pub(super) fn secret_value(secret: &Value, key: &str) -> Option<Vec<u8>> {
    let script = r#"printf %s "$0" | base64 -d"#;
    let decode = ProcessBuilder::new("sh").args(["-c", script, secret["data"][key].as_str()?]);
    Some(decode.command().output().unwrap().stdout)
}

fn secret_files(plane: &ControlPlane, pod: &Value, source: &Value) -> Option<Files> {
    let name = text(&source["secretName"]);
    let secret = plane.get(namespace(pod), &format!("secrets/{name}"))?;
    let file = |item: &Value| {
        let value = secret_value(&secret, text(&item["key"]))?;
        Some((text(&item["path"]).to_owned(), value))
    };
    items(&source["items"]).iter().map(file).collect()
}

fn config_map_files(plane: &ControlPlane, pod: &Value, source: &Value) -> Option<Files> {
    let name = text(&source["name"]);
    let map = plane.get(namespace(pod), &format!("configmaps/{name}"))?;
    let file = |(key, value): (&String, &Value)| (key.clone(), text(value).into());
    Some(map["data"].as_object()?.iter().map(file).collect())
}

/// The contents of the only projected volume, which the API server adds for a service account.
fn service_account_files(plane: &ControlPlane, pod: &Value) -> Option<Files> {
    let namespace = namespace(pod);
    let account = text(&pod["spec"]["serviceAccountName"]);
    let path = format!("serviceaccounts/{account}/token");
    let token = plane.call(Method::POST, namespace, &path, Some(json!({"spec": {}})))?;
    let root = plane.get(namespace, "configmaps/kube-root-ca.crt")?;
    let files = [
        ("token", text(&token["status"]["token"])),
        ("ca.crt", text(&root["data"]["ca.crt"])),
        ("namespace", namespace),
    ];
    let files = files.map(|(name, contents)| (name.to_owned(), contents.into()));
    Some(files.into())
}

/// Each file is a symbolic link through `..data`, which is itself a link to a hidden directory.
fn write_files(directory: &Path, files: &Files, group: u32, mode: u32) {
    if directory.exists() {
        fs::remove_dir_all(directory).unwrap();
    }
    create_directory(directory, group, 0o3777);
    create_directory(&directory.join("..1"), group, 0o2755);
    symlink("..1", directory.join("..data")).unwrap();
    for (name, contents) in files {
        let path = Path::new("..data").join(name);
        fs::write(directory.join(&path), contents).unwrap();
        fs::set_permissions(directory.join(&path), Permissions::from_mode(mode | 0o440)).unwrap();
        symlink(path, directory.join(name)).unwrap();
    }
}

fn create_directory(path: &Path, group: u32, mode: u32) {
    fs::create_dir_all(path).unwrap();
    chown(path, Some(0), Some(group)).unwrap();
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}
