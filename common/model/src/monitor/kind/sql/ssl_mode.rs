//! The `sslmode` parameter of a database URL, as libpq defines it.

crate::keyword_enum! {
    /// Whether a database check uses TLS, and how it verifies the server's certificate. The modes
    /// are ordered by strictness. The names are those of libpq.
    #[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
    pub enum SslMode {
        Disable = "disable";
        /// TLS only if the server rejects an unencrypted login. No verification.
        Allow = "allow";
        /// TLS if the server supports it. No verification.
        #[default]
        Prefer = "prefer";
        /// TLS without verification.
        Require = "require";
        /// TLS with a certificate from a trusted CA.
        VerifyCa = "verify-ca";
        /// TLS with a certificate from a trusted CA that matches the hostname.
        VerifyFull = "verify-full";
    }
}

impl SslMode {
    /// Whether a URL parameter sets the mode: `sslmode`, `ssl-mode`, `ssl_mode` or `sslMode`.
    pub(super) fn is_parameter(name: &str) -> bool {
        name.replace(['-', '_'], "").eq_ignore_ascii_case("sslmode")
    }

    /// Parses the values of libpq, MySQL and their client libraries, in any case.
    pub(in crate::monitor) fn parse(value: &str) -> Option<Self> {
        match value.to_ascii_lowercase().replace(['-', '_'], "").as_str() {
            "disable" | "disabled" | "none" => Some(Self::Disable),
            "allow" => Some(Self::Allow),
            "prefer" | "preferred" | "opportunistic" => Some(Self::Prefer),
            "require" | "required" | "noverify" | "skipverify" | "trust" => Some(Self::Require),
            "verifyca" => Some(Self::VerifyCa),
            "verifyfull" | "verifyidentity" => Some(Self::VerifyFull),
            _ => None,
        }
    }

    /// Whether the check fails if the server does not support TLS.
    #[must_use]
    pub const fn requires_tls(self) -> bool {
        matches!(self, Self::Require | Self::VerifyCa | Self::VerifyFull)
    }

    /// Whether the server's certificate is verified.
    #[must_use]
    pub const fn verifies(self) -> bool {
        matches!(self, Self::VerifyCa | Self::VerifyFull)
    }

    /// Whether the first connection requests TLS.
    #[must_use]
    pub const fn requests_tls_first(self) -> bool {
        !matches!(self, Self::Disable | Self::Allow)
    }

    /// Whether a second connection may use the other transport if the first one is rejected.
    #[must_use]
    pub const fn has_fallback(self) -> bool {
        matches!(self, Self::Allow | Self::Prefer)
    }
}
