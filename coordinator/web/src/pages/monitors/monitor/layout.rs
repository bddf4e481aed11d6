//! The layouts of the monitor forms. The fields of a check type come from its key table. The other
//! fields are the same for all types.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use vigilmon_proto::keys::ValueType;
use vigilmon_proto::keys::check::{CONNECTION, CheckType, SpecKey};

use crate::pages::forms::fields::{
    ADVANCED_GROUP, ANNOTATIONS, DEPENDENCIES, FieldLayout, Group, LABELS, Layout, NOTIFY,
    field_layout, sentences, title,
};

/// The name of the HTTP form that has the assertions on the body at the top.
pub(super) const KEYWORD: &str = "keyword";

/// The section whose fields keep their order, which groups them by authentication method.
const AUTHENTICATION: &str = "Authentication";

const RETRIES: &[FieldLayout] = &[
    field_layout("failures", "Consecutive failures")
        .hint("Failed checks, one second apart, before a region votes down."),
    field_layout("successes", "Consecutive successes")
        .hint("Successful checks before a region votes up again."),
    field_layout("timeout", "Timeout")
        .in_seconds()
        .hint("Time limit for the entire check."),
];

const REGIONS: &[FieldLayout] = &[
    field_layout("regions", "Regions")
        .hint("Select none to use all, except new regions that wait for their first agent."),
    field_layout("quorum", "Quorum")
        .short()
        .hint("Regions that must agree: majority, any, all or a number."),
    field_layout("regional_after", "Regional incident delay")
        .in_seconds()
        .hint("Open an incident if a single region fails for this long. Use 0s to disable."),
];

const INVERT: &[FieldLayout] = &[field_layout("invert", "Invert the result").hint(
    "The monitor is down while the check succeeds. Use this for a port that must stay closed.",
)];

/// The layout of a check type, or of [`KEYWORD`].
pub(super) fn of(name: &str) -> &'static Layout {
    static LAYOUTS: LazyLock<BTreeMap<&str, Layout>> = LazyLock::new(|| {
        let keyword = CheckType::named("http").map(|http| (KEYWORD, keyword_layout(http)));
        let types = CheckType::all().map(|one| (one.name, layout(one, &[])));
        types.chain(keyword).collect()
    });
    LAYOUTS.get(name).unwrap_or(&LAYOUTS["http"])
}

fn keyword_layout(http: CheckType) -> Layout {
    layout(http, &["contains", "json"])
}

/// `promoted` lists keys that are moved from their section to the top. Layouts are built once, so
/// their parts are leaked.
fn layout(check_type: CheckType, promoted: &[&str]) -> Layout {
    let section = |key: &SpecKey| match promoted.contains(&key.name) {
        true => "",
        false => key.presentation.section,
    };
    let field_layouts = |title: &str| {
        let keys = check_type.table.keys.iter();
        let mut keys: Vec<_> = keys.filter(|key| section(key) == title).collect();
        if !title.is_empty()
            && title != AUTHENTICATION
            && let Some(first) = keys.iter().position(|key| is_half_width(key))
        {
            // Half-width fields share a row only if they are adjacent, so they follow the first one.
            keys[first..].sort_by_key(|key| !is_half_width(key));
        }
        let field_layouts = keys.into_iter().map(|key| key_layout(check_type, key));
        field_layouts.collect::<Vec<_>>()
    };
    let example = match check_type.name {
        "http" => "my-site",
        _ => "my-server",
    };
    let name = field_layout("name", "Name").example(example).hint("");
    let is_script = check_type.name == "script";
    let mut first = field_layouts("");
    for field in &mut first {
        *field = match field.path {
            "http.url" => field.urls().new_hint(
                "HTTP or HTTPS URL to check. To add several monitors, enter one URL per line.",
            ),
            "multistep.steps" => field.script("line-numbers"),
            _ => *field,
        };
    }
    // The steps determine which secrets are needed.
    first.sort_by_key(|field| field.path == "multistep.secret");
    first.push(name.new_hint(match is_script {
        true => "Leave empty to use the name of the script.",
        false => "Leave empty to use the hostname.",
    }));
    // A script monitor requires regions, so that field is not in a collapsed section.
    let mut regions = REGIONS;
    if is_script {
        let hint = "Select the regions whose agents have the script.";
        first.push(field_layout("regions", "Regions").hint(hint));
        regions = &REGIONS[1..];
    }
    first.extend([
        field_layout("every", "Interval")
            .check_interval()
            .in_seconds()
            .hint("Time between checks, such as 5m. A number without a unit means seconds."),
        field_layout("down_after", "Alert after being down for")
            .in_seconds()
            .suggest(&["1m", "3m", "5m", "15m"])
            .hint("Shorter outages are ignored. Example: 3m."),
        field_layout("severity", "Severity").hint("Severity of this monitor's incidents."),
        NOTIFY,
        LABELS,
    ]);
    let mut groups = vec![Group {
        title: "",
        fields: first.leak(),
    }];
    for title in check_type.table.keys.iter().map(section) {
        if groups.iter().all(|group| group.title != title) {
            let field_layouts = field_layouts(title).leak();
            groups.push(Group {
                title,
                fields: field_layouts,
            });
        }
    }
    groups.sort_by_key(|group| group.title == CONNECTION);
    let advanced = [
        RETRIES,
        regions,
        DEPENDENCIES.fields,
        ANNOTATIONS.fields,
        INVERT,
    ];
    groups.push(Group {
        title: ADVANCED_GROUP,
        fields: advanced.concat().leak(),
    });
    Layout {
        groups: groups.leak(),
    }
}

fn key_layout(check_type: CheckType, key: &SpecKey) -> FieldLayout {
    let shown = &key.presentation;
    let path = format!("{}.{}", check_type.name, key.name);
    let hint = shown.hint.unwrap_or_else(|| sentences(key.help, "").leak());
    FieldLayout {
        short: shown.short,
        ..field_layout(path.leak(), label(key).leak())
            .example(shown.example)
            .hint(hint)
    }
}

/// The label of a key in forms and on the monitor page.
pub(super) fn label(key: &SpecKey) -> String {
    match key.presentation.label {
        "" => title(key.name),
        label => label.to_owned(),
    }
}

const fn is_half_width(key: &SpecKey) -> bool {
    key.presentation.short
        || matches!(
            key.value,
            ValueType::Duration(_)
                | ValueType::Durations(_)
                | ValueType::Count(_)
                | ValueType::Word(..)
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_required_oauth_fields_precede_the_optional_ones() {
        let mut groups = of("http").groups.iter();
        let oauth = groups
            .find(|group| group.title == "Authentication")
            .unwrap();
        let paths: Vec<_> = oauth
            .fields
            .iter()
            .map(|field_layout| field_layout.path)
            .collect();
        assert_eq!(paths[..2], ["http.basic", "http.bearer"]);
        assert_eq!(paths[2..4], ["http.oauth_token_url", "http.oauth_client"]);
    }
}
