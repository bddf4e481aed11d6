//! Rejects URLs that earlier versions accepted and misread. A value that the stored monitor already has
//! is accepted, so that an unchanged file still applies. Errors do not quote the input.

use url::Url;

use crate::monitor::kind::http::parts::take_user_info;
use crate::monitor::{Kind, KindDraft, RedisDraft, ServerUrl, web_login_defect};
use crate::percent;

/// A message and its remedy.
type Defect = (String, String);

pub(super) fn defect(draft: &KindDraft, stored: Option<&Kind>) -> Option<Defect> {
    match draft {
        KindDraft::Http(draft) => login_defect(draft.url.as_deref()?, stored),
        KindDraft::Ws(draft) => login_defect(draft.url.as_deref()?, stored),
        KindDraft::Multistep(draft) => password_defect(draft.url.as_deref()?, stored),
        KindDraft::Sql(draft) => port_defect(draft.url.as_deref()?, stored),
        KindDraft::Mqtt(draft) => port_defect(draft.url.as_deref()?, stored),
        KindDraft::Redis(draft) => {
            port_defect(draft.url.as_deref()?, stored).or_else(|| username_defect(draft, stored))
        }
        KindDraft::Tcp(_)
        | KindDraft::Tls(_)
        | KindDraft::Udp(_)
        | KindDraft::Ssh(_)
        | KindDraft::Mail(_)
        | KindDraft::Ping(_)
        | KindDraft::Dns(_)
        | KindDraft::Domain(_)
        | KindDraft::Grpc(_)
        | KindDraft::Script(_) => None,
    }
}

fn login_defect(text: &str, stored: Option<&Kind>) -> Option<Defect> {
    encoding_defect(text, stored).or_else(|| password_defect(text, stored))
}

/// The check would send U+FFFD instead of the bytes that are not UTF-8.
fn encoding_defect(text: &str, stored: Option<&Kind>) -> Option<Defect> {
    let mut url = Url::parse(text.trim()).ok()?;
    let message = percent::check_login(&url).err()?;
    let has_valid_user = percent::decode("username", url.username()).is_ok();
    let login = take_user_info(&mut url)?;
    let stored = match stored {
        Some(Kind::Http(spec)) => spec.basic.as_ref(),
        Some(Kind::Ws(spec)) => spec.request.basic.as_ref(),
        _ => None,
    };
    let is_stored = stored.is_some_and(|stored| {
        stored.password == login.password && (has_valid_user || stored.user == login.user)
    });
    (!is_stored).then_some((message, percent::DECODE_REMEDY.to_owned()))
}

/// In `USER:/PASSWORD@HOST`, the username is read as the host, and the password would be displayed. Parsing
/// drops the colon, so the stored URL gets no warning.
fn password_defect(text: &str, stored: Option<&Kind>) -> Option<Defect> {
    // In a web URL, a backslash is read as `/`.
    let slashed = text.trim().replace('\\', "/");
    let authority = slashed.split_once("://")?.1.split(['/', '?', '#']).next()?;
    let mut url = Url::parse(text.trim())
        .ok()
        .filter(|_| authority.ends_with(':'))?;
    url.set_fragment(None);
    let stored = match stored {
        Some(Kind::Http(spec)) => Some(&spec.url),
        Some(Kind::Ws(spec)) => Some(&spec.request.url),
        Some(Kind::Multistep(spec)) => Some(&spec.base.url),
        _ => None,
    };
    let (message, remedy) = web_login_defect(&slashed)?;
    (stored != Some(&url)).then(|| (format!("the URL {message}"), remedy))
}

/// The check would connect to the port in the address instead.
fn port_defect(text: &str, stored: Option<&Kind>) -> Option<Defect> {
    let is_stored = server_url(stored).is_some_and(ServerUrl::ignores_port_parameter);
    (ServerUrl::has_invalid_port_parameter(text) && !is_stored).then(|| {
        let message = "the URL parameter `port` is not a valid port";
        (
            message.to_owned(),
            "use a number from 1 to 65535".to_owned(),
        )
    })
}

/// A password would be displayed as the username.
fn username_defect(draft: &RedisDraft, stored: Option<&Kind>) -> Option<Defect> {
    let spec = draft.check(None).ok()?;
    let is_stored = server_url(stored).is_some_and(|it| it.user == spec.url.user);
    (spec.has_username_only() && !is_stored).then(|| {
        let message = "the URL has a username, which is not secret, and no password";
        let remedy = "if it is the password, use redis://:PASSWORD@HOST; otherwise specify a password \
                      too (a user with `nopass` accepts any)";
        (message.to_owned(), remedy.to_owned())
    })
}

fn server_url(kind: Option<&Kind>) -> Option<&ServerUrl> {
    match kind? {
        Kind::Sql(spec) => Some(&spec.url),
        Kind::Mqtt(spec) => Some(&spec.url),
        Kind::Redis(spec) => Some(&spec.url),
        Kind::Http(_)
        | Kind::Ws(_)
        | Kind::Tcp(_)
        | Kind::Tls(_)
        | Kind::Udp(_)
        | Kind::Ssh(_)
        | Kind::Mail(_)
        | Kind::Ping(_)
        | Kind::Dns(_)
        | Kind::Domain(_)
        | Kind::Grpc(_)
        | Kind::Script(_)
        | Kind::Multistep(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::{HttpDraft, SqlDraft, WsDraft};

    #[test]
    fn a_password_that_starts_with_a_slash_is_rejected_unless_it_is_stored() {
        let (mut http, mut ws) = (HttpDraft::default(), WsDraft::default());
        http.url = Some(" https://svc:/Secret@shop.test/#top".to_owned());
        ws.url = Some(r"wss://svc:\Secret@shop.test/".to_owned());
        for draft in [KindDraft::from(http), ws.into()] {
            assert!(defect(&draft, None).is_some());
            assert_eq!(defect(&draft, Some(&draft.check(None).unwrap())), None);
        }
    }

    #[test]
    fn an_invalid_port_parameter_is_rejected_unless_it_is_stored() {
        for (url, is_valid) in [
            ("db?port=0", false),
            ("db?Port=1,2", false),
            ("db?port=1", true),
            ("db?port", true),
        ] {
            let url = Some(url.to_owned());
            let draft = KindDraft::from(SqlDraft {
                url,
                ..SqlDraft::default()
            });
            assert_eq!(defect(&draft, None).is_none(), is_valid);
            assert_eq!(defect(&draft, Some(&draft.check(None).unwrap())), None);
        }
    }
}
