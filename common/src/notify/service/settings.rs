//! What users set for a service. Flags, keys of files, forms and storage follow from it.

use std::collections::BTreeMap;

/// The setting that says where requests go. The address guard judges it.
pub const URL: &str = "url";

/// One thing that users set.
pub struct Setting {
    /// Its key in files and in the API.
    pub name: &'static str,
    /// Its flag as help shows it.
    pub flag: &'static str,
    /// What it is, for editors and forms.
    pub help: &'static str,
    /// The same for the command line.
    pub flag_help: &'static str,
    /// Stored sealed, and never answered.
    pub is_secret: bool,
    /// Whether a channel without it is refused.
    pub is_required: bool,
}

impl Setting {
    /// For a service that has an address of its own.
    pub(super) const OTHER_ADDRESS: Self = Self {
        is_required: false,
        ..Self::secret(
            URL,
            "--url <URL>",
            "Overrides the default API URL of the service",
            "Override the service's API URL, for another region or a self-hosted server",
        )
    };

    pub(super) const fn secret(
        name: &'static str,
        flag: &'static str,
        help: &'static str,
        flag_help: &'static str,
    ) -> Self {
        Self {
            name,
            flag,
            help,
            flag_help,
            is_secret: true,
            is_required: true,
        }
    }

    pub(super) const fn option(name: &'static str, flag: &'static str, help: &'static str) -> Self {
        Self {
            is_secret: false,
            is_required: false,
            ..Self::secret(name, flag, help, help)
        }
    }
}

/// The values of one channel, secrets in the clear: hence no `Debug`.
#[derive(Clone, Default)]
pub struct Settings(BTreeMap<String, String>);

impl Settings {
    /// Empty where it is not set.
    #[must_use]
    pub fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// An empty value unsets it.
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

    /// [`URL`], or else the service's own address.
    #[must_use]
    pub fn url_or<'a>(&'a self, address: &'a str) -> &'a str {
        self.0.get(URL).map_or(address, String::as_str)
    }

    /// All values as one path, for [`super::said`] to leave out.
    pub(super) fn joined(&self) -> String {
        self.iter().flat_map(|(_, value)| [value, "/"]).collect()
    }
}
