//! An authenticator app. Python's standard library computes the codes, so it shares no code with the
//! coordinator.

use std::process::Command;

use crate::programs;

const TOTP: &str = "
import base64, hmac, sys, time
step = int(time.time()) // 30 + int(sys.argv[2])
mac = hmac.digest(base64.b32decode(sys.argv[1]), step.to_bytes(8, 'big'), 'sha1')
word = int.from_bytes(mac[mac[-1] % 16 :][:4], 'big')
print(f'{word % 2**31 % 10**6:06}', end='')
";

/// An app that holds one secret.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Authenticator {
    /// The secret in Base32.
    pub secret: String,
}

impl Authenticator {
    /// Reads the secret from the `otpauth://` URI in a text.
    #[track_caller]
    #[must_use]
    pub fn scan(text: &str) -> Self {
        let (_, uri) = text.split_once("otpauth://totp/").expect("an otpauth URI");
        let (_, rest) = uri.split_once("secret=").expect("a secret in the URI");
        let secret = rest.chars().take_while(char::is_ascii_alphanumeric);
        Self {
            secret: secret.collect(),
        }
    }

    /// The code that is this many 30-second steps from now. The coordinator accepts 0 and then 1,
    /// even if a new step begins in between.
    #[must_use]
    pub fn code(&self, steps: i32) -> String {
        let output = Command::new(programs::python("python"))
            .args(["-c", TOTP, &self.secret, &steps.to_string()])
            .output()
            .expect("Python starts");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).expect("a code is ASCII")
    }
}
