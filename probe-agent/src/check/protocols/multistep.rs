//! Multi-step HTTP checks: runs the steps in order, and combines their results into one.
//!
//! Each step is rendered to an ordinary request and sent by [`super::http`], so the address policy,
//! redirects and assertions work as in an HTTP check. The steps share variables, cookies and the
//! secrets to mask. The first failure determines the result, and only `always` steps run after it.
//!
//! A step that passes during a stall does not end the run. The stall can still cause a later failure,
//! so it applies to the combined result.

use std::time::Duration;

use tokio::time::Instant;
use url::Url;
use vigilmon_model::assertion::{self, CheckedResponse};
use vigilmon_model::certificate::Expiry;
use vigilmon_model::monitor::multistep::{Outline, RenderError, Step, Variables};
use vigilmon_model::monitor::{HttpSpec, MultistepSpec};
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::redact::SentSecrets;
use vigilmon_model::result::{Observation, Phases, StepResult};
use vigilmon_runtime::clock::{self, Stopwatch, SystemClock};
use vigilmon_runtime::random;

use super::http::{self, Request};
use crate::check::Checker;
use crate::check::evaluator::Evaluator;
use crate::check::http_client::cookies::Cookies;
use crate::check::http_client::exchange::HttpResponse;
use crate::check::http_client::redirect::{self, Hop};
use crate::check::http_client::{request_ids, text};
use crate::check::pause::Stall;
use crate::check::trace::Trace;
use crate::probe::CheckOutput;

/// The `always` steps share this fraction of the timeout, so that they also run after a timeout.
const RESERVE_DIVISOR: u32 = 5;
/// A shorter prefix of a captured value reveals nothing, and often occurs by coincidence.
const PREFIX_MIN: usize = 4;
/// Limits the work of masking the parameters of a `Location`.
const PARAMETERS_MAX: usize = 32;

pub(crate) async fn check(
    checker: &Checker,
    evaluator: &Evaluator,
    spec: &MultistepSpec,
    timeout: Duration,
) -> CheckOutput {
    let watch = Stopwatch::start();
    let elapsed = || watch.elapsed().saturating_sub(evaluator.excluded());
    let mut run = Run::new(checker, evaluator, spec, spec.variables(random::bytes()));
    let mut result = CheckOutput::bare(Outcome::Up);
    let (mut steps, mut phases, mut expiries) = (Vec::new(), Phases::default(), Vec::new());
    let (mut stalls, mut unproven) = (Vec::new(), None);
    for (index, step) in spec.steps.iter().enumerate() {
        let has_failed = result.outcome != Outcome::Up;
        let step_start = elapsed();
        let mut row = StepResult {
            name: step.name.clone(),
            ..StepResult::default()
        };
        if (step.always || !has_failed)
            && let Some(mut checked) = run.step(index, time_limit(spec, index, timeout)).await
        {
            let stall = run.stall.take();
            row.outcome = Some(match &stall {
                Some((stall, stalled)) if stall.discards(&checked.outcome) => {
                    stalled.outcome.kind()
                }
                _ => checked.outcome.kind(),
            });
            row.status_code = checked.trace.as_ref().and_then(|trace| trace.status);
            row.duration = Some(elapsed().saturating_sub(step_start));
            phases = sum(phases, checked.phases);
            expiries.extend(checked.certificate.take());
            if !has_failed {
                match checked.is_unproven() {
                    // A later step can still show an outage.
                    true => unproven = unproven.or(Some(checked)),
                    false => result = checked,
                }
                stalls.extend(stall);
            }
        }
        steps.push(row);
    }
    if result.outcome == Outcome::Up {
        let verdict = assertion::evaluate_latency(&spec.options(), elapsed());
        result.observation.get_or_insert_default().assertions = verdict.assertions;
        result.outcome = verdict.outcome;
    }
    if !result.outcome.is_down() {
        result = unproven.unwrap_or(result);
    }
    if !stalls.is_empty() {
        result.excuse_slowness();
    }
    let discarding = stalls
        .into_iter()
        .find(|(stall, _)| stall.discards(&result.outcome));
    let mut result = discarding.map_or(result, |(_, stalled)| *stalled);
    result.observation.get_or_insert_default().steps = steps;
    result.phases = phases;
    result.certificate = expiries.into_iter().reduce(Expiry::earliest);
    result
}

/// When a step must end, measured from the start of the run. Each later `always` step reserves an
/// equal share, so that one that hangs does not prevent the next.
pub(crate) fn time_limit(spec: &MultistepSpec, index: usize, timeout: Duration) -> Duration {
    let always = |steps: &[Step]| steps.iter().map(|step| u32::from(step.always)).sum::<u32>();
    let (later, all) = (always(&spec.steps[index + 1..]), always(&spec.steps));
    timeout.saturating_sub(timeout / RESERVE_DIVISOR * later / all.max(1))
}

fn sum(total: Phases, step: Phases) -> Phases {
    let add = |a: Option<Duration>, b| a.into_iter().chain(b).reduce(Duration::saturating_add);
    Phases {
        dns: add(total.dns, step.dns),
        connect: add(total.connect, step.connect),
        tls: add(total.tls, step.tls),
        first_byte: add(total.first_byte, step.first_byte),
        transfer: add(total.transfer, step.transfer),
    }
}

/// The state that the steps of one run share.
struct Run<'a> {
    checker: &'a Checker,
    evaluator: &'a Evaluator,
    spec: &'a MultistepSpec,
    started: Instant,
    variables: Variables,
    cookies: Cookies,
    secrets: SentSecrets,
    /// The captured values that are masked.
    captured: Vec<String>,
    /// The URL of the last response.
    previous: Option<Url>,
    /// The stall during the last step, and the result that replaces one that it puts in doubt.
    stall: Option<(Stall, Box<CheckOutput>)>,
}

impl<'a> Run<'a> {
    fn new(
        checker: &'a Checker,
        evaluator: &'a Evaluator,
        spec: &'a MultistepSpec,
        variables: Variables,
    ) -> Self {
        let mut secrets = SentSecrets::of(&spec.base);
        variables.sensitive().iter().for_each(|it| secrets.add(it));
        Self {
            checker,
            evaluator,
            spec,
            started: clock::tokio_now(),
            variables,
            cookies: Cookies::strict(),
            secrets,
            captured: Vec::new(),
            previous: None,
            stall: None,
        }
    }

    /// Runs one step. `None` if it needs a variable that an earlier step failed to capture.
    async fn step(&mut self, index: usize, limit: Duration) -> Option<CheckOutput> {
        let step = &self.spec.steps[index];
        let down = |code, text: String| CheckOutput::bare(Outcome::Down(Reason::new(code, text)));
        let mut checked = match self.render(index).await {
            Err(RenderError::Unset(_)) => return None,
            Err(invalid) => down(ReasonCode::HttpCapture, invalid.to_string()),
            // Otherwise the lookup would time out, which counts as a fault of the agent.
            Ok(_) if clock::tokio_now() >= self.deadline(limit) => {
                let text = "timeout before the step could start".to_owned();
                down(ReasonCode::Timeout, text)
            }
            Ok(request) => self.request(step, &request, limit).await,
        };
        self.label(index, &mut checked);
        if let Some((stall, mut stalled)) = self.stall.take() {
            self.label(index, &mut stalled);
            self.stall = Some((stall, stalled));
        }
        Some(checked)
    }

    fn deadline(&self, limit: Duration) -> Instant {
        self.started + limit + self.evaluator.excluded()
    }

    /// The request of a step. This compiles the regular expressions of its JSON assertions.
    async fn render(&self, index: usize) -> Result<HttpSpec, RenderError> {
        let step = &self.spec.steps[index];
        if !self.evaluator.isolates(step.patterns()) {
            return self
                .spec
                .render(step, &self.variables, self.previous.as_ref());
        }
        let (spec, variables) = (Box::new(self.spec.clone()), self.variables.clone());
        let previous = self.previous.clone();
        let render = move || spec.render(&spec.steps[index], &variables, previous.as_ref());
        // The runner reports a panic as an internal error.
        self.evaluator
            .run(render)
            .await
            .expect("rendering does not panic")
    }

    /// Adds the step and the last redirect to the reason.
    fn label(&self, index: usize, checked: &mut CheckOutput) {
        let step = &self.spec.steps[index];
        let observation = checked.observation.get_or_insert_default();
        if let Outcome::Down(reason) | Outcome::Inconclusive(reason) = &mut checked.outcome {
            let text = format!("{}: {}", step.label(index), reason.text);
            reason.text = Reason::new(reason.code, text).text;
            if reason.code == ReasonCode::Timeout
                && self.spec.steps[index + 1..].iter().any(|it| it.always)
            {
                "the last fifth of the timeout is reserved for `always` steps"
                    .clone_into(&mut observation.hint);
            }
        }
        redirect::append_redirect_to_reason(&mut checked.outcome, &observation.redirects);
    }

    async fn request(&mut self, step: &Step, spec: &HttpSpec, limit: Duration) -> CheckOutput {
        let (base, evaluator) = (&self.spec.base, self.evaluator);
        let spec = &*http::composed(evaluator, spec).await;
        let is_timed = base.max_latency.is_some() || base.degraded_latency.is_some();
        let request = Request {
            spec,
            anonymous: &self.without_sensitive_headers(spec),
            connection: base,
            download: None,
            body: match is_timed || step.captures_body() {
                true => http::whole_body,
                false => http::body_mode,
            },
        };
        let (watch, deadline) = (Stopwatch::start(), self.deadline(limit));
        let mut trace = Trace::begin();
        trace.secrets = std::mem::take(&mut self.secrets);
        trace.secrets.add_request(spec);
        let cookies = &mut self.cookies;
        let mut ran = http::send(self.checker, &request, cookies, deadline, &mut trace).await;
        let (duration, stall) = (watch.elapsed(), ran.take_stall_of_response());
        // Capture even if the step fails, because `always` steps need the values.
        let capture_error = match &ran.done {
            Some(Ok((response, hop))) => self.capture(step, response, hop, &mut trace).await,
            Some(Err(_)) | None => None,
        };
        let mut checked = match trace.conclude(ran, limit) {
            Ok((response, hop)) => {
                let mut checked =
                    http::build_result(evaluator, spec, &hop, &response, duration, &trace).await;
                let has_failed = checked.outcome.is_down() || capture_error.is_some();
                let mut outline = None;
                if has_failed && step.withholds_values(response.status.as_u16()) {
                    outline = Some(withhold(evaluator, &response, &mut trace.secrets).await);
                    // Again, because values must be masked before a reason truncates them.
                    let again =
                        http::build_result(evaluator, spec, &hop, &response, duration, &trace);
                    checked = Box::pin(again).await;
                }
                self.mask_assertions(&mut checked);
                if let Some(error) = capture_error.filter(|_| !checked.outcome.is_down()) {
                    checked = uncaptured(error, &response, &trace);
                }
                if let (Some(outline), Some(observation)) = (&outline, &mut checked.observation) {
                    observation.body_excerpt = outline.excerpt(&trace.secrets);
                }
                if let Some(minimum) = base.extras().cert_min_validity
                    && (hop.url.scheme() == "https" || hop.url.origin() == base.url.origin())
                {
                    checked = checked.with_cert_min_validity(minimum, SystemClock::shared().now());
                }
                let mut checked = trace.explained(checked);
                if outline.is_none() {
                    request_ids::add_hint(&mut checked, &response.headers, &trace.secrets);
                }
                checked
            }
            Err(checked) => *checked,
        };
        let passed = || Box::new(trace.observation(String::new()));
        checked.observation.get_or_insert_with(passed);
        if spec.url.origin() != base.url.origin()
            && let Some(expiry) = checked.certificate.as_mut()
            && expiry.name().is_none()
        {
            let host = spec.url.host_str().unwrap_or_default();
            *expiry =
                Expiry::new(expiry.validity, host, false).with_revocation(expiry.revocation());
        }
        self.stall = stall.map(|stall| (stall, trace.stalled(stall)));
        self.secrets = trace.secrets;
        checked
    }

    /// A header that contains a secret or a captured value is a credential, whatever its name.
    fn without_sensitive_headers(&self, spec: &HttpSpec) -> HttpSpec {
        let (mut spec, sensitive) = (spec.clone(), self.variables.sensitive());
        spec.headers
            .retain(|header| !sensitive.iter().any(|it| header.value.contains(it)));
        spec
    }

    /// Stores the cookies and captures of a final response, and adds them to the secrets. Returns
    /// the reason if a capture failed.
    async fn capture(
        &mut self,
        step: &Step,
        response: &HttpResponse,
        hop: &Hop,
        trace: &mut Trace,
    ) -> Option<String> {
        http::keep_cookies(&mut self.cookies, hop, response, &mut trace.secrets);
        self.previous = Some(hop.url.clone());
        let mut error = None;
        if !step.captures.is_empty() {
            let known = self.variables.sensitive();
            let (step, response, url) = (step.clone(), response.clone(), hop.url.clone());
            let (cookies, mut variables) = (self.cookies.clone(), self.variables.clone());
            let is_costly = response.body.len() > http::INLINE_EVALUATION_MAX
                || step.has_costly_capture()
                || self.evaluator.isolates(step.patterns());
            let evaluate = move || {
                let cookie = |name: &str| cookies.value(name, &url);
                let error = evaluate_captures(&step, &response, &cookie, &mut variables);
                (variables, error)
            };
            (self.variables, error) = match is_costly {
                // The runner reports a panic as an internal error.
                true => self
                    .evaluator
                    .run(evaluate)
                    .await
                    .expect("captures do not panic"),
                false => evaluate(),
            };
            for value in self.variables.sensitive() {
                if !known.contains(&value) {
                    trace.secrets.add(&value);
                    self.captured.push(value);
                }
            }
        }
        for url in &mut trace.redirects {
            *url = trace.secrets.mask(url);
        }
        error
    }

    /// Masks the captured values that were inserted into assertions. Secrets cannot be inserted
    /// there, and masking them in a user's text would confirm guesses.
    fn mask_assertions(&self, checked: &mut CheckOutput) {
        let Outcome::Down(reason) = &mut checked.outcome else {
            return;
        };
        let mut secrets = SentSecrets::default();
        self.captured.iter().for_each(|value| secrets.add(value));
        let mask = |text: &mut String| *text = secrets.mask(&self.without_truncated_values(text));
        mask(&mut reason.text);
        if let Some(observation) = &mut checked.observation {
            mask(&mut observation.hint);
            observation.assertions.iter_mut().for_each(mask);
        }
    }

    /// Removes the prefix of a captured value that precedes an ellipsis.
    fn without_truncated_values(&self, text: &str) -> String {
        let is_prefix = |end: &str| {
            end.len() >= PREFIX_MIN && self.captured.iter().any(|it| it.starts_with(end))
        };
        let mut parts: Vec<&str> = text.split('…').collect();
        for part in parts.iter_mut().rev().skip(1) {
            if let Some((at, _)) = part.char_indices().find(|&(at, _)| is_prefix(&part[at..])) {
                *part = &part[..at];
            }
        }
        parts.join("…")
    }
}

fn evaluate_captures(
    step: &Step,
    response: &HttpResponse,
    cookie: &dyn Fn(&str) -> Option<String>,
    variables: &mut Variables,
) -> Option<String> {
    let headers = response.headers.iter();
    let headers: Vec<_> = headers
        .map(|(name, value)| (name.as_str(), value.as_bytes()))
        .collect();
    // Not normalized, because the server expects the value back unchanged.
    let body = text::decoded(&response.headers, &response.body);
    let checked_response = CheckedResponse {
        status: response.status.as_u16(),
        headers: &headers,
        body: body.as_bytes(),
        truncated: response.truncated,
        ..CheckedResponse::default()
    };
    step.capture(&checked_response, cookie, variables).err()
}

/// Adds the likely credentials in the body and the `Location` of a response to the secrets, and
/// returns the outline that replaces its excerpt.
async fn withhold(
    evaluator: &Evaluator,
    response: &HttpResponse,
    secrets: &mut SentSecrets,
) -> Outline {
    if let Some(location) = response.headers.get("location") {
        let location = String::from_utf8_lossy(location.as_bytes());
        let parameters = location.split(['?', '&', '#']).skip(1);
        for (name, value) in parameters
            .filter_map(|it| it.split_once('='))
            .take(PARAMETERS_MAX)
        {
            secrets.add_parameter(name, value);
        }
    }
    let (headers, body) = (response.headers.clone(), response.body.clone());
    let parse = move || Outline::of(&text::decoded(&headers, &body));
    let outline = match response.body.len() > http::INLINE_EVALUATION_MAX {
        true => evaluator.run(parse).await.unwrap_or_default(),
        false => parse(),
    };
    outline.tokens().iter().for_each(|token| secrets.add(token));
    outline
}

/// The result of a step whose capture failed.
fn uncaptured(text: String, response: &HttpResponse, trace: &Trace) -> CheckOutput {
    let reason = Reason::new(ReasonCode::HttpCapture, text).with_status(response.status.as_u16());
    CheckOutput {
        phases: trace.phases,
        observation: Some(Box::new(Observation {
            body_excerpt: text::excerpt(response, &trace.secrets),
            ..trace.observation(String::new())
        })),
        certificate: trace.expiry.clone(),
        trace: Some(trace.summary()),
        ..CheckOutput::bare(Outcome::Down(reason))
    }
}
