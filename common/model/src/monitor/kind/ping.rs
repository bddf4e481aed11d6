//! Ping checks: their settings and the evaluation of packet loss.
//!
//! Latency is the mean round-trip time, because the check's duration includes the pauses between
//! packets.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use super::Check;
use super::address::HostName;
use super::certificates::CustomCertificates;
use super::options::{self, DegradedLatency, Options, OptionsDraft, UsesTls, option_names};
use crate::address::AddressPolicy;
use crate::assertion::{self, Verdict};
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::outcome::{Outcome, Reason, ReasonCode};
use crate::plural::pluralize;
use crate::problem::Problems;
use crate::text::excerpt;

/// The capability to send pings, which the agent's system must permit.
pub const CAPABILITY: &str = "ping";
const PACKETS_DEFAULT: u8 = 3;
const PACKETS_MAX: u8 = 20;

/// ICMP echo requests to a host, with a packet loss limit.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct PingSpec {
    pub host: HostName,
    /// The number of packets to send, at least 1.
    pub packets: u8,
    /// Higher loss is Down.
    pub max_loss: Percent,
    /// Connection options and latency limits.
    pub options: Options,
}

impl PingSpec {
    /// Evaluates a check from the round-trip times of its replies.
    #[must_use]
    pub fn evaluate(&self, round_trips: &[Duration]) -> Verdict {
        let sent = usize::from(self.packets);
        let lost = sent.saturating_sub(round_trips.len());
        if Percent::of(lost, sent) > self.max_loss {
            let text = format!("{lost} of {} lost", pluralize(sent, "packet"));
            let summary = format!("max_loss {}: failed, {text}", self.max_loss);
            return Verdict {
                outcome: Outcome::Down(Reason::new(ReasonCode::PingLoss, text)),
                assertions: vec![summary],
                hint: String::new(),
            };
        }
        assertion::evaluate_latency(&self.options, mean(round_trips))
    }
}

/// The mean round-trip time, or zero without replies.
#[must_use]
pub fn mean(round_trips: &[Duration]) -> Duration {
    let count = u32::try_from(round_trips.len()).unwrap_or(u32::MAX);
    let sum: Duration = round_trips.iter().sum();
    sum.checked_div(count).unwrap_or_default()
}

impl Check for PingSpec {
    fn as_str(&self) -> &'static str {
        "ping"
    }

    fn host(&self) -> &str {
        self.host.as_str()
    }

    fn address(&self) -> Option<IpAddr> {
        self.host.ip()
    }

    fn target(&self) -> String {
        self.host.to_string()
    }

    fn required_capabilities(&self) -> Vec<&'static str> {
        [vec![CAPABILITY], self.options.required_capabilities()].concat()
    }

    fn degraded_latency(&self) -> Option<DegradedLatency> {
        self.options.degraded_latency
    }

    fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        None
    }

    fn custom_certificates(&self) -> Option<&CustomCertificates> {
        None
    }

    fn update_hash(&self, fields: &mut CheckHasher) {
        fields.text(16, self.host.as_str());
        fields.put(17, &[self.packets]);
        fields.put(18, &[self.max_loss.0]);
        self.options.update_hash(fields);
    }

    fn fields(&self) -> Vec<Field> {
        let mut fields = vec![
            Field::new("ping.host", self.target()),
            Field::new("ping.packets", self.packets.to_string()),
            Field::new("ping.max_loss", self.max_loss.to_string()),
        ];
        fields.extend(self.options.fields(option_names!("ping")));
        fields
    }

    fn warnings(&self) -> Vec<String> {
        self.host.warnings()
    }
}

/// An unvalidated `ping` check. Empty strings count as absent.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct PingDraft {
    /// `--ping HOST`, `ping.host`.
    pub host: Option<String>,
    pub packets: Option<u32>,
    /// `--max-loss 50%`.
    pub max_loss: Option<String>,
    pub options: OptionsDraft,
}

impl PingDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// Every field below `ping` that is malformed, out of range, or a denied address.
    pub fn check(&self, addresses: Option<&AddressPolicy>) -> Result<PingSpec, Problems> {
        const HOST: &str = "host";
        let mut problems = Problems::none();
        let host = HostName::check(HOST, self.host.as_deref(), &mut problems);
        let options = self.options.check(UsesTls::Never, addresses, &mut problems);
        let packets = self.check_packets(&mut problems);
        let max_loss = self.check_max_loss(&mut problems);
        let Some(host) = host else {
            return Err(problems);
        };
        if let Some(policy) = addresses {
            options::check_host(HOST, &host.host(), policy, &mut problems);
        }
        if let Some(ip) = host.ip().filter(|ip| !options.ip.includes(*ip)) {
            let message = format!("{ip} is not an IPv{} address", options.ip.as_str());
            problems.add("ip", message, "remove this option");
        }
        problems.or(PingSpec {
            host,
            packets,
            max_loss,
            options,
        })
    }

    fn check_packets(&self, problems: &mut Problems) -> u8 {
        let Some(packets) = self.packets else {
            return PACKETS_DEFAULT;
        };
        let fits = u8::try_from(packets).ok();
        fits.filter(|packets| (1..=PACKETS_MAX).contains(packets))
            .unwrap_or_else(|| {
                let remedy = format!("use a number from 1 to {PACKETS_MAX}");
                problems.add("packets", format!("{packets} is out of range"), remedy);
                PACKETS_DEFAULT
            })
    }

    fn check_max_loss(&self, problems: &mut Problems) -> Percent {
        const FIELD: &str = "max_loss";
        let text = self.max_loss.as_deref().unwrap_or_default().trim();
        if text.is_empty() {
            return Percent::default();
        }
        match Percent::parse(text) {
            Some(Percent(100)) => {
                let message = "packet loss cannot exceed 100%, so the check would never fail";
                problems.add(FIELD, message, "use a lower value, such as 50%");
            }
            Some(percent) => return percent,
            None => {
                let message = format!("`{}` is not a valid percentage", excerpt(text));
                problems.add(FIELD, message, "use a value such as 50%");
            }
        }
        Percent::default()
    }
}

/// A share of packets in whole percent, rounded down as `ping` prints it: one of three is 33%.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Percent(u8);

impl Percent {
    fn of(part: usize, whole: usize) -> Self {
        let percent = (part * 100).checked_div(whole).unwrap_or_default();
        Self(u8::try_from(percent).unwrap_or(100))
    }

    /// Parses `50%`, `50 %`, `50`, `33.3%` and `33,3 %`. A fraction without `%` is rejected,
    /// because `0.5` could mean 50%.
    fn parse(text: &str) -> Option<Self> {
        let number = text.trim().strip_suffix('%');
        let has_sign = number.is_some();
        let number = number.unwrap_or(text).trim();
        let (whole, fraction) = match number.split_once(['.', ',']) {
            Some((whole, fraction)) if has_sign => (whole, fraction),
            Some(_) => return None,
            None => (number, ""),
        };
        let are_digits = |text: &str| text.bytes().all(|b| b.is_ascii_digit());
        let percent = whole.parse().ok().filter(|percent| *percent <= 100);
        percent
            .filter(|_| are_digits(whole) && are_digits(fraction))
            .map(Self)
    }
}

impl Default for Percent {
    fn default() -> Self {
        Self(50)
    }
}

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(draft: PingDraft) -> PingSpec {
        let input = draft.clone();
        draft
            .check(None)
            .unwrap_or_else(|e| panic!("{input:?}: {e}"))
    }

    fn ping_draft(host: &str) -> PingDraft {
        PingDraft {
            host: Some(host.to_owned()),
            ..PingDraft::default()
        }
    }

    fn millis(millis: &[u64]) -> Vec<Duration> {
        millis.iter().copied().map(Duration::from_millis).collect()
    }

    #[test]
    fn typed_and_pasted_hosts_are_parsed() {
        for (input, target) in [
            ("example.com", "example.com"),
            (" Example.COM\n", "example.com"),
            ("https://example.com/", "example.com"),
            ("bücher.example", "xn--bcher-kva.example"),
            ("192.0.2.1", "192.0.2.1"),
            ("2001:DB8::1", "2001:db8::1"),
            ("[2001:db8::1]", "2001:db8::1"),
        ] {
            let spec = spec(ping_draft(input));
            assert_eq!(spec.target(), target, "{input}");
            assert_eq!(ping_draft(&spec.target()).check(None), Ok(spec), "{input}");
        }
    }

    #[test]
    fn all_problems_are_reported_together() {
        let draft = PingDraft {
            packets: Some(0),
            max_loss: Some("half".to_owned()),
            ..ping_draft("example.com:443")
        };
        let summary = draft.check(None).unwrap_err().to_string();
        for part in [
            "host: ",
            "use example.com",
            "packets: 0 is out of range",
            "max_loss: `half`",
        ] {
            assert!(summary.contains(part), "{part}: {summary}");
        }
    }

    #[test]
    fn common_percentage_formats_are_parsed() {
        for (text, percent) in [
            ("50%", 50),
            (" 50 % ", 50),
            ("50", 50),
            ("0", 0),
            ("33.3%", 33),
            ("33,3 %", 33),
            ("0.5%", 0),
        ] {
            assert_eq!(Percent::parse(text), Some(Percent(percent)), "{text}");
        }
        for text in [
            "", "%", "0.5", "-1%", "101%", "1000%", "50%%", "5 0%", "half",
        ] {
            assert_eq!(Percent::parse(text), None, "{text}");
        }
        let always_up = PingDraft {
            max_loss: Some("100%".to_owned()),
            ..ping_draft("example.com")
        };
        assert!(always_up.check(None).is_err());
    }

    #[test]
    fn more_loss_than_allowed_is_down() {
        for (max_loss, replies, is_down) in [
            ("50%", 3, false),
            ("50%", 2, false),
            ("50%", 1, true),
            ("33%", 2, false),
            ("32%", 2, true),
            ("0%", 3, false),
            ("0%", 2, true),
            ("99%", 1, false),
            ("99%", 0, true),
        ] {
            let spec = spec(PingDraft {
                max_loss: Some(max_loss.to_owned()),
                ..ping_draft("example.com")
            });
            let outcome = spec.evaluate(&millis(&vec![10; replies])).outcome;
            assert_eq!(
                outcome.is_down(),
                is_down,
                "{max_loss}, {replies} replies: {outcome:?}"
            );
        }
    }

    #[test]
    fn latency_limits_apply_to_the_mean_round_trip_time() {
        let mut draft = ping_draft("example.com");
        draft.options.max_latency = Some(Duration::from_millis(30));
        let evaluate = |trips: &[u64]| spec(draft.clone()).evaluate(&millis(trips)).outcome;
        assert_eq!(evaluate(&[10, 10, 70]), Outcome::Up);
        let slow = evaluate(&[10, 10, 71]);
        let code = slow.reason().map(|reason| reason.code);
        assert!(
            slow.is_down() && code == Some(ReasonCode::Latency),
            "{slow:?}"
        );
        assert_eq!(mean(&[]), Duration::ZERO);
    }
}
