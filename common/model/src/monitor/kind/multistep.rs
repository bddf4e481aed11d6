//! The specification of a multi-step check: HTTP requests that share variables and yield one result.
//!
//! A step is stored as a template, and is rendered to an [`HttpSpec`] in each run. Editors and exports
//! show steps, so they refer to secrets only by name.

use std::collections::BTreeMap;
use std::net::IpAddr;

use url::{Origin, Url};

use super::http::DegradedLatency;
use super::{Check, CustomCertificates, HttpSpec, MinValidity, Options};
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::monitor::destination::Destination;
use crate::redact::Secret;
use crate::result::STEPS_MAX;
use crate::text::excerpt;

mod capture;
mod draft;
mod literals;
mod outline;
mod render;
mod template;

pub use capture::Capture;
pub use draft::{MultistepDraft, StepDraft};
pub use outline::Outline;
pub use render::RenderError;
pub use template::{Variables, placeholders};

/// The fields that are those of the base request, under another prefix.
const BASE_FIELDS: &[&str] = &[
    "multistep.url",
    "multistep.proxy",
    "multistep.resolver",
    "multistep.max_latency",
    "multistep.degraded_latency",
    "multistep.insecure",
    "multistep.ip",
    "multistep.connect_to",
    "multistep.cert_warn",
    "multistep.cert_min_validity",
    "multistep.tls_ca",
    "multistep.client_cert",
    "multistep.client_key",
];

const STEP_FIELDS: [&str; STEPS_MAX] = [
    "multistep.steps[0]",
    "multistep.steps[1]",
    "multistep.steps[2]",
    "multistep.steps[3]",
    "multistep.steps[4]",
    "multistep.steps[5]",
    "multistep.steps[6]",
    "multistep.steps[7]",
    "multistep.steps[8]",
    "multistep.steps[9]",
];

/// A valid `multistep` check.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct MultistepSpec {
    /// The base URL, the connection and TLS settings, and the latency limits of the whole run.
    pub base: HttpSpec,
    /// At least one step, in execution order.
    pub steps: Vec<Step>,
    /// The secret variables, by name.
    pub secrets: BTreeMap<String, Secret>,
}

/// One request of a multi-step check.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Step {
    /// May be empty.
    pub name: String,
    /// Whether the step also runs after a failure.
    pub always: bool,
    /// The variables that its response defines.
    pub captures: Vec<Capture>,
    template: StepDraft,
    /// The request with sample values. It has the step's origin and compiled regular expressions.
    sample: HttpSpec,
}

/// Identifies the step at a zero-based index in messages: `step 2 (login)`.
#[must_use]
pub fn step_label(index: usize, name: &str) -> String {
    match name.trim() {
        "" => format!("step {}", index + 1),
        name => format!("step {} ({})", index + 1, excerpt(name)),
    }
}

impl Step {
    /// See [`step_label`].
    #[must_use]
    pub fn label(&self, index: usize) -> String {
        step_label(index, &self.name)
    }

    /// The normalized definition, with its placeholders.
    #[must_use]
    pub const fn template(&self) -> &StepDraft {
        &self.template
    }

    pub(in crate::monitor) const fn sample(&self) -> &HttpSpec {
        &self.sample
    }
}

impl MultistepSpec {
    /// The settings that other check types share.
    #[must_use]
    pub fn options(&self) -> Options {
        self.base.options()
    }

    /// The declared origins: those of the base and of the steps whose URL is not a variable.
    #[must_use]
    pub fn origins(&self) -> Vec<Origin> {
        let steps = self.steps.iter().map(|step| &step.sample.url);
        steps.chain([&self.base.url]).map(Url::origin).collect()
    }
}

impl Check for MultistepSpec {
    fn as_str(&self) -> &'static str {
        "multistep"
    }

    fn host(&self) -> &str {
        self.base.host()
    }

    fn address(&self) -> Option<IpAddr> {
        self.base.address()
    }

    fn target(&self) -> String {
        self.base.target()
    }

    fn required_capabilities(&self) -> Vec<&'static str> {
        [vec![self.as_str()], self.base.required_capabilities()].concat()
    }

    fn degraded_latency(&self) -> Option<DegradedLatency> {
        self.base.degraded_latency
    }

    fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        self.base.expiry_warnings()
    }

    fn cert_min_validity(&self) -> Option<MinValidity> {
        self.base.cert_min_validity()
    }

    fn custom_certificates(&self) -> Option<&CustomCertificates> {
        self.base.custom_certificates()
    }

    fn update_hash(&self, hasher: &mut CheckHasher) {
        self.base.update_hash(hasher);
        for (name, value) in &self.secrets {
            hasher.pair(90, name, value.expose());
        }
        for step in &self.steps {
            hasher.put(91, &[]);
            for (key, value) in step.template.entries() {
                hasher.pair(92, key, &value);
            }
        }
    }

    fn fields(&self) -> Vec<Field> {
        let base = self.base.fields().into_iter();
        let mut fields: Vec<_> = base.filter_map(|it| it.renamed(BASE_FIELDS)).collect();
        let secrets = self.secrets.iter();
        let secrets: Vec<_> = secrets
            .map(|(name, value)| (name.clone(), value.expose().to_owned()))
            .collect();
        let values: String = secrets.iter().map(|pair| format!("{pair:?}")).collect();
        let names: Vec<_> = self.secrets.keys().map(|it| format!("{it}=…")).collect();
        let secret = Field::secret("multistep.secret", values, names.join(", "));
        fields.push(secret.with_secrets(secrets));
        for (name, step) in STEP_FIELDS.into_iter().zip(&self.steps) {
            let entries = step.template.entries();
            let shown = entries.iter().map(|(key, value)| format!("{key}: {value}"));
            fields.push(Field::of_parts(name, shown.collect()));
        }
        fields
    }

    fn destination(&self) -> Destination {
        let base = self.base.destination().with("URL", self.base.url.as_str());
        self.steps.iter().fold(base, |all, step| {
            let mut entries = step.template.entries();
            // Captures determine the content of later requests.
            entries.retain(|(key, _)| draft::REQUEST_KEYS.contains(key) || *key == "capture");
            all.with("request of a step", format!("{entries:?}"))
        })
    }

    fn warnings(&self) -> Vec<String> {
        let mut warnings = self.base.warnings();
        for (index, step) in self.steps.iter().enumerate() {
            let has_type = step
                .sample
                .headers
                .iter()
                .any(|it| it.name == "content-type");
            if step.sample.body.is_some() && !has_type {
                warnings.push(format!(
                    "{}: the body has no Content-Type header, so the server may ignore it and \
                     variables are not encoded; add the header, or use `form`",
                    step.label(index)
                ));
            }
            for name in step.template.literal_credentials() {
                warnings.push(format!(
                    "{}: `{name}` looks like a credential, and editors and exports show the steps; \
                     replace the credential, {}",
                    step.label(index),
                    draft::SECRET_REMEDY
                ));
            }
        }
        warnings
    }
}

#[cfg(test)]
mod tests;
