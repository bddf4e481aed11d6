//! Describes the settings that an undo would overwrite, without their values.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_common::notify::channel::{ChannelKind, StoredValue};
use vigilmon_common::text::abbreviated_to;
use vigilmon_proto::v1;
use vigilmon_store::undo::Version;

/// The most settings that a conflict lists per object.
const SETTINGS_MAX: usize = 3;

/// Lists the `changes` between two versions. Secrets come first, because the old ones may have leaked.
pub(super) fn describe(
    object: String,
    versions: (&Version, &Version),
    changes: Vec<v1::ConfigChange>,
) -> String {
    // A secret has the same placeholder on both sides.
    let (secrets, others): (Vec<_>, Vec<_>) = changes.into_iter().partition(|it| it.from == it.to);
    let mut fields = channel_secrets(versions);
    if fields.is_empty() {
        fields.extend(secrets.into_iter().map(|it| it.field));
    }
    fields.extend(others.into_iter().map(|it| it.field));
    match fields.is_empty() {
        true => object,
        false => format!("{object} ({})", abbreviated_to(fields, SETTINGS_MAX)),
    }
}

/// A plan reports all of these as `secret`, which reads like a webhook's signing secret.
fn channel_secrets(versions: (&Version, &Version)) -> Vec<String> {
    let (Version::Channel(before), Version::Channel(after)) = versions else {
        return Vec::new();
    };
    let kind = &after.channel.kind;
    let keys = changed_secrets(&before.channel.kind, kind).into_iter();
    keys.map(|key| format!("{}.{key}", kind.as_str())).collect()
}

/// The keys of the secret settings that differ. Two types of channel have no setting in common.
fn changed_secrets<'a>(before: &'a ChannelKind, after: &'a ChannelKind) -> Vec<&'a str> {
    match (before, after) {
        (
            ChannelKind::Webhook {
                url: old_url,
                secret: old_secret,
                template: old_template,
                headers: old_headers,
                ..
            },
            ChannelKind::Webhook {
                url,
                secret,
                template,
                headers,
                ..
            },
        ) => {
            let has_other_headers = before.masked_headers() != after.masked_headers()
                || !changed_secret_values(old_headers, headers).is_empty();
            let keys = [
                ("url", old_url != url),
                ("secret", old_secret != secret),
                ("template", old_template != template),
                ("header", has_other_headers),
            ];
            let changed = keys.into_iter().filter(|(_, is_changed)| *is_changed);
            changed.map(|(key, _)| key).collect()
        }
        (ChannelKind::Post { settings: old, .. }, ChannelKind::Post { settings, .. })
            if before.as_str() == after.as_str() =>
        {
            changed_secret_values(old, settings)
        }
        _ => Vec::new(),
    }
}

fn changed_secret_values<'a>(
    before: &'a BTreeMap<String, StoredValue>,
    after: &'a BTreeMap<String, StoredValue>,
) -> Vec<&'a str> {
    let changed = before.iter().chain(after).filter(|(key, value)| {
        matches!(value, StoredValue::Secret(_)) && before.get(*key) != after.get(*key)
    });
    Vec::from_iter(BTreeSet::from_iter(changed.map(|(key, _)| key.as_str())))
}
