//! Recognizes a passed HTTP check that a sign-in proxy, a bot filter or a cache may have responded to in
//! place of the application.

use http::HeaderMap;
use http::header::AGE;
use url::Url;
use vigilmon_model::redact::SentSecrets;

use super::redirect::{host, shown_host, without_www};
use super::text::is_html;

const CHALLENGE_HEADERS: [&str; 3] = ["x-amzn-waf-action", "cf-mitigated", "x-vercel-mitigated"];
const CACHE_HEADERS: [&str; 3] = ["x-cache-status", "cf-cache-status", "x-cache"];
/// The `Age` from which a cached copy is reported, in seconds.
const AGE_MIN: u64 = 60;

/// The first host that a temporary redirect left, unless the check has returned to it.
#[derive(Debug, Default)]
pub(crate) struct Detour(Option<String>);

impl Detour {
    /// Records a redirect in a check of `target`.
    pub(crate) fn follow(&mut self, target: &Url, status: u16, from: &Url, to: &Url) {
        let leads_to = |other: &str| without_www(host(to)) == without_www(other);
        if leads_to(host(target)) || self.0.as_deref().is_some_and(leads_to) {
            self.0 = None;
        } else if matches!(status, 302 | 303 | 307) && !leads_to(host(from)) {
            self.0.get_or_insert_with(|| host(from).to_owned());
        }
    }
}

/// The hint for a final response from `url`. Caching is normal for static sites, so only a manual check
/// reports it.
pub(crate) fn hint(
    target: &Url,
    url: &Url,
    headers: &HeaderMap,
    detour: &Detour,
    is_manual: bool,
    secrets: &SentSecrets,
) -> Option<String> {
    if is_challenge(headers) {
        let hint = "the response is a bot challenge, so the check may pass while the application is down; \
                    monitor a health URL that is exempt from the challenge";
        return Some(hint.to_owned());
    }
    if let Some(left) = &detour.0
        && is_html(headers)
    {
        let [last, left] = [host(url), left.as_str()].map(|it| shown_host(it, target, secrets));
        return Some(format!(
            "the check ends at {last}, so it may pass while {left} is down; if it was redirected to a \
             sign-in page, monitor a health URL that is exempt from sign-in"
        ));
    }
    let hint = "the response comes from a cache, so the check may pass while the application is down; \
                monitor a health URL that is never cached";
    (is_manual && is_cached(headers)).then(|| hint.to_owned())
}

pub(crate) fn is_challenge(headers: &HeaderMap) -> bool {
    values(headers, &CHALLENGE_HEADERS).any(|it| it == "challenge" || it == "captcha")
}

fn is_cached(headers: &HeaderMap) -> bool {
    values(headers, &[AGE.as_str()]).any(|it| it.parse().is_ok_and(|age: u64| age >= AGE_MIN))
        || values(headers, &CACHE_HEADERS).any(|it| it.contains("stale"))
}

/// The values of these headers, in lowercase.
fn values(headers: &HeaderMap, names: &[&str]) -> impl Iterator<Item = String> {
    let named = headers
        .iter()
        .filter(|(name, _)| names.contains(&name.as_str()));
    named.filter_map(|(_, value)| Some(value.to_str().ok()?.trim().to_ascii_lowercase()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hint_after(
        redirects: &[(u16, &str)],
        header: (&'static str, &str),
        is_manual: bool,
    ) -> String {
        let target: Url = "http://app.test".parse().unwrap();
        let (mut detour, mut url) = (Detour::default(), target.clone());
        for (status, host) in redirects {
            let to = format!("https://{host}/login?rd=1").parse().unwrap();
            detour.follow(&target, *status, &url, &to);
            url = to;
        }
        let (mut headers, mut secrets) = (HeaderMap::new(), SentSecrets::default());
        headers.insert(header.0, header.1.parse().unwrap());
        secrets.add_parameter("token", "canary1234");
        secrets.add_parameter("token", "app.test");
        hint(&target, &url, &headers, &detour, is_manual, &secrets).unwrap_or_default()
    }

    #[test]
    fn only_a_temporary_redirect_to_html_on_another_host_gets_a_hint() {
        for (redirects, expected) in [
            (&[(302, "auth.test")][..], Some(("auth.test", "app.test"))),
            (
                &[(303, "auth.test"), (301, "id.test")],
                Some(("id.test", "app.test")),
            ),
            (
                &[(301, "new.test"), (307, "auth.test")],
                Some(("auth.test", "new.test")),
            ),
            (&[(302, "canary1234.test")], Some(("….test", "app.test"))),
            (&[(302, "WWW.app.test.:8443")], None),
            (&[(308, "new.test"), (302, "www.new.test")], None),
            (&[(302, "auth.test"), (302, "app.test")], None),
            (
                &[(301, "new.test"), (302, "auth.test"), (302, "new.test")],
                None,
            ),
        ] {
            let hint = hint_after(
                redirects,
                ("content-type", "Text/HTML; charset=utf-8"),
                false,
            );
            let expected = expected.map(|(last, left)| {
                format!("the check ends at {last}, so it may pass while {left} is down")
            });
            assert_eq!(hint.split_once(';').map(|it| it.0), expected.as_deref());
            assert_eq!(
                hint_after(redirects, ("content-type", "application/json"), false),
                ""
            );
        }
    }

    #[test]
    fn a_challenge_always_gets_a_hint_and_a_cached_copy_only_in_a_manual_check() {
        for (header, expected) in [
            (("x-amzn-waf-action", "challenge"), [true, true]),
            (("cf-mitigated", "Challenge"), [true, true]),
            (("age", "60"), [false, true]),
            (("x-cache", "HIT, Stale"), [false, true]),
            (("age", "59"), [false, false]),
            (("cf-cache-status", "HIT"), [false, false]),
        ] {
            let has_hint = |is_manual| !hint_after(&[], header, is_manual).is_empty();
            assert_eq!([false, true].map(has_hint), expected, "{header:?}");
        }
    }
}
