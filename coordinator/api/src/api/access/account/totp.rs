//! TOTP secrets: their codes, and the URI that adds them to an authenticator app.

use aws_lc_rs::hmac;
use data_encoding::BASE32_NOPAD;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use vigilmon_common::account::{Email, Totp};
use vigilmon_common::sign_in::totp::{self, DIGITS, STEP_SECONDS};
use vigilmon_common::time::Time;
use vigilmon_store::secret::SecretKey;
use zeroize::Zeroizing;

use super::{Rejection, SignedIn};

/// The length that RFC 4226 recommends.
const SECRET_BYTES: usize = 20;

pub(super) struct TotpSecret(Zeroizing<Vec<u8>>);

impl TotpSecret {
    /// The secret that a user is about to enable. It is derived, so it needs no storage and survives
    /// reloads and failover. It differs in every session, and after every change of credentials.
    pub(super) fn proposed(key: &SecretKey, user: &SignedIn) -> Self {
        let purpose = format!("TOTP secret\0{}\0{}", user.account.version, user.secret);
        let mut secret = Zeroizing::new(key.derive(purpose.as_bytes()));
        secret.truncate(SECRET_BYTES);
        Self(secret)
    }

    pub(super) fn unseal(key: &SecretKey, totp: &Totp) -> Result<Self, Rejection> {
        Ok(Self(key.unseal(&totp.sealed_secret)?))
    }

    pub(super) fn seal(&self, key: &SecretKey, last_step: u64) -> Totp {
        Totp {
            sealed_secret: key.seal(&self.0),
            last_step,
        }
    }

    /// The time step of a valid code. The engine rejects a step that has already been used.
    pub(super) fn step_of(&self, code: &str, now: Time) -> Result<u64, Rejection> {
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &self.0);
        let mac = |step: u64| {
            let tag = hmac::sign(&key, &step.to_be_bytes());
            totp::Mac::try_from(tag.as_ref()).expect("SHA-1 returns 20 bytes")
        };
        totp::matching_step(code, now, mac).ok_or(Rejection::WrongCode)
    }

    pub(super) fn to_base32(&self) -> String {
        BASE32_NOPAD.encode(&self.0)
    }

    pub(super) fn uri(&self, email: &Email) -> String {
        let label = utf8_percent_encode(email.as_str(), NON_ALPHANUMERIC).to_string();
        format!(
            "otpauth://totp/Vigilmon:{}?secret={}&issuer=Vigilmon\
             &algorithm=SHA1&digits={DIGITS}&period={STEP_SECONDS}",
            label.replace("%2E", "."),
            self.to_base32()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rfc_secret() -> TotpSecret {
        TotpSecret(Zeroizing::new(b"12345678901234567890".to_vec()))
    }

    #[test]
    fn the_sha1_vectors_of_rfc_6238_are_accepted() {
        // The RFC lists eight digits. These are the last six.
        for (seconds, code, step) in [
            (59, "287082", 0x1),
            (1_111_111_109, "081804", 0x0235_23ec),
            (1_111_111_111, "050471", 0x0235_23ed),
            (1_234_567_890, "005924", 0x0273_ef07),
            (2_000_000_000, "279037", 0x03f9_40aa),
            (20_000_000_000, "353130", 0x27bc_86aa),
        ] {
            let at = |seconds| rfc_secret().step_of(code, Time::from_secs(seconds)).ok();
            assert_eq!(at(seconds), Some(step), "{code}");
            assert_eq!(at(seconds + 60), None, "{code}");
        }
    }

    #[test]
    fn the_uri_escapes_the_address() {
        let email = Email::parse("a+b@example.org").unwrap();
        assert_eq!(
            rfc_secret().uri(&email),
            "otpauth://totp/Vigilmon:a%2Bb%40example.org?secret=GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ\
             &issuer=Vigilmon&algorithm=SHA1&digits=6&period=30"
        );
    }
}
