//! Finds and reads the token, which is either an agent token or a join token, and keeps tokens
//! that were entered in the wrong place out of error messages.

use std::ops::Range;
use std::path::PathBuf;

use vigilmon_common::join_token::{AGENT_PREFIX, JoinToken, PREFIX};
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::redact::Secret;
use vigilmon_common::text;
use vigilmon_runtime::files;
use vigilmon_runtime::settings::Given;

/// The variable that contains the token itself.
pub(super) const VARIABLE: &str = "VIGILMON_AGENT_TOKEN";
const CREATE: &str = "create one with `vigilmon agent token add --region REGION --join`";
/// A word with a token prefix is treated as a token from this length. Real tokens are longer.
const TOKEN_CHARS_MIN: usize = 32;

/// The agent's credential.
pub(super) enum Token {
    /// Requires separate settings for the coordinator and the region.
    Agent(Secret),
    Join(Box<JoinToken>),
}

impl Token {
    /// The agent token, which is all that the coordinator receives.
    pub(super) fn secret(&self) -> &Secret {
        match self {
            Self::Agent(secret) => secret,
            Self::Join(join) => join.secret(),
        }
    }

    pub(super) fn as_join(&self) -> Option<&JoinToken> {
        match self {
            Self::Agent(_) => None,
            Self::Join(join) => Some(join),
        }
    }
}

/// Reads the token. `--token-file` overrides the variable, which overrides the config file.
pub(super) fn read(
    flag: Option<&PathBuf>,
    variable: Option<&str>,
    file: Option<Given<PathBuf>>,
    problems: &mut Problems,
) -> Option<Token> {
    let flag = flag.map(|path| Given::flag("--token-file", path.clone()));
    let given = match (flag, variable, file) {
        (Some(path), _, _) | (None, None, Some(path)) => read_file(path, problems)?,
        (None, Some(token), _) => Given::flag(VARIABLE, token.to_owned()),
        (None, None, None) => {
            let remedy = format!(
                "{CREATE}, and put it in this variable or in a file specified with --token-file"
            );
            problems.add(VARIABLE, "a join token is required", remedy);
            return None;
        }
    };
    parse(given, problems)
}

fn read_file(path: Given<PathBuf>, problems: &mut Problems) -> Option<Given<String>> {
    let Given { value: path, place } = path;
    // Not `files::value`, because a join token may be wrapped over several lines.
    match files::text(&path, files::VALUE_MAX) {
        Ok(value) if text::value(&value) == Err(text::InvalidValue::Empty) => {
            let message = format!("{} is empty", path.display());
            problems.add(place, message, format!("put a join token in it; {CREATE}"));
        }
        Ok(value) => return Some(Given { value, place }),
        Err(_) if contains_token(&path.to_string_lossy()) => {
            let remedy = format!("specify a file, or set {VARIABLE} to the token instead");
            problems.add(place, "found a token instead of a file name", remedy);
        }
        Err(error) => {
            let message = format!("cannot read {}: {error}", path.display());
            let remedy = format!("specify a readable file that contains a join token; {CREATE}");
            problems.add(place, message, remedy);
        }
    }
    None
}

/// The errors never include the text, which may be some other secret.
fn parse(given: Given<String>, problems: &mut Problems) -> Option<Token> {
    let Given { value, place } = given;
    if JoinToken::resembles(&value) {
        return JoinToken::parse(&value)
            .map(|join| Token::Join(Box::new(join)))
            .map_err(|error| problems.add(place, error.to_string(), error.remedy()))
            .ok();
    }
    let token = text::value(&value).unwrap_or_default();
    if token.starts_with(AGENT_PREFIX) && token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Some(Token::Agent(Secret::new(token)));
    }
    let message = format!("not a valid join token ({PREFIX}…) or agent token ({AGENT_PREFIX}…)");
    problems.add(place, message, CREATE);
    None
}

/// Whether the text contains something that looks like a Vigilmon token.
#[must_use]
pub fn contains_token(text: &str) -> bool {
    find_token(text).is_some()
}

/// Masks the tokens in problems that quote the rejected value.
pub(super) fn mask(problems: &Problems) -> Problems {
    let masked = |text: &str| {
        let mut text = text.to_owned();
        while let Some(token) = find_token(&text) {
            text.replace_range(token.start + PREFIX.len()..token.end, "…");
        }
        text
    };
    let mut all = Problems::none();
    for problem in problems.as_slice() {
        all.extend(Problems::from(Problem {
            field: masked(&problem.field),
            message: masked(&problem.message),
            remedy: masked(&problem.remedy),
            dangling: problem.dangling,
        }));
    }
    all
}

/// Every kind of token starts with `vt`, a letter and an underscore.
fn find_token(text: &str) -> Option<Range<usize>> {
    let is_token_char = |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    text.match_indices("vt").find_map(|(start, _)| {
        let rest = &text.as_bytes()[start..];
        let length = rest.iter().take_while(is_token_char).count();
        (length >= TOKEN_CHARS_MIN && rest[3] == b'_').then_some(start..start + length)
    })
}
