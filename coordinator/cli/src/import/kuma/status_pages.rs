//! Converts Uptime Kuma's status pages.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs;
use std::path::Path;

use vigilmon_common::status_page::{
    ENTRIES_MAX, LOGO_MAX, Logo, StatusPageDraft, ValidationContext,
};

use super::Monitors;
use super::tables::{Row, Tables};
use crate::import::{Import, Kind, Object};

#[cfg(test)]
mod tests;

const DEFAULT_ICON: &str = "/icon.svg";
/// The weight of a row that has none.
const DEFAULT_WEIGHT: i64 = 1000;

/// Rows by the ID of the row that they belong to.
type Children<'a> = BTreeMap<i64, Vec<&'a Row>>;

/// `directory` is the data directory, unless the input is a stream.
pub(super) fn import(
    tables: &Tables,
    monitors: &Monitors,
    directory: Option<&Path>,
    import: &mut Import,
) {
    let headings = tables.grouped("group", "status_page_id");
    let entries = tables.grouped("monitor_group", "group_id");
    let domains = tables.grouped("status_page_cname", "status_page_id");
    let incidents = tables.grouped("incident", "status_page_id");
    for row in tables.rows("status_page") {
        let slug = row.trimmed("slug").unwrap_or_else(|| "status".to_owned());
        let title = row.trimmed("title").unwrap_or_else(|| slug.clone());
        if row.integer("published") == Some(0) || row.text("password").is_some() {
            let reason = "it is not public; create a page with a `password` if you need it";
            import.skip(Kind::StatusPage, &title, reason);
            continue;
        }
        let mut page = Object::status_page(&slug, &title);
        let mut listed = Vec::new();
        for heading in ordered(&headings, row.id()) {
            if heading.integer("public") != Some(0) {
                let rows = ordered(&entries, heading.id()).into_iter();
                listed.extend(
                    rows.filter_map(|it| {
                        Some((heading.trimmed("name"), it.integer("monitor_id")?))
                    }),
                );
            }
        }
        add_entries(&listed, monitors, &mut page);
        set_host(&ordered(&domains, row.id()), &mut page);
        if !domains.contains_key(&row.id())
            && tables
                .setting("entryPage")
                .is_some_and(|it| it == format!("statusPage-{slug}"))
        {
            page.warn("it is the entry page, and has no domain; set `host` to Uptime Kuma's hostname, or visitors will not reach it there");
        }
        set_logo(row, directory, &mut page);
        set_footer(row, &mut page);
        let incidents = ordered(&incidents, row.id());
        if (incidents.iter()).any(|it| it.flag("pin") && it.integer("active") != Some(0)) {
            page.warn("its pinned incident is not imported; use `vigilmon status-page post`");
        }
        import.add(page);
        import.note(
            "descriptions, themes, custom CSS and analytics of status pages are not imported",
        );
    }
}

fn ordered<'a>(children: &Children<'a>, parent: i64) -> Vec<&'a Row> {
    let mut rows = children.get(&parent).cloned().unwrap_or_default();
    rows.sort_by_key(|row| row.integer("weight").unwrap_or(DEFAULT_WEIGHT));
    rows
}

/// Adds the `listed` monitors below their headings. A group becomes a component.
fn add_entries(listed: &[(Option<String>, i64)], monitors: &Monitors, page: &mut Object) {
    // A check joins only its innermost listed group, so that each has exclusive members. Within an
    // upside-down group, its failure means the opposite to the groups around that one.
    let ids: HashSet<i64> = listed.iter().map(|(_, id)| *id).collect();
    let mut groups = Vec::from_iter(
        monitors
            .iter()
            .filter(|(id, it)| it.is_group && (it.is_upside_down || ids.contains(id))),
    );
    groups.sort_by_key(|(_, it)| it.depth);
    let mut owners: HashMap<_, _> = groups
        .into_iter()
        .flat_map(|(id, it)| it.checks.iter().map(move |check| (*check, id)))
        .collect();
    for (heading, id) in listed {
        let Some(monitor) = monitors.get(id) else {
            continue;
        };
        let (heading, title) = (heading.as_deref(), &monitor.title);
        if !monitor.is_group {
            monitor.checks.iter().for_each(|it| page.show(heading, *it));
        } else if monitor.is_upside_down {
            page.warn(format!(
                "the group \"{title}\" is omitted, because it is upside down; review `monitors`"
            ));
        } else {
            let mut members = monitor.checks.clone();
            members.retain(|it| owners.get(it) == Some(&id) && owners.remove(it).is_some());
            members.truncate(ENTRIES_MAX);
            let (kept, all) = (members.len(), monitor.checks.len());
            if (1..all).contains(&kept) {
                page.warn(format!("the status of the group \"{title}\" depends on only {kept} of its {all} members; review `monitors`"));
            }
            page.show_as(heading, members, title);
        }
    }
}

fn set_host(rows: &[&Row], page: &mut Object) {
    let mut domains = rows.iter().filter_map(|row| row.trimmed("domain"));
    if let Some(first) = domains.next() {
        page.fields.set("host", first);
    }
    for domain in domains {
        page.warn(format!(
            "a page has only one `host`, so it is not served at {domain}; redirect that domain, \
             but forward its /api/push/ URLs to the coordinator"
        ));
    }
}

fn set_footer(row: &Row, page: &mut Object) {
    let Some(footer) = row.trimmed("footer_text") else {
        return;
    };
    match footer_problem(&footer) {
        None => page.fields.set("footer", footer),
        Some(problem) => page.warn(format!(
            "its footer is not imported, because it {problem}; set `footer`"
        )),
    }
}

fn footer_problem(footer: &str) -> Option<String> {
    if footer.contains('<') || footer.contains("![") {
        return Some("may contain HTML or an image".to_owned());
    }
    let draft = StatusPageDraft {
        footer: Some(footer.to_owned()),
        ..StatusPageDraft::default()
    };
    let known = ValidationContext {
        watched: &|_| None,
        public_url: "",
    };
    let problems = draft.check(&known).err()?;
    let problem = problems.as_slice().iter().find(|it| it.field == "footer")?;
    Some(problem.message.clone())
}

/// An uploaded logo is a file in Uptime Kuma's data directory. Old versions stored a `data:` URL.
fn set_logo(row: &Row, directory: Option<&Path>, page: &mut Object) {
    let Some(icon) = row.trimmed("icon").filter(|icon| icon != DEFAULT_ICON) else {
        return;
    };
    let logo = match Logo::parse(&icon) {
        Ok(_) => Ok(icon),
        Err(_) => uploaded_logo(&icon, directory),
    };
    match logo {
        Ok(url) => page.fields.set("logo", url),
        Err(reason) => page.warn(format!(
            "its logo is not imported ({reason}); set `logo` to an SVG or PNG file"
        )),
    }
}

/// The `data:` URL of `/upload/logoN.png`. The database cannot select another file.
fn uploaded_logo(icon: &str, directory: Option<&Path>) -> Result<String, String> {
    let path = icon.split('?').next().unwrap_or_default();
    let number = path.strip_circumfix("/upload/logo", ".png");
    let number = number.filter(|it| !it.is_empty() && it.bytes().all(|it| it.is_ascii_digit()));
    let name = format!(
        "upload/logo{}.png",
        number.ok_or("it is not an uploaded file")?
    );
    let path = directory
        .ok_or("standard input has no `upload` directory")?
        .join(&name);
    let unreadable = |error: std::io::Error| format!("{name} cannot be read: {error}");
    let metadata = fs::symlink_metadata(&path).map_err(unreadable)?;
    if !metadata.is_file() {
        return Err(format!("{name} is not a regular file"));
    }
    if metadata.len() > LOGO_MAX as u64 {
        return Err(format!("{name} exceeds {} kB", LOGO_MAX / 1000));
    }
    let logo = Logo::of(&fs::read(&path).map_err(unreadable)?).and_then(Logo::displayable);
    Ok(logo
        .map_err(|reason| format!("{name}: {reason}"))?
        .data_url())
}
