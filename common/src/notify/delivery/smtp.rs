//! Determines what an SMTP rejection applies to, and which secrets it can echo.
//!
//! A 5xx code does not prove that an email is undeliverable: providers also use it for an exhausted
//! quota, at any step. The evidence is the step, then the enhanced status code
//! (<https://www.rfc-editor.org/rfc/rfc3463>), then the text.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use vigilmon_model::redact::SentSecrets;

/// The length of the shortest part of a Base64 form that is masked.
const FRAGMENT_LENGTH: usize = 8;
/// Phrases about one recipient or message, even if the reply also mentions a limit.
const EMAIL: &str = "user unknown|unknown user|no such|greylist|size|too large";
/// Phrases about the sender's account.
const SENDER: &str = "sending|outbound|submission|your account|you have exceeded|daily|hourly|\
    per day|per hour|rate limit|ratelimit|throttl|credits";
/// A limit of either the sender or a recipient.
const LIMIT: &str = "quota|limit|too many";
/// A restriction of either the sender or a recipient.
const POLICY: &str = "sender|relay|suspended|blocked|denied|verif|authenticat|exceed";
const CONTENT: &str = "spam|virus|content";

/// The part of a session that the server rejected.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Stage {
    /// Everything up to and including `MAIL FROM`.
    Setup,
    /// `RCPT TO`.
    Recipient,
    /// `DATA` or the message.
    Data,
}

/// What a rejection applies to.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Cause {
    /// The sender's account, so other emails would fail too.
    Sender,
    /// This recipient or message. Only this cause makes a 5xx reply final.
    Email,
    /// Either. The email is retried, but must not block others.
    Unknown,
}

impl Cause {
    /// Classifies the text that follows the three-digit code of a reply.
    #[must_use]
    pub fn of(stage: Stage, text: &str) -> Self {
        let words = without_addresses(text);
        let has = |phrases: &str| phrases.split('|').any(|phrase| words.contains(phrase));
        match (stage, enhanced_code(text)) {
            (Stage::Setup, _) | (_, Some((1, 7 | 8 | 90) | (4, 5))) => Self::Sender,
            // Postfix delays this rejection until `RCPT TO`.
            _ if has("sender address rejected") => Self::Sender,
            (_, Some((1, 1..=6 | 10) | (2, 3) | (3, 4) | (6, _)))
            | (Stage::Recipient, Some((2, 1 | 2))) => Self::Email,
            (Stage::Data, Some((2, 1 | 2))) => Self::Unknown,
            _ if has(EMAIL) => Self::Email,
            (Stage::Recipient, _) if has("recipient") && !has("you") && has(SENDER) => {
                Self::Unknown
            }
            _ if has(SENDER) => Self::Sender,
            (Stage::Data, _) if has(CONTENT) && !has("account|sender") => Self::Email,
            (Stage::Data, _)
                if (has(LIMIT) || has("account suspended")) && !has("mailbox|over quota") =>
            {
                Self::Sender
            }
            (Stage::Data, _) | (Stage::Recipient, Some((3 | 7, _))) => Self::Unknown,
            (Stage::Recipient, _) if has(LIMIT) || has(POLICY) => Self::Unknown,
            (Stage::Recipient, _) => Self::Email,
        }
    }
}

/// The password, and the Base64 forms that `AUTH PLAIN` and `AUTH LOGIN` send.
#[must_use]
pub fn login_secrets(user: &str, password: &str) -> SentSecrets {
    let mut secrets = SentSecrets::default();
    secrets.add(password);
    let plain = format!("\0{user}\0{password}");
    for sent in [plain.as_str(), user, password] {
        let encoded = STANDARD.encode(sent);
        secrets.add(&encoded);
        // A server can truncate its copy of a command, or wrap it over several lines.
        for end in FRAGMENT_LENGTH..=encoded.len() {
            secrets.add(&encoded[end - FRAGMENT_LENGTH..end]);
        }
    }
    secrets
}

/// The subject and detail of a leading code such as `5.4.5`.
fn enhanced_code(text: &str) -> Option<(u16, u16)> {
    let (_class, code) = text.split_whitespace().next()?.split_once('.')?;
    let (subject, detail) = code.split_once('.')?;
    Some((subject.parse().ok()?, detail.parse().ok()?))
}

/// The lowercase text without addresses and domains. A subscriber chooses those, and could otherwise
/// pause a mailing.
fn without_addresses(text: &str) -> String {
    let words = text.split([' ', ':']);
    let words = words.filter(|word| !word.trim_end_matches('.').contains(['@', '.']));
    words.collect::<Vec<_>>().join(" ").to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn assert_causes(replies: &[&str], expected: [Cause; 2]) {
        for reply in replies {
            let causes = [Stage::Recipient, Stage::Data].map(|stage| Cause::of(stage, reply));
            assert_eq!(causes, expected, "{reply}");
            assert_eq!(Cause::of(Stage::Setup, reply), Cause::Sender);
        }
    }

    #[test]
    fn every_form_of_a_login_is_masked_even_if_truncated_or_wrapped() {
        let secrets = login_secrets("ann", "hunter2!");
        for (reply, shown) in [
            (
                "AUTH PLAIN AGFubgBodW50ZXIyIQ== failed",
                "AUTH PLAIN … failed",
            ),
            ("AGFubgBodW50ZX", "…"),
            ("AGFubgBodW 50ZXIyIQ==", "… …"),
            ("YW5u, aHVudGVyMiE=, hunter2!", "…, …, …"),
        ] {
            assert_eq!(secrets.mask(reply), shown);
        }
    }

    #[test]
    fn a_rejection_of_the_account_is_recognized_at_every_stage() {
        let replies = [
            "5.4.5 Daily user sending limit exceeded",
            "5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException; Failed",
            "5.1.8 Access denied, bad outbound sender",
            "Throttling failure: Daily message quota exceeded",
            "5.7.1 <a@example.com>: Recipient address rejected: You have exceeded your quota.",
            "5.1.0 <a@example.com>: Sender address rejected: User unknown",
            "Domain example.com has exceeded the max emails per hour",
        ];
        assert_causes(&replies, [Cause::Sender; 2]);
    }

    #[test]
    fn a_rejection_of_one_recipient_or_message_affects_no_others() {
        let replies = [
            "5.1.1 The email account that you tried to reach does not exist",
            "no such mailbox",
            "Message size exceeds fixed limit",
        ];
        assert_causes(&replies, [Cause::Email; 2]);
        let replies = [
            "5.2.2 Quota exceeded",
            "<daily@example.com> is unknown",
            "no MX record for sending.example.com.",
        ];
        assert_causes(&replies, [Cause::Email, Cause::Unknown]);
    }

    #[test]
    fn an_ambiguous_rejection_is_not_final() {
        let replies = [
            "5.7.0 Policy violation",
            "Relaying denied",
            "User over quota",
        ];
        assert_causes(&replies, [Cause::Unknown; 2]);
        let replies = [
            "Quota exceeded",
            "5.7.1 Account suspended due to spam",
            "4.7.1 Recipient address rejected: rate limit",
        ];
        assert_causes(&replies, [Cause::Unknown, Cause::Sender]);
    }
}
