//! Secrets that a form would send to another host than before. Who types another URL, or tries one, seldom means to
//! give it the token that stands further down as `…`.

use url::Url;
use vigilmon_common::monitor::{HttpSpec, MonitorSpec};
use vigilmon_common::problem::Problems;
use vigilmon_common::redact;
use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::v1;
use vigilmon_proto::v1::monitor_spec::Kind;

/// Notes each `…` that stands for a secret of `stored` where requests would go elsewhere.
pub(super) fn refuse_moved_secrets(
    wanted: &v1::MonitorSpec,
    stored: &MonitorSpec,
    problems: &mut Problems,
) {
    let (Some(Kind::Http(wanted)), Some(stored)) = (&wanted.kind, stored.kind.http()) else {
        return;
    };
    if goes_where(wanted, stored) {
        return;
    }
    let is_header = |header: &v1::Header| header.value == MASK;
    let basic = wanted.basic.as_ref();
    let kept = [
        // In another URL `…` stands for nothing, which is refused anyway.
        (
            "http.url",
            wanted.url.contains(MASK) && wanted.url == redact::url(&stored.url),
        ),
        ("http.header", wanted.headers.iter().any(is_header)),
        (
            "http.basic",
            basic.is_some_and(|basic| basic.password == MASK),
        ),
        ("http.bearer", wanted.bearer == MASK),
    ];
    for (field, _) in kept.into_iter().filter(|(_, is_kept)| *is_kept) {
        let message = "the stored secret (`…`) belongs to a different host";
        problems.add(field, message, "enter it again for this host");
    }
}

/// Whether requests go to the same port of the same host as the stored ones, by the same scheme and address.
fn goes_where(wanted: &v1::HttpSpec, stored: &HttpSpec) -> bool {
    let address = stored.connect_to.map(|address| address.to_string());
    // What is no URL is refused as that.
    let is_same = match Url::parse(wanted.url.trim()) {
        Ok(url) => url.origin() == stored.url.origin(),
        Err(_) => true,
    };
    is_same && wanted.connect_to == address.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use vigilmon_common::monitor::draft::Known;
    use vigilmon_common::name::Region;
    use vigilmon_proto::convert::monitor::{draft_from_wire, spec_to_edit};

    use super::*;

    /// The fields whose `…` is refused after an edit of what is stored.
    fn refused(edit: impl Fn(&mut v1::HttpSpec)) -> Vec<String> {
        let header = |name: &str, value: &str| v1::Header {
            name: name.to_owned(),
            value: value.to_owned(),
        };
        let stored = v1::MonitorSpec {
            kind: Some(Kind::Http(v1::HttpSpec {
                url: "https://shop.example/health?key=one".to_owned(),
                headers: vec![header("Accept", "*/*"), header("X-Api-Key", "two")],
                bearer: "three".to_owned(),
                ..v1::HttpSpec::default()
            })),
            ..v1::MonitorSpec::default()
        };
        let stored = draft_from_wire("shop", &stored).unwrap();
        let regions = [Region::parse("eu-west").unwrap()];
        let known = Known {
            regions: Some(&regions),
            ..Known::default()
        };
        let stored = stored.check(&known).unwrap();
        let mut wanted = spec_to_edit(&stored);
        if let Some(Kind::Http(http)) = &mut wanted.kind {
            edit(http);
        }
        let mut problems = Problems::none();
        refuse_moved_secrets(&wanted, &stored, &mut problems);
        let problems = problems.as_slice().iter();
        problems.map(|one| one.field.clone()).collect()
    }

    fn with_url(url: &str) -> Vec<String> {
        refused(|http| url.clone_into(&mut http.url))
    }

    #[test]
    fn secrets_stay_with_their_host() {
        assert_eq!(refused(|_| {}), [""; 0]);
        assert_eq!(with_url("https://SHOP.example:443/other"), [""; 0]);
        assert_eq!(with_url("nowhere"), [""; 0]);
        for elsewhere in [
            "https://shop.example.org/health",
            "https:other.example",
            "https://shop.example:8443/health",
            "http://shop.example/health",
            "https://shop.example@other.example/",
        ] {
            let fields = ["http.header", "http.bearer"];
            assert_eq!(with_url(elsewhere), fields, "{elsewhere}");
        }
    }

    #[test]
    fn another_address_for_the_same_name_is_another_host() {
        let fields = refused(|http| "192.0.2.7".clone_into(&mut http.connect_to));
        assert_eq!(fields, ["http.url", "http.header", "http.bearer"]);
    }

    #[test]
    fn what_was_typed_again_goes_anywhere() {
        let fields = refused(|http| {
            "https://other.example/".clone_into(&mut http.url);
            "typed".clone_into(&mut http.bearer);
            http.headers.clear();
        });
        assert_eq!(fields, [""; 0]);
    }
}
