//! Reads configuration from files, directories and standard input, and writes exported files.
//!
//! An unreadable file does not stop the others from being read, so all errors are reported
//! together.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde::de::IgnoredAny;
use vigilmon_common::text;
use vigilmon_proto::keys::LISTS;
use vigilmon_yaml::problems::Unreadable;

use crate::atomic_file::AtomicFile;
use crate::failure::{Failure, exit};

/// The limit on the total size of all files.
pub(crate) const BYTES_MAX: u64 = 10 * 1024 * 1024;
/// The maximum directory depth.
const DEPTH_MAX: usize = 8;
const FILES_MAX: usize = 1000;
/// The path that selects standard input.
pub(crate) const STDIN: &str = "-";
/// The mode of a new file, before the umask.
const MODE: u32 = 0o666;
/// The mode of a file that contains secrets.
const PRIVATE_MODE: u32 = 0o600;
/// The extensions of the files that are read from directories, case-insensitive.
const EXTENSIONS: [&str; 2] = ["yaml", "yml"];

/// A file that was specified or found in a directory.
pub(super) struct File {
    /// The name used in error messages.
    pub(super) name: String,
    /// The base directory for relative paths in the file.
    pub(super) directory: PathBuf,
    pub(super) text: Result<String, Unreadable>,
}

#[derive(Default)]
pub(super) struct InputFiles {
    /// The files of a directory are sorted by name.
    pub(super) files: Vec<File>,
    /// Files in directories that look like configuration but were skipped because of their
    /// extension.
    pub(super) skipped: Vec<PathBuf>,
}

pub(super) fn gather(paths: &[PathBuf]) -> Result<InputFiles, Failure> {
    let mut found = FoundPaths::default();
    for path in paths {
        if path.is_dir() {
            let before = found.paths.len();
            found.walk(path, 0)?;
            if found.paths.len() == before {
                return Err(no_files_error(path, &found.skipped));
            }
        } else {
            found.paths.push(path.clone());
        }
    }
    if found.paths.len() > FILES_MAX {
        let message = format!("too many files: {}", found.paths.len());
        return Err(Failure::new(
            exit::FAILED,
            message,
            format!("use at most {FILES_MAX} files"),
        ));
    }
    let mut remaining_bytes = BYTES_MAX;
    let files = found
        .paths
        .iter()
        .map(|path| read(path, &mut remaining_bytes));
    Ok(InputFiles {
        files: files.collect::<Result<_, _>>()?,
        skipped: found.skipped,
    })
}

/// The YAML files in a directory and its subdirectories, sorted by path.
pub(crate) fn yaml_files(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let mut found = FoundPaths::default();
    found.walk(directory, 0)?;
    Ok(found.paths)
}

fn no_files_error(directory: &Path, skipped: &[PathBuf]) -> Failure {
    let message = format!("{} contains no *.yaml or *.yml files", directory.display());
    let hint = match skipped {
        [] => "specify the configuration files or their directory".to_owned(),
        [first, ..] => format!("rename {}, or specify it with -f", first.display()),
    };
    Failure::new(exit::FAILED, message, hint)
}

#[derive(Default)]
struct FoundPaths {
    paths: Vec<PathBuf>,
    skipped: Vec<PathBuf>,
}

impl FoundPaths {
    /// Skips hidden entries, which belong to version control, volume mounts and editors.
    fn walk(&mut self, directory: &Path, depth: usize) -> Result<(), Failure> {
        if depth > DEPTH_MAX {
            let message = format!("{} is nested too deeply", directory.display());
            return Err(Failure::new(
                exit::FAILED,
                message,
                format!("nest directories at most {DEPTH_MAX} levels deep"),
            ));
        }
        let entries = fs::read_dir(directory).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let unreadable = |error| {
            let message = format!("cannot read {}: {error}", directory.display());
            Failure::new(exit::FAILED, message, "")
        };
        let mut entries: Vec<PathBuf> = entries
            .map_err(unreadable)?
            .into_iter()
            .filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'))
            .map(|entry| entry.path())
            .collect();
        entries.sort();
        for path in entries {
            if path.is_dir() {
                self.walk(&path, depth + 1)?;
            } else if is_yaml(&path) {
                self.paths.push(path);
            } else if looks_like_configuration(&path) {
                self.skipped.push(path);
            }
        }
        Ok(())
    }
}

fn is_yaml(path: &Path) -> bool {
    let extension = path.extension().and_then(OsStr::to_str);
    extension.is_some_and(|extension| {
        EXTENSIONS
            .iter()
            .any(|one| one.eq_ignore_ascii_case(extension))
    })
}

/// Whether a skipped file was probably meant to be read: `monitors.yaml.txt`, as Windows editors
/// save it, or JSON with configuration keys. Backups (`.bak`, `~`) and templates do not count.
fn looks_like_configuration(path: &Path) -> bool {
    let extension = path.extension().and_then(OsStr::to_str).unwrap_or_default();
    if extension.eq_ignore_ascii_case("txt") {
        return path
            .file_stem()
            .is_some_and(|stem| is_yaml(Path::new(stem)));
    }
    let is_small =
        || fs::metadata(path).is_ok_and(|meta| meta.is_file() && meta.len() <= BYTES_MAX);
    if !extension.eq_ignore_ascii_case("json") || !is_small() {
        return false;
    }
    let bytes = fs::read(path).unwrap_or_default();
    let text = text::decode(&bytes).unwrap_or_default();
    let map = serde_json::from_str::<BTreeMap<String, IgnoredAny>>(&text).unwrap_or_default();
    map.keys()
        .any(|key| LISTS.iter().any(|(list, _)| list == key))
}

fn read(path: &Path, remaining_bytes: &mut u64) -> Result<File, Failure> {
    let name = match path.to_str() {
        Some(STDIN) => "<stdin>".to_owned(),
        _ => path.display().to_string(),
    };
    let directory = path.parent().unwrap_or(Path::new("")).to_owned();
    let source: std::io::Result<Box<dyn Read>> = if path.as_os_str() == STDIN {
        Ok(Box::new(std::io::stdin()))
    } else {
        fs::File::open(path).map(|file| Box::new(file) as Box<dyn Read>)
    };
    let mut bytes = Vec::new();
    let read = source.and_then(|source| source.take(*remaining_bytes + 1).read_to_end(&mut bytes));
    if let Err(error) = read {
        let text = Err(Unreadable::without_location(format!(
            "cannot be read: {error}"
        )));
        return Ok(File {
            name,
            directory,
            text,
        });
    }
    let length = bytes.len() as u64;
    if length > *remaining_bytes {
        let message = format!(
            "{name}: the files exceed {} MiB in total",
            BYTES_MAX / 1024 / 1024
        );
        return Err(Failure::new(
            exit::FAILED,
            message,
            "split the configuration and apply each part separately",
        ));
    }
    *remaining_bytes -= length;
    let text = text::decode(&bytes).map(Cow::into_owned);
    let text = text.map_err(|error| Unreadable {
        location: Some(error.position()),
        message: error.to_string(),
    });
    Ok(File {
        name,
        directory,
        text,
    })
}

/// Fails if the file exists. It may be hand-written and hold the only copy of a secret.
pub(crate) fn reject_existing(path: &Path) -> Result<(), Failure> {
    if !path.is_file() {
        return Ok(());
    }
    let message = format!("{} already exists and was not changed", path.display());
    let hint =
        "specify another file, or use --force to overwrite it and lose its comments and secrets";
    Err(Failure::new(exit::FAILED, message, hint))
}

/// Writes a document. An existing file requires `force`, is replaced atomically and keeps its mode.
/// Special files, such as pipes, are written directly. With `has_secrets`, only the owner can read
/// the file.
pub(crate) fn write(
    path: &Path,
    text: &str,
    force: bool,
    has_secrets: bool,
) -> Result<(), Failure> {
    if !force {
        // The file may have been created since the caller checked.
        reject_existing(path)?;
    }
    // Replace the target of a symlink, not the link.
    let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let text = format!("{text}\n");
    let written = match fs::metadata(&target) {
        Ok(other) if !other.is_file() => fs::write(&target, text),
        _ if has_secrets => replace(&target, &text, PRIVATE_MODE),
        Ok(former) => replace(&target, &text, former.permissions().mode() & 0o777),
        Err(_) => replace(&target, &text, MODE),
    };
    written.map_err(|error| {
        let message = format!("cannot write {}: {error}", path.display());
        let hint = "specify a file in a writable directory";
        Failure::new(exit::FAILED, message, hint)
    })
}

fn replace(target: &Path, text: &str, mode: u32) -> std::io::Result<()> {
    let mut file = AtomicFile::create(target, mode)?;
    file.write_all(text.as_bytes())?;
    file.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(gathered: &InputFiles) -> Vec<String> {
        let name = |file: &File| Path::new(&file.name).file_name().unwrap().to_owned();
        let names = gathered.files.iter().map(name);
        names.map(|name| name.into_string().unwrap()).collect()
    }

    #[test]
    fn a_directory_is_read_in_order_without_hidden_files_or_backups() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name);
        fs::create_dir(at("b")).unwrap();
        fs::create_dir(at(".git")).unwrap();
        for name in [
            "c.yml",
            "a.yaml",
            "b/x.yaml",
            "d.YAML",
            "e.Yml",
            ".git/y.yaml",
            ".a.yaml.swp",
            "a.yaml~",
            "#a.yaml#",
            "a.yaml.bak",
            "notes.txt",
        ] {
            fs::write(at(name), name).unwrap();
        }
        let gathered = gather(&[directory.path().to_owned()]).unwrap();
        assert_eq!(
            names(&gathered),
            ["a.yaml", "x.yaml", "c.yml", "d.YAML", "e.Yml"]
        );
        assert_eq!(gathered.skipped, Vec::<PathBuf>::new());
    }

    #[test]
    fn skipped_files_that_look_like_configuration_are_reported() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name);
        fs::write(at("a.yaml"), "").unwrap();
        fs::write(at("b.yaml.txt"), "").unwrap();
        fs::write(at("c.json"), "\u{feff}{\"monitors\": []}").unwrap();
        fs::write(at("package.json"), "{\"name\": \"x\"}").unwrap();
        fs::write(at("schema.json"), "{\"properties\": {\"monitors\": {}}}").unwrap();
        let gathered = gather(&[directory.path().to_owned()]).unwrap();
        assert_eq!(gathered.skipped, [at("b.yaml.txt"), at("c.json")]);
    }

    #[test]
    fn a_directory_without_yaml_is_rejected_with_a_hint_about_skipped_files() {
        let directory = tempfile::tempdir().unwrap();
        assert!(gather(&[directory.path().to_owned()]).is_err());
        fs::write(directory.path().join("a.yml.txt"), "").unwrap();
        let error = gather(&[directory.path().to_owned()]).err().unwrap();
        assert!(error.hint.contains("a.yml.txt"), "{error:?}");
    }

    #[test]
    fn the_size_limit_applies_to_all_files_combined() {
        let directory = tempfile::tempdir().unwrap();
        let half = vec![b'#'; usize::try_from(BYTES_MAX / 2 + 1).unwrap()];
        fs::write(directory.path().join("a.yaml"), &half).unwrap();
        assert_eq!(
            gather(&[directory.path().to_owned()]).unwrap().files.len(),
            1
        );
        fs::write(directory.path().join("b.yaml"), &half).unwrap();
        assert!(gather(&[directory.path().to_owned()]).is_err());
    }
}
