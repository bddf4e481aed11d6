//! `vigilmon sign-in`: prints a single-use sign-in link for the dashboard.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use url::{Host, Position, Url};
use vigilmon_common::join_token::is_local_only;
use vigilmon_common::text;
use vigilmon_proto::v1;

use crate::client::Client;
use crate::context::ContextFlags;
use crate::failure::{Failure, exit};
use crate::format;
use crate::output::{self, Format};

/// This command is often pasted together with the one that starts the server.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Print a single-use dashboard sign-in link, valid for 10 minutes
#[derive(Args, Debug)]
pub(crate) struct SignInArgs {
    /// Create a link for a read-only session
    #[arg(long)]
    read_only: bool,
    /// Address at which your browser reaches the server, such as http://192.168.1.5:9000
    /// [default: the server's public URL]
    #[arg(long, value_name = "URL")]
    url: Option<String>,
}

/// Returns the exit code.
pub(crate) async fn run(
    args: &SignInArgs,
    context: &ContextFlags,
    format: Format,
) -> Result<u8, Failure> {
    let address = args.url.as_deref().map(parse_address).transpose()?;
    let created = create_link(context, args.read_only).await?;
    let (link, hint) = link_at(&created.url, address.as_ref());
    let value = json!({
        "url": link,
        "expires_at": format::time_json(created.expire_time.as_ref()),
        "read_only": args.read_only,
    });
    match format {
        // Print only the link, so that `xdg-open "$(vigilmon sign-in)"` works.
        Format::Table => output::lines(&[link]),
        Format::Json | Format::Yaml => output::data(format, &value),
    }
    if let (Some(hint), Format::Table) = (hint, format) {
        output::note(hint);
    }
    Ok(exit::DONE)
}

/// Retries while a local server may be starting.
async fn create_link(
    flags: &ContextFlags,
    read_only: bool,
) -> Result<v1::CreateSignInLinkResponse, Failure> {
    let mut timeout = std::pin::pin!(tokio::time::sleep(STARTUP_TIMEOUT));
    let (mut is_waiting, mut is_last) = (false, false);
    loop {
        match attempt(flags, read_only).await {
            Ok(link) => return Ok(link),
            Err((failure, true)) if failure.code == exit::UNREACHABLE && !is_last => {}
            Err((failure, _)) => return Err(failure),
        }
        if !is_waiting {
            output::note("waiting for the server to start");
            is_waiting = true;
        }
        tokio::select! {
            () = &mut timeout => is_last = true,
            () = tokio::time::sleep(RETRY_INTERVAL) => {}
        }
    }
}

/// The error includes whether a starting server could be its cause.
async fn attempt(
    flags: &ContextFlags,
    read_only: bool,
) -> Result<v1::CreateSignInLinkResponse, (Failure, bool)> {
    // Evaluated first, because the file may appear at any moment.
    let awaits_file = flags.awaits_file();
    let context = flags.resolve().map_err(|failure| (failure, awaits_file))?;
    let is_local = Url::parse(&context.endpoint).is_ok_and(|url| is_local_only(&url));
    let client = Client::connect(&context).await.map_err(|failure| {
        // A TLS or certificate error has another hint, and waiting does not fix it.
        let is_stopped = failure.hint.starts_with(context.start_hint);
        (failure, is_local && is_stopped)
    })?;
    let request = v1::CreateSignInLinkRequest {
        project: client.project.clone(),
        read_only,
    };
    let link = client.sign_in().create_sign_in_link(request).await;
    Ok(link
        .map_err(|status| (status.into(), is_local))?
        .into_inner())
}

/// Parses `--url`. The scheme defaults to `http`.
fn parse_address(input: &str) -> Result<Url, Failure> {
    let input = text::value(input).unwrap_or_default();
    let url = match input.contains("://") {
        true => Url::parse(input),
        false => Url::parse(&format!("http://{input}")),
    };
    let is_valid = |url: &Url| matches!(url.scheme(), "http" | "https");
    let url = url.ok().filter(is_valid).ok_or_else(|| {
        Failure::usage(
            "--url is not a valid HTTP or HTTPS address",
            "use a host and port, such as http://192.168.1.5:9000 or http://[fd00::5]:9000",
        )
    })?;
    let is_unspecified = match url.host() {
        Some(Host::Ipv4(ip)) => ip.is_unspecified(),
        Some(Host::Ipv6(ip)) => ip.to_canonical().is_unspecified(),
        Some(Host::Domain(_)) | None => false,
    };
    if is_unspecified {
        return Err(Failure::usage(
            "--url is a listen address, which a browser cannot open",
            "use localhost or an IP address of the server, such as http://192.168.1.5:9000",
        ));
    }
    Ok(url)
}

/// The link with the scheme, host and port of `address`, and a hint if it may not open. The path
/// stays, because the session cookie is valid only below the path of the public URL.
fn link_at(link: &str, address: Option<&Url>) -> (String, Option<&'static str>) {
    let Ok(original) = Url::parse(link) else {
        return (link.to_owned(), None);
    };
    let Some(address) = address else {
        let hint = "hint: if your browser uses another host or port, add --url http://IP:PORT, or \
                    set VIGILMON_PUBLIC_URL on the server";
        let is_local = original.domain() == Some("localhost");
        return (link.to_owned(), is_local.then_some(hint));
    };
    let hint = "hint: the server accepts this hostname only if it is in VIGILMON_PUBLIC_URL; set \
                that variable on the server, or use an IP address";
    let is_unknown = |name: &str| name != "localhost" && Some(name) != original.domain();
    let origin = address.origin().ascii_serialization();
    (
        format!("{origin}{}", &original[Position::BeforePath..]),
        address.domain().is_some_and(is_unknown).then_some(hint),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINK: &str = "http://localhost:8440/ops/sign-in/secret";

    #[test]
    fn an_address_replaces_only_the_origin_of_the_link() {
        for (input, origin) in [
            ("localhost:9000", "http://localhost:9000"),
            (" 192.168.1.5 ", "http://192.168.1.5"),
            ("HTTPS://[fd00::5]:9000/ops/", "https://[fd00::5]:9000"),
        ] {
            let address = parse_address(input).unwrap();
            let expected = format!("{origin}/ops/sign-in/secret");
            assert_eq!(link_at(LINK, Some(&address)), (expected, None));
        }
        for invalid in [
            "",
            "ftp://host",
            "host:port",
            "fd00::5",
            "0.0.0.0:8600",
            "http://[::]",
        ] {
            assert_eq!(parse_address(invalid).unwrap_err().code, exit::USAGE);
        }
    }

    #[test]
    fn a_link_that_may_not_open_has_a_hint() {
        assert!(link_at(LINK, None).1.unwrap().contains("--url"));
        assert_eq!(link_at("https://example.org/sign-in/secret", None).1, None);
        let name = parse_address("nas.lan:8440").unwrap();
        let hint = link_at(LINK, Some(&name)).1.unwrap();
        assert!(hint.contains("VIGILMON_PUBLIC_URL"), "{hint}");
    }
}
