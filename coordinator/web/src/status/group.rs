//! The groups of entries on a status page.

use askama::Template;
use askama::filters::HtmlSafe;
use vigilmon_api::texts::{Texts, minute, utc};
use vigilmon_common::status_page::PublicStatus;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::Outage;

use super::bar::Bar;
use super::page::short_digest;
use super::response_times::ResponseRow;
use super::view::{DAYS, Entry, View};

/// The maximum number of outages listed per entry. The bar shows all of them.
const OUTAGES_MAX: usize = 5;
/// On a page with more entries, healthy groups start collapsed.
const EXPANDED_MAX: usize = 20;

#[derive(Template)]
#[template(path = "status/group.html")]
pub(super) struct Group<'a> {
    texts: &'static Texts,
    /// Lets a live update find the element, and so keep its state.
    id: String,
    /// Empty for the entries without a group, which cannot be collapsed.
    name: &'a str,
    status: &'static str,
    status_text: &'static str,
    is_open: bool,
    entries: Vec<EntryView<'a>>,
    bar_label: String,
}

/// The template escapes user input.
impl HtmlSafe for Group<'_> {}

struct EntryView<'a> {
    id: String,
    name: &'a str,
    status: &'static str,
    status_text: &'a str,
    uptime: String,
    bar: Bar,
    response_times: Option<ResponseRow>,
    heading: String,
    outages: Vec<OutageView>,
    more: String,
}

struct OutageView {
    from: String,
    from_text: String,
    length: String,
}

pub(super) fn groups<'a>(view: &'a View, texts: &'static Texts) -> Vec<Group<'a>> {
    let group = |(name, entries): (&'a str, Vec<&'a Entry>)| {
        let measured = Vec::from_iter(entries.iter().flat_map(|one| &one.active).copied());
        let status = PublicStatus::of_all(&measured, false);
        let entries = entries.into_iter();
        Group {
            texts,
            id: short_digest(name.as_bytes()),
            name,
            status: status.as_str(),
            status_text: texts.status(status),
            is_open: status != PublicStatus::Up || view.entries.len() <= EXPANDED_MAX,
            entries: entries
                .map(|one| entry_view(one, view.now, texts))
                .collect(),
            bar_label: texts.bar(DAYS),
        }
    };
    view.groups().into_iter().map(group).collect()
}

fn entry_view<'a>(entry: &'a Entry, now: Time, texts: &'static Texts) -> EntryView<'a> {
    let outages = &entry.uptime.daily.outages;
    let more = outages.len().saturating_sub(OUTAGES_MAX);
    EntryView {
        id: short_digest(format!("{}\n{}", entry.group, entry.name).as_bytes()),
        name: &entry.name,
        status: entry.status.status.status.as_str(),
        status_text: entry.status_text(texts),
        uptime: texts.uptime(&entry.uptime.daily.whole, DAYS),
        bar: Bar::of(&entry.uptime.daily.days, &entry.impacts, now, texts),
        response_times: ResponseRow::of(&entry.response_times, texts),
        heading: texts.outages(outages.len()),
        outages: outages
            .iter()
            .take(OUTAGES_MAX)
            .map(|outage| outage_view(outage, texts))
            .collect(),
        more: match more {
            0 => String::new(),
            more => texts.more(more),
        },
    }
}

fn outage_view(outage: &Outage, texts: &Texts) -> OutageView {
    let length = texts.span(outage.down);
    OutageView {
        from: minute(outage.from),
        from_text: utc(outage.from),
        length: match outage.to {
            Some(_) => length,
            None => format!("{length}, {}", texts.not_over),
        },
    }
}
