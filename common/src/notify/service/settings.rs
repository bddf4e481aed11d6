//! Defines service settings, from which flags, configuration keys, forms and storage are derived.

use std::collections::BTreeMap;

/// The name of the request URL setting, which is subject to the address policy.
pub const URL: &str = "url";
/// The name of [`Setting::access_token`].
pub const ACCESS_TOKEN: &str = "access_token";
/// The name of [`Setting::sender`].
pub const FROM: &str = "from";
/// The name of [`Setting::recipient`].
pub const TO: &str = "to";

pub struct Setting {
    /// The key in configuration files and the API.
    pub name: &'static str,
    /// The flag with its placeholder, as shown in help.
    pub flag: &'static str,
    /// The label in forms.
    pub label: &'static str,
    /// The help text for editors and forms.
    pub help: &'static str,
    /// The help text for the CLI.
    pub flag_help: &'static str,
    /// Secrets are stored encrypted and never returned.
    pub is_secret: bool,
    pub is_required: bool,
}

impl Setting {
    /// The optional URL override of a service that has a default API URL.
    pub(super) const URL_OVERRIDE: Self = Self {
        label: "API URL",
        is_required: false,
        ..Self::secret(
            URL,
            "--url <URL>",
            "Overrides the default API URL of the service",
            "Override the service's API URL, for another region or a self-hosted server",
        )
    };

    /// The `--access-token` that several services share. The CLI has one help text for each flag.
    #[must_use]
    pub const fn access_token(help: &'static str) -> Self {
        let flag_help = "Access token of the service; accepts @FILE or env:NAME";
        Self::secret(ACCESS_TOKEN, "--access-token <TOKEN>", help, flag_help)
            .labeled("Access token")
    }

    /// The shared `--from`.
    #[must_use]
    pub const fn sender(help: &'static str) -> Self {
        Self {
            label: "From",
            flag_help: "Phone number of the sender, such as +15551234567",
            ..Self::required(FROM, "--from <NUMBER>", help)
        }
    }

    /// The shared `--to`.
    #[must_use]
    pub const fn recipient(help: &'static str) -> Self {
        Self {
            label: "To",
            flag_help: "Phone number of the recipient, or a Signal username or group ID",
            ..Self::required(TO, "--to <RECIPIENT>", help)
        }
    }

    /// A required setting that is not a secret.
    #[must_use]
    pub const fn required(name: &'static str, flag: &'static str, help: &'static str) -> Self {
        Self {
            is_secret: false,
            ..Self::secret(name, flag, help, help)
        }
    }

    /// A required secret.
    #[must_use]
    pub const fn secret(
        name: &'static str,
        flag: &'static str,
        help: &'static str,
        flag_help: &'static str,
    ) -> Self {
        Self {
            name,
            flag,
            label: "",
            help,
            flag_help,
            is_secret: true,
            is_required: true,
        }
    }

    /// An optional setting that is not a secret.
    #[must_use]
    pub const fn option(name: &'static str, flag: &'static str, help: &'static str) -> Self {
        Self {
            is_required: false,
            ..Self::required(name, flag, help)
        }
    }

    #[must_use]
    pub const fn labeled(self, label: &'static str) -> Self {
        Self { label, ..self }
    }
}

/// The settings of one channel. Has no `Debug`, because it contains plaintext secrets.
#[derive(Clone, Default)]
pub struct Settings(BTreeMap<String, String>);

impl Settings {
    /// Returns an empty string if the setting is unset.
    #[must_use]
    pub fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// An empty value removes the setting.
    pub fn set(&mut self, name: &str, value: &str) {
        match value {
            "" => self.0.remove(name),
            _ => self.0.insert(name.to_owned(), value.to_owned()),
        };
    }

    /// Names and values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (&**name, &**value))
    }

    /// The [`URL`] setting, or `address` if it is unset.
    #[must_use]
    pub fn url_or<'a>(&'a self, address: &'a str) -> &'a str {
        self.0.get(URL).map_or(address, String::as_str)
    }
}

/// A phone number in E.164 format, without the separators that people write in it.
#[must_use]
pub fn phone_number(text: &str) -> Option<String> {
    let is_separator = |c: char| c.is_whitespace() || "-.()".contains(c);
    let number = text.replace(is_separator, "");
    let digits = number.strip_prefix('+')?;
    let is_valid = (2..=15).contains(&digits.len())
        && !digits.starts_with('0')
        && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_valid.then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_phone_number_needs_a_country_code_and_may_have_separators() {
        for text in ["+15551234567", "+1 (555) 123-4567", "+1.555.123.4567"] {
            assert_eq!(phone_number(text).unwrap(), "+15551234567");
        }
        for text in [
            "",
            "+",
            "5551234567",
            "+0123",
            "+1555,+1556",
            "+1234567890123456",
        ] {
            assert_eq!(phone_number(text), None, "{text}");
        }
    }
}
