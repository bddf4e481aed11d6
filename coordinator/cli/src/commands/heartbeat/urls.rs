//! Fetches and rotates ping URLs and the project's ping key.

use serde_json::json;
use tonic::Code;
use vigilmon_common::heartbeat::slug_in_url;
use vigilmon_proto::{convert, v1};

use super::super::done;
use super::{KeyArgs, RotateArgs, show};
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::format;
use crate::output::{self, Format};

pub(super) enum UrlLookup {
    Url(v1::PingUrl),
    /// The caller lacks permission.
    Hidden,
    /// The coordinator cannot decrypt the URL.
    Unreadable(Failure),
}

/// Fetches a ping URL, tolerating permission and decryption errors.
pub(super) async fn lookup(client: &Client, name: &str) -> Result<UrlLookup, Failure> {
    match url(client, name).await {
        Ok(url) => Ok(UrlLookup::Url(url)),
        Err(status) if status.code() == Code::PermissionDenied => Ok(UrlLookup::Hidden),
        Err(status) if status.code() == Code::FailedPrecondition => {
            Ok(UrlLookup::Unreadable(status.into()))
        }
        Err(status) => Err(status.into()),
    }
}

pub(super) async fn url(client: &Client, name: &str) -> Result<v1::PingUrl, tonic::Status> {
    let request = v1::GetPingUrlRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
    };
    let response = client.heartbeats().get_ping_url(request).await?;
    Ok(response.into_inner())
}

/// Describes how long the previous URL remains valid.
pub(super) fn former(url: &v1::PingUrl) -> String {
    match &url.former_until_time {
        Some(until) => format!(
            "the previous URL is valid until {}",
            format::zoned_text(Some(until))
        ),
        None => "the previous URL is no longer valid".to_owned(),
    }
}

/// Prints a hint if an edit changed the slug-based ping URLs.
pub(super) fn hint_slug_change(saved: &v1::Heartbeat) {
    if saved.former_slug.is_empty() {
        return;
    }
    output::note(&format!(
        "hint: the slug has changed; replace /{} with /{} in slug-based ping URLs",
        slug_in_url(&saved.former_slug),
        slug_in_url(&saved.slug)
    ));
}

pub(super) async fn rotate(
    args: &RotateArgs,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let request = v1::RotateTokenRequest {
        project: client.project.clone(),
        r#ref: args.name.clone(),
        overlap: Some(convert::duration(args.overlap)),
    };
    let rotated = client.heartbeats().rotate_token(request).await?;
    let rotated = rotated.into_inner();
    let url = url(client, &rotated.id).await?;
    let mut value = show::json(&rotated);
    value["ping_url"] = json!(rotated.ping_url);
    value["former_until"] = format::time_json(url.former_until_time.as_ref());
    done(format, &rotated.ping_url, &value);
    if format == Format::Table {
        output::note(&former(&url));
    }
    Ok(exit::DONE)
}

/// Prints the project's ping key, after rotating it if requested.
pub(super) async fn key(args: &KeyArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let project = client.project.clone();
    let response = if args.rotate {
        let request = v1::RotatePingKeyRequest { project };
        client.heartbeats().rotate_ping_key(request).await?
    } else {
        let request = v1::GetPingKeyRequest { project };
        client.heartbeats().get_ping_key(request).await?
    };
    let key = response.into_inner();
    let value = json!({ "key": key.key, "url_prefix": key.url_prefix });
    done(format, &key.key, &value);
    if format == Format::Table {
        output::note(&format!("ping URL format: {}SLUG", key.url_prefix));
    }
    Ok(exit::DONE)
}
