//! Reads the user's files, passes them to an importer, and explains unsuitable input.

use std::fs::{self, File};
use std::io::{BufReader, Cursor, Read};
use std::path::{Path, PathBuf};

use vigilmon_common::shell::shell_word;
use vigilmon_common::{sql_dump, text};

use super::report::{Report, one_line};
use super::{Import, Source, Tool, Value, blackbox, gatus, kuma, list, upptime};
use crate::configuration::{STDIN, tree, yaml_files};
use crate::failure::{Failure, exit};

/// Limit on all text files together. A Kuma backup needs about 3 KB for each monitor.
const BYTES_MAX: u64 = 64 * 1024 * 1024;
const SQLITE_HEADER: &[u8] = b"SQLite format 3\0";
const GZIP_HEADER: &[u8] = b"\x1f\x8b";
const ZIP_HEADER: &[u8] = b"PK\x03\x04";
/// The container of Excel's `.xls` files.
const OLE_HEADER: &[u8] = b"\xd0\xcf\x11\xe0";
/// The offset of the first entry's name in a ZIP file.
const ZIP_NAME_OFFSET: usize = 30;
/// How the names of the entries in an Office Open XML or OpenDocument file start.
const SPREADSHEET_ENTRIES: [&str; 5] =
    ["[Content_Types]", "_rels/", "docProps/", "xl/", "mimetype"];
const SPREADSHEET_EXTENSIONS: [&str; 5] = ["xlsx", "xlsm", "xlsb", "ods", "numbers"];
/// How many bytes are read to recognize a format. A dump's header can be in its second line.
const HEADER_MAX: u64 = 256;

enum Content {
    /// A SQLite database. It can be very large, so only its header has been read.
    Database,
    /// An SQL dump, which can be as large.
    Dump(Box<dyn Read>),
    Text(String),
}

/// Imports the files and directories of a tool.
pub(crate) fn read(tool: Tool, paths: &[PathBuf]) -> Result<Import, Failure> {
    if matches!(tool, Tool::UptimeKuma | Tool::Upptime | Tool::List) && paths.len() > 1 {
        let message = format!("`import {}` accepts only one file", tool.argument());
        return Err(Failure::usage(message, "import each file separately"));
    }
    let input = Input { tool, paths };
    let mut files = Vec::new();
    for path in paths {
        files.extend(input.files_of(path)?);
    }
    let mut remaining = BYTES_MAX;
    let mut sources = Vec::new();
    for path in &files {
        let content = input.load(path, &mut remaining);
        if tool == Tool::UptimeKuma {
            let imported = content.and_then(|it| input.import_kuma(path, it));
            return match kuma::uses_mariadb(path) {
                true => input.with_mariadb_advice(path, imported),
                false => imported,
            };
        }
        let of_kuma = |reason| input.suggest(input.failure(path, reason), Some(Tool::UptimeKuma));
        let text = match content? {
            Content::Text(text) => text,
            Content::Database => return Err(of_kuma("it is a SQLite database")),
            Content::Dump(_) => return Err(of_kuma("it is an SQL dump")),
        };
        if tool == Tool::List {
            return input.import_list(path, &text);
        }
        sources.push(input.parse(path, &text)?);
    }
    let imported = match (tool, sources.first()) {
        _ if sources.iter().all(Source::is_empty) => Err("it is empty".to_owned()),
        (Tool::Upptime, Some(source)) => upptime::import(source),
        (Tool::Blackbox, _) => blackbox::import(&sources),
        _ => gatus::import(&sources),
    };
    imported.map_err(|reason| input.explain(failure(tool, &names(paths), &reason), &sources))
}

/// The error for input from which no monitor or heartbeat was imported.
pub(crate) fn no_checks(tool: Tool, paths: &[PathBuf], report: &Report) -> Failure {
    if report.has_skipped_checks() {
        let mut failure = failure(tool, &names(paths), "all of its checks were skipped");
        "see the warnings above for the reasons".clone_into(&mut failure.hint);
        return failure;
    }
    failure(tool, &names(paths), "it contains no checks")
}

fn failure(tool: Tool, name: &str, reason: &str) -> Failure {
    let message = one_line(&format!("cannot import {name}: {reason}"));
    let hint = format!("expected {}", tool.expected());
    Failure::new(exit::FAILED, message, hint)
}

fn is_own_file(document: &Value) -> bool {
    !document.get("monitors").is_null()
}

fn is_spreadsheet(path: &Path, header: &[u8]) -> bool {
    let extension = path.extension().unwrap_or_default();
    let entry = header.get(ZIP_NAME_OFFSET..).unwrap_or_default();
    let has_extension = SPREADSHEET_EXTENSIONS
        .iter()
        .any(|it| extension.eq_ignore_ascii_case(it));
    let has_entry = SPREADSHEET_ENTRIES
        .iter()
        .any(|it| entry.starts_with(it.as_bytes()));
    header.starts_with(OLE_HEADER)
        || (header.starts_with(ZIP_HEADER) && (has_extension || has_entry))
}

/// It also recognizes UTF-16 and a byte order mark.
fn is_dump(header: &[u8]) -> bool {
    let ascii = header.iter().filter(|it| it.is_ascii() && **it != 0);
    sql_dump::is_dump(&String::from_iter(ascii.copied().map(char::from)))
}

fn is_stdin(path: &Path) -> bool {
    path.as_os_str() == STDIN
}

fn name(path: &Path) -> String {
    match is_stdin(path) {
        true => "standard input".to_owned(),
        false => path.display().to_string(),
    }
}

fn names(paths: &[PathBuf]) -> String {
    let names: Vec<String> = paths.iter().map(|path| name(path)).collect();
    names.join(", ")
}

struct Input<'a> {
    tool: Tool,
    paths: &'a [PathBuf],
}

impl Input<'_> {
    fn failure(&self, path: &Path, reason: &str) -> Failure {
        failure(self.tool, &name(path), reason)
    }

    /// The file itself, or the tool's files in a directory.
    fn files_of(&self, path: &Path) -> Result<Vec<PathBuf>, Failure> {
        if is_stdin(path) || !path.is_dir() {
            return Ok(vec![path.to_owned()]);
        }
        let files = match self.tool {
            Tool::UptimeKuma => vec![path.join("kuma.db")],
            Tool::Upptime => vec![path.join(".upptimerc.yml")],
            Tool::Gatus | Tool::Blackbox => yaml_files(path)?,
            Tool::List => return Err(self.failure(path, "it is a directory")),
        };
        if files.is_empty() {
            let failure = self.failure(path, "it contains no *.yaml or *.yml files");
            let is_kuma = path.join("kuma.db").is_file();
            return Err(self.suggest(failure, is_kuma.then_some(Tool::UptimeKuma)));
        }
        Ok(files)
    }

    fn load(&self, path: &Path, remaining: &mut u64) -> Result<Content, Failure> {
        let unreadable = |error: std::io::Error| self.failure(path, &error.to_string());
        let mut file: Box<dyn Read> = match is_stdin(path) {
            true => Box::new(std::io::stdin()),
            false => Box::new(File::open(path).map_err(unreadable)?),
        };
        let mut bytes = Vec::new();
        let mut header = file.by_ref().take(HEADER_MAX);
        header.read_to_end(&mut bytes).map_err(unreadable)?;
        if bytes.starts_with(SQLITE_HEADER) {
            return Ok(Content::Database);
        }
        if is_dump(&bytes) {
            // PowerShell's `>` writes UTF-16, after decoding the dump with the console's code page.
            let reason = "it is an SQL dump in UTF-16, whose text may be damaged; dump it again with --result-file instead of `>`, and copy that file out of the container";
            return match bytes.contains(&0) {
                true => Err(self.failure(path, reason)),
                false => Ok(Content::Dump(Box::new(Cursor::new(bytes).chain(file)))),
            };
        }
        if is_spreadsheet(path, &bytes) {
            let reason = match self.tool == Tool::List {
                true => "it is a spreadsheet; save the sheet as CSV",
                false => {
                    "it is a spreadsheet; save the sheet as CSV, and use `vigilmon import list`"
                }
            };
            return Err(self.failure(path, reason));
        }
        if bytes.starts_with(GZIP_HEADER) || bytes.starts_with(ZIP_HEADER) {
            return Err(self.failure(path, "it is compressed; extract it first"));
        }
        let mut rest = file.take(*remaining + 1);
        rest.read_to_end(&mut bytes).map_err(unreadable)?;
        *remaining = remaining.checked_sub(bytes.len() as u64).ok_or_else(|| {
            let reason = format!("the input exceeds {} MiB", BYTES_MAX / 1024 / 1024);
            self.failure(path, &reason)
        })?;
        let text = text::decode(&bytes).map_err(|error| self.failure(path, &format!("it {error}")));
        let text = text?;
        tree::check_size(&text).map_err(|reason| self.failure(path, &format!("it {reason}")))?;
        Ok(Content::Text(text.into_owned()))
    }

    fn parse(&self, path: &Path, text: &str) -> Result<Source, Failure> {
        // A large Kuma backup exceeds the limits of the YAML parser.
        let documents = match Value::from_json(text) {
            Ok(document) => vec![document],
            Err(_) => Value::parse_yaml(text).map_err(|reason| self.failure(path, &reason))?,
        };
        let name = name(path);
        Ok(Source { name, documents })
    }

    fn import_list(&self, path: &Path, text: &str) -> Result<Import, Failure> {
        // Some lines of YAML or JSON can look like targets.
        let source = self.parse(path, text).ok();
        let mut documents = source.iter().flat_map(|source| &source.documents);
        let is_foreign = documents.any(|it| Tool::recognize(it).is_some() || is_own_file(it));
        let imported = match is_foreign {
            true => Err("it is not a list of targets".to_owned()),
            false => list::import(text),
        };
        imported.map_err(|reason| self.explain(self.failure(path, &reason), source.as_slice()))
    }

    fn import_kuma(&self, path: &Path, content: Content) -> Result<Import, Failure> {
        let is_file = !is_stdin(path) && fs::metadata(path).is_ok_and(|file| file.is_file());
        let imported = match content {
            Content::Database if is_file => kuma::import_database(path),
            Content::Database => {
                Err("a database cannot be read from a pipe; specify its path".to_owned())
            }
            Content::Dump(input) => kuma::import_dump(
                BufReader::new(input),
                path.parent().filter(|_| !is_stdin(path)),
                BYTES_MAX,
            ),
            Content::Text(text) => return self.import_kuma_backup(path, &text),
        };
        imported.map_err(|reason| self.failure(path, &reason))
    }

    /// An outdated database is still imported, as in earlier versions.
    fn with_mariadb_advice(
        &self,
        path: &Path,
        imported: Result<Import, Failure>,
    ) -> Result<Import, Failure> {
        let (cause, remedy) = (kuma::USES_MARIADB, kuma::DUMP_REMEDY);
        let mut import = imported.map_err(|failure| Failure {
            hint: remedy.to_owned(),
            ..match path.exists() {
                true => failure,
                false => self.failure(path, cause),
            }
        })?;
        import.warnings.insert(
            0,
            format!("{cause}, so this file is probably outdated; {remedy}"),
        );
        Ok(import)
    }

    fn import_kuma_backup(&self, path: &Path, text: &str) -> Result<Import, Failure> {
        let imported = match text.trim_start() {
            "" => Err("it is empty".to_owned()),
            start if start.starts_with('{') => kuma::import_backup(text),
            _ => Err(
                "it is not a SQLite database, JSON or an SQL dump with its comments; dump with the default options"
                    .to_owned(),
            ),
        };
        imported.map_err(|reason| {
            self.explain(
                self.failure(path, &reason),
                self.parse(path, text).ok().as_slice(),
            )
        })
    }

    /// Adds the right command to an error, if the content shows which one that is.
    fn explain(&self, mut failure: Failure, sources: &[Source]) -> Failure {
        let documents = || sources.iter().flat_map(|source| &source.documents);
        let tools: Vec<Tool> = documents().filter_map(Tool::recognize).collect();
        if tools.is_empty() && documents().any(is_own_file) {
            failure.remedies = vec![failure.hint];
            failure.hint = "this looks like a Vigilmon file; use `vigilmon apply -f`".to_owned();
            return failure;
        }
        let other = tools.first().filter(|_| !tools.contains(&self.tool));
        self.suggest(failure, other.copied())
    }

    fn suggest(&self, mut failure: Failure, tool: Option<Tool>) -> Failure {
        if let Some(tool) = tool {
            let word = |path: &PathBuf| shell_word(&path.to_string_lossy()).to_string();
            let paths: Vec<String> = self.paths.iter().map(word).collect();
            failure.remedies = vec![failure.hint];
            failure.hint = one_line(&format!(
                "this looks like a file from {}; run `vigilmon import {} {}`",
                tool.title(),
                tool.argument(),
                paths.join(" ")
            ));
        }
        failure
    }
}
