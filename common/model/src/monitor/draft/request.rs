//! Rejects HTTP requests that released agents and coordinators cannot read in their normalized form.
//!
//! The parsers accept these requests, because earlier versions have stored them.

use url::Url;

use crate::assertion::JSON_ASSERTION_MAX;
use crate::monitor::kind::web_url::URL_MAX;
use crate::monitor::{HttpSpec, Kind};
use crate::problem::Problems;

pub(super) fn check(kind: &Kind) -> Result<(), Problems> {
    let mut problems = Problems::none();
    match kind {
        Kind::Http(spec) => problems.extend(problems_of(spec)),
        Kind::Ws(spec) => problems.extend(problems_of(&spec.request)),
        Kind::Multistep(spec) => {
            problems.extend(problems_of(&spec.base));
            for (index, step) in spec.steps.iter().enumerate() {
                problems.extend_with_prefix(&format!("steps[{index}]"), problems_of(step.sample()));
            }
        }
        Kind::Tcp(_)
        | Kind::Tls(_)
        | Kind::Udp(_)
        | Kind::Ssh(_)
        | Kind::Mail(_)
        | Kind::Ping(_)
        | Kind::Dns(_)
        | Kind::Domain(_)
        | Kind::Grpc(_)
        | Kind::Sql(_)
        | Kind::Redis(_)
        | Kind::Mqtt(_)
        | Kind::Script(_) => {}
    }
    problems.or(())
}

fn problems_of(request: &HttpSpec) -> Problems {
    let mut problems = Problems::none();
    check_length("url", &request.url, &mut problems);
    if let Some(oauth) = &request.extras().oauth {
        check_length("oauth_token_url", &oauth.token_url, &mut problems);
    }
    if let Some(basic) = &request.basic
        && (basic.user.contains(char::is_control)
            || basic.password.expose().contains(char::is_control))
    {
        let message = "the credentials contain a line break or control character";
        problems.add(
            "basic",
            message,
            "remove that character from `basic` or from the URL",
        );
    }
    for length in request.json.iter().map(|it| it.as_str().len()) {
        if length > JSON_ASSERTION_MAX {
            let message = format!(
                "the assertion is too long with spaces around its operator ({length} bytes)"
            );
            let remedy = format!("use at most {JSON_ASSERTION_MAX} bytes");
            problems.add("json", message, remedy);
        }
    }
    problems
}

fn check_length(field: &str, url: &Url, problems: &mut Problems) {
    let length = url.as_str().len();
    if length > URL_MAX {
        let message = format!("the URL is too long after percent-encoding ({length} bytes)");
        problems.add(field, message, format!("use at most {URL_MAX} bytes"));
    }
}
