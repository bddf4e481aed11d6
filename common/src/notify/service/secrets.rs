//! Quotes a service's response without the secrets of the channel.

use percent_encoding::percent_decode_str;
use url::Url;
use vigilmon_model::redact::SentSecrets;
use vigilmon_model::text::truncate_after;

use super::{ACCESS_TOKEN, PART_MIN, Settings};

/// Maximum length of a quoted response, in characters.
const EXCERPT_MAX: usize = 160;

impl Settings {
    /// Everything in the settings that can be a secret.
    pub(super) fn secrets(&self) -> SentSecrets {
        let mut secrets = SentSecrets::default();
        secrets.add(self.get(ACCESS_TOKEN));
        for (_, value) in self.iter() {
            add_setting(&mut secrets, value);
        }
        secrets
    }
}

/// Everything in a URL that can be a secret.
pub(super) fn url_secrets(url: &str) -> SentSecrets {
    let mut secrets = SentSecrets::default();
    add_setting(&mut secrets, url);
    secrets
}

fn add_setting(secrets: &mut SentSecrets, value: &str) {
    let parts = value.split(['/', '?', '&', '=', '#', '@', ':']);
    for part in parts.filter(|part| part.len() >= PART_MIN) {
        secrets.add(part);
    }
    let Some(url) = Url::parse(value).ok().filter(Url::has_host) else {
        if value.len() >= PART_MIN {
            secrets.add(value);
        }
        return;
    };
    // The HTTP client sends the user info as Basic authentication.
    let login = [url.username(), url.password().unwrap_or_default()];
    if login != ["", ""] {
        let [user, password] = login.map(|it| percent_decode_str(it).decode_utf8_lossy());
        secrets.add_basic(&user, &password);
    }
    for (name, value) in url.query_pairs() {
        secrets.add_parameter(&name, &value);
    }
}

/// The first line of a response, masked and then truncated.
pub(super) fn redacted_excerpt(text: &str, secrets: &SentSecrets) -> String {
    let line = text.trim().lines().next().unwrap_or_default();
    let line = secrets.mask(line).replace(char::is_control, " ");
    truncate_after(&line, EXCERPT_MAX).into_owned()
}

#[cfg(test)]
mod tests {
    use super::super::testkit::{failure, settings};
    use super::super::{SERVICES, URL};
    use super::*;

    #[test]
    fn no_service_quotes_an_encoded_or_short_credential() {
        let url = "https://ann:p%40ss@example.org/x?key=k3y5&sig=a%2Fb%2Fc%2Fd";
        let settings = settings(&[(URL, url)]);
        for service in SERVICES {
            // The last one is `ann:p@ss`.
            for echo in [
                "p@ss",
                "p%40ss",
                r"p\u0040ss",
                "k3y5",
                r"a\/b\/c\/d",
                "YW5uOnBAc3M=",
            ] {
                let body = format!(r#"{{"message":"bad {echo}!","description":"bad {echo}!"}}"#);
                let text = failure(service, &settings, 400, &body).text;
                assert!(text.contains("bad …!"), "{service:?}: {text}");
                assert!(!text.contains(echo), "{service:?}: {text}");
            }
        }
    }

    #[test]
    fn a_token_with_separators_is_masked_before_truncation() {
        let secrets = settings(&[(ACCESS_TOKEN, "ab/cd=ef/gh")]).secrets();
        let start = "x".repeat(EXCERPT_MAX - 5);
        let excerpt = redacted_excerpt(&format!("{start}ab%2Fcd%3Def%2Fgh"), &secrets);
        assert_eq!(excerpt, format!("{start}…"));
    }
}
