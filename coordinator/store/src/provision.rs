//! Token files: `admin.token` and `REGION.token`, which `init` writes and `--provision` reads.
//!
//! This module parses and validates them. The leader registers them in
//! `coordinator/src/app/provision.rs`.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use vigilmon_common::join_token::{self, Credential, InvalidCredential, JoinToken};
use vigilmon_common::name::Region;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::{redact, text};
use vigilmon_runtime::{files, volume};

use crate::tls::{CA_FILE, contains_ca};
use crate::token::{self, AGENT_PREFIX, API_PREFIX};

/// The file with an API token of the admin role.
pub const ADMIN_FILE: &str = "admin.token";
const SUFFIX: &str = ".token";
/// The number of hexadecimal digits after the prefix of an API or agent token.
const SECRET_DIGITS: usize = 64;
const RECREATE: &str = "restore it, or delete it and run `vigilmon-coordinator init` again";

#[derive(Clone, Debug)]
pub struct TokenFile {
    /// The file name, which also labels the token.
    pub name: String,
    pub digest: [u8; 32],
    pub kind: TokenKind,
}

#[derive(Clone, Debug)]
pub enum TokenKind {
    Admin,
    /// A plain agent token for the region in the file name.
    Agent(Region),
    Join(JoinToken),
}

/// The result of registering a token file.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Registration {
    Added,
    Exists,
    /// The token is revoked or expired, and stays so.
    Revoked,
    /// The token is valid, but for another region or role.
    OtherScope,
}

impl TokenFile {
    /// Parses a file, whose token must differ from those of `others`. A problem never contains any
    /// part of `contents`.
    pub fn parse(name: &str, contents: &str, others: &[Self]) -> Result<Self, Problem> {
        let problem = |message: String, remedy: &str| Problem {
            field: name.to_owned(),
            message,
            remedy: remedy.to_owned(),
            dangling: false,
        };
        let valid = |secret: &str, kind| {
            let digest = token::digest(secret);
            if let Some(other) = others.iter().find(|other| other.digest == digest) {
                return Err(problem(
                    format!("contains the same token as {}", other.name),
                    "delete it and run `vigilmon-coordinator init` again",
                ));
            }
            let name = name.to_owned();
            Ok(Self { name, digest, kind })
        };
        let missing = |expected: &str, prefix: &str| {
            let format = format!("{prefix} and {SECRET_DIGITS} hexadecimal digits");
            problem(format!("does not contain {expected} ({format})"), RECREATE)
        };
        if name == ADMIN_FILE {
            let secret = text::value(contents).unwrap_or_default();
            return match is_complete(secret, API_PREFIX) {
                true => valid(secret, TokenKind::Admin),
                false => Err(missing("an API token", API_PREFIX)),
            };
        }
        let stem = name.trim_suffix(SUFFIX);
        let region = Region::parse(stem).map_err(|error| {
            let remedy = format!("rename the file to REGION.token ({error}), or remove it");
            problem(format!("`{stem}` is not a valid region name"), &remedy)
        })?;
        let join = match Credential::parse(contents) {
            Ok(Credential::Join(join)) => *join,
            Ok(Credential::Agent(secret)) if is_complete(secret.expose(), AGENT_PREFIX) => {
                return valid(secret.expose(), TokenKind::Agent(region));
            }
            Err(InvalidCredential::Join(error)) => {
                return Err(problem(error.to_string(), RECREATE));
            }
            Ok(Credential::Agent(_)) | Err(_) => {
                let expected = format!("a join token ({}…) or an agent token", join_token::PREFIX);
                return Err(missing(&expected, AGENT_PREFIX));
            }
        };
        if *join.region() != region {
            let message = format!("contains a join token for region {}", join.region());
            let remedy = format!("rename it to {}", file_name(join.region()));
            return Err(problem(message, &remedy));
        }
        valid(join.secret().expose(), TokenKind::Join(join.clone()))
    }

    pub const fn join_token(&self) -> Option<&JoinToken> {
        match &self.kind {
            TokenKind::Join(token) => Some(token),
            TokenKind::Admin | TokenKind::Agent(_) => None,
        }
    }
}

/// A file defines its token, so a truncated or invented one would become a weak credential.
fn is_complete(secret: &str, prefix: &str) -> bool {
    let digits = secret.strip_prefix(prefix).unwrap_or_default();
    digits.len() == SECRET_DIGITS && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
}

pub fn file_name(region: &Region) -> String {
    format!("{region}{SUFFIX}")
}

/// Hidden files are skipped, because editors and the kubelet create them.
pub fn is_token_file(name: &str) -> bool {
    name.ends_with(SUFFIX) && !name.starts_with('.')
}

/// The sorted names of the token files in a directory.
pub fn list(directory: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory)? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.retain(|name| is_token_file(name));
    names.sort();
    Ok(names)
}

/// Reads a token or key file, following symbolic links. The error is the cause and the fix.
pub fn read_file(path: &Path) -> Result<String, String> {
    // Opening a named pipe would block. Docker creates a directory for a missing bind mount.
    if path.metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return Err("is not a regular file; remove it".to_owned());
    }
    files::text(path, files::VALUE_MAX).map_err(|error| {
        format!(
            "cannot be read: {}",
            volume::explain_unreadable(path, &error)
        )
    })
}

/// The valid token files in a directory, and the problems of the others.
///
/// Join tokens must belong to the CA in the `keys` directory. Otherwise their agents would reject
/// this coordinator, and only their own logs would show it.
pub fn read(directory: &Path, keys: &Path) -> (Vec<TokenFile>, Problems) {
    let mut problems = Problems::none();
    let names = list(directory).unwrap_or_else(|error| {
        problems.extend(unreadable(directory, &error).into());
        Vec::new()
    });
    let ca_file = keys.join(CA_FILE);
    let ca = files::text(&ca_file, files::VALUE_MAX);
    let mut tokens: Vec<TokenFile> = Vec::new();
    for name in names {
        let path = directory.join(&name);
        let mut reject = |message: String, remedy: &str| {
            problems.add(path.display().to_string(), message, remedy);
        };
        let token =
            match read_file(&path).map(|contents| TokenFile::parse(&name, &contents, &tokens)) {
                Ok(Ok(token)) => token,
                Ok(Err(problem)) => {
                    reject(problem.message, &problem.remedy);
                    continue;
                }
                Err(message) => {
                    reject(message, "");
                    continue;
                }
            };
        if let (Some(join), Ok(ca)) = (token.join_token(), &ca)
            && !contains_ca(ca, join.ca())
        {
            reject(
                format!("belongs to a different CA than {}", ca_file.display()),
                "set --keys to the directory with the keys that it was created with, or delete it \
                 and run `vigilmon-coordinator init` with this coordinator's --keys",
            );
        } else {
            tokens.push(token);
        }
    }
    // Other failures to read the CA are reported when the keys are opened.
    let has_no_ca = ca.is_err_and(|error| error.kind() == ErrorKind::NotFound);
    if has_no_ca && tokens.iter().any(|token| token.join_token().is_some()) {
        problems.add(
            "--keys",
            format!(
                "{} does not exist, and a new CA would not match the join tokens in {}",
                ca_file.display(),
                directory.display()
            ),
            "set --keys to the directory in which `vigilmon-coordinator init` created the keys",
        );
    }
    (tokens, problems)
}

fn unreadable(directory: &Path, error: &io::Error) -> Problem {
    let shown = directory.to_string_lossy();
    let message = if redact::contains_token(&shown) {
        "is a token, not a directory".to_owned()
    } else {
        let cause = volume::explain_unreadable(directory, error);
        format!("cannot read the directory {shown}: {cause}")
    };
    let remedy = match error.kind() {
        ErrorKind::PermissionDenied => "",
        _ => "specify the directory that `vigilmon-coordinator init` wrote the tokens to",
    };
    Problem {
        field: "--provision".to_owned(),
        message,
        remedy: remedy.to_owned(),
        dangling: false,
    }
}
