//! `vigilmon channel edit`
//!
//! The API replaces the settings of a channel's type as a whole, so the flags are merged into the
//! stored settings here. Secrets are returned as `…`, which keeps them when it is sent back.

use clap::Args;
use vigilmon_common::notify::service::telegram::TELEGRAM;
use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::v1;
use vigilmon_proto::v1::channel::Kind;

use super::{get, kind, print_saved, rotation, type_flags};
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::flags::{Edited, EmptyText, Flags, non_empty, of_kind};
use crate::output::{self, Format};

#[derive(Args, Debug)]
#[command(group(clap::ArgGroup::new("kind").args(type_flags())))]
pub(crate) struct EditArgs {
    /// Channel name or ID
    name: String,
    /// New name for the channel
    #[arg(long, value_name = "NAME", value_parser = non_empty)]
    rename: Option<String>,
    #[command(flatten)]
    flags: Flags<v1::Channel>,
}

pub(super) async fn run(args: &EditArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let before = get(client, &args.name).await?;
    let was_disabled = !before.disabled.is_empty();
    args.flags
        .require_change("channel", args.rename.is_some() || was_disabled)?;
    if args.flags.text("secret") == Some("") {
        let hint = "specify a new secret or omit the flag; webhooks are always signed";
        return Err(Failure::usage("--secret: must not be empty", hint));
    }
    let channel = match args.flags.kind() {
        // The stored type determines which setting a shared flag such as `--url` refers to.
        None if args.flags.has_type_specific_flag() => of_kind(kind(&before)).ok_or_else(|| {
            let name = kind(&before);
            let message = format!("this version does not support the channel type `{name}`");
            Failure::new(exit::FAILED, message, "upgrade the `vigilmon` CLI")
        })?,
        Some(_) | None => v1::Channel::default(),
    };
    let parsed = args.flags.read(channel, EmptyText::Clears);
    if rotation::of(&parsed.message).is_some() && rotation::of(&before).is_none() {
        rotation::require_support(client).await?;
    }
    let get = async || get(client, &before.id).await;
    let update = async |stored: v1::Channel, changes: v1::Channel, paths: Vec<String>| {
        let mut mask = vec!["name".to_owned()];
        let is_common = |path: &&String| {
            path.starts_with("report.") || ["fallback", "time_zone"].contains(&path.as_str())
        };
        mask.extend(paths.iter().filter(is_common).cloned());
        let kind = changes
            .kind
            .map(|it| merge(stored.kind.clone(), it, &paths));
        if kind.is_some() {
            // In a mask, `service` selects the settings of any type.
            mask.push("service".to_owned());
        }
        let request = v1::UpdateChannelRequest {
            project: client.project.clone(),
            r#ref: stored.id,
            channel: Some(v1::Channel {
                name: args.rename.clone().unwrap_or(stored.name),
                etag: stored.etag,
                kind,
                ..changes
            }),
            update_mask: Some(prost_types::FieldMask { paths: mask }),
        };
        let saved = client.channels().update_channel(request).await?;
        Ok(saved.into_inner())
    };
    let Edited {
        saved: channel,
        notes,
    } = args.flags.save(parsed, Clone::clone, get, update).await?;
    let generated = match &channel.kind {
        Some(Kind::Webhook(webhook)) if webhook.secret != MASK => webhook.secret.as_str(),
        _ => "",
    };
    print_saved("saved", &channel, generated, format);
    notes.print();
    rotation::warn_if_ignored(&args.flags, &channel);
    if was_disabled && channel.disabled.is_empty() {
        output::note(&format!("note: {} is enabled again", channel.name));
    }
    Ok(exit::DONE)
}

/// Merges the changes into the stored settings. A different type replaces them all.
fn merge(stored: Option<Kind>, changes: Kind, paths: &[String]) -> Kind {
    match (stored, changes) {
        (Some(Kind::Service(mut stored)), Kind::Service(changes))
            if stored.name == changes.name =>
        {
            // `--telegram TOKEN:CHAT` sets both. The token itself contains one colon.
            let token = changes.settings.get("token");
            if changes.name == TELEGRAM.name && token.is_some_and(|it| it.matches(':').count() > 1)
            {
                stored.settings.remove("chat");
            }
            stored.settings.extend(changes.settings);
            stored.settings.retain(|_, value| !value.is_empty());
            Kind::Service(stored)
        }
        (Some(Kind::Webhook(mut stored)), Kind::Webhook(changes)) => {
            for path in paths {
                match path.as_str() {
                    "webhook.url" => stored.url.clone_from(&changes.url),
                    "webhook.secret" => stored.secret.clone_from(&changes.secret),
                    "webhook.template" => stored.template.clone_from(&changes.template),
                    "webhook.headers" => stored.headers.clone_from(&changes.headers),
                    _ => {}
                }
            }
            Kind::Webhook(stored)
        }
        (Some(Kind::Rotation(mut stored)), Kind::Rotation(changes)) => {
            if changes.members.len() > 1 && changes.members != stored.members {
                // Without `--start`, the coordinator then continues the current shift.
                stored.start.clear();
            }
            for path in paths {
                match path.as_str() {
                    "rotation.members" => stored.members.clone_from(&changes.members),
                    "rotation.start" => stored.start.clone_from(&changes.start),
                    "rotation.shift" => stored.shift = changes.shift,
                    "rotation.hours" => stored.hours.clone_from(&changes.hours),
                    "rotation.otherwise" => stored.otherwise.clone_from(&changes.otherwise),
                    "rotation.notify_shifts" => stored.notify_shifts = changes.notify_shifts,
                    _ => {}
                }
            }
            Kind::Rotation(stored)
        }
        // The other types have a single setting.
        (_, changes) => changes,
    }
}
