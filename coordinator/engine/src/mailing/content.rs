//! The text of a subscriber email, in the page's language. It includes only what the page shows.

use std::collections::HashSet;

use vigilmon_common::status_page::mailing::{Announcement, Event, Outage, WindowChange};
use vigilmon_common::status_page::notice::Impact;
use vigilmon_common::status_page::{PostStatus, StatusPage};
use vigilmon_common::text::truncate_after;

use crate::engine::SubscriberEmail;
use crate::markdown::Markdown;
use crate::texts::{Texts, utc};

/// The maximum length of a heading with its detail in a subject, in characters.
const SUMMARY_MAX: usize = 100;

pub(super) struct Content {
    pub(super) subject: String,
    pub(super) heading: String,
    /// The Markdown source of a post, which precedes the plain text paragraphs.
    pub(super) post: Option<String>,
    pub(super) paragraphs: Vec<String>,
    /// The label of the main link.
    pub(super) action: &'static str,
    pub(super) action_url: String,
    /// Why the recipient receives the email.
    pub(super) footer: String,
}

#[derive(Default)]
struct Update {
    heading: String,
    /// Follows the heading in the subject.
    detail: Option<String>,
    post: Option<String>,
    paragraphs: Vec<String>,
    /// The URL of its notice, if that has a title.
    notice_url: Option<String>,
}

impl Content {
    pub(super) fn of(email: &SubscriberEmail, public_url: &str) -> Self {
        let page = &email.page.page;
        let texts = Texts::of(page.language);
        let titled = |text: &str| text.replace("{title}", email.title());
        let Some(job) = &email.job else {
            let subject = titled(&texts.email_confirm_subject);
            return Self {
                heading: subject.clone(),
                subject,
                post: None,
                paragraphs: vec![texts.email_confirm_text.clone()],
                action: &texts.confirm_button,
                action_url: email.subscriber.confirm_url(page, public_url),
                footer: texts.email_confirm_footer.clone(),
            };
        };
        let page_url = page.url(public_url);
        let update = match &job.event {
            Event::Post(number) => of_post(*number, email, &page_url, texts).unwrap_or_default(),
            Event::OutagesStarted(outages) => of_outages(outages, false, page, texts),
            Event::OutagesEnded(outages) => {
                let mut update = of_outages(outages, true, page, texts);
                update
                    .paragraphs
                    .extend(open_notices(outages, email, &page_url, texts));
                update
            }
            Event::Maintenance(change, window) => of_maintenance(*change, window, page, texts),
        };
        let summary = match &update.detail {
            Some(detail) => {
                let summary = format!("{}{}{detail}", update.heading, texts.colon);
                truncate_after(&summary, SUMMARY_MAX).into_owned()
            }
            None => update.heading.clone(),
        };
        let (action, action_url) = match update.notice_url {
            Some(url) => (&texts.email_view_notice, url),
            None => (&texts.email_view_page, page_url),
        };
        Self {
            subject: format!("[{}] {summary}", page.title),
            heading: update.heading,
            post: update.post,
            paragraphs: update.paragraphs,
            action,
            action_url,
            footer: titled(&texts.email_footer),
        }
    }
}

fn of_post(number: u64, email: &SubscriberEmail, page_url: &str, texts: &Texts) -> Option<Update> {
    let (posts, details) = (&email.page.posts, &email.details);
    let post = posts.iter().find(|it| it.number == number)?;
    let notice = details.notice(posts, number)?;
    let mut paragraphs = texts.announced_facts(&email.page.page, details, &notice, post);
    paragraphs.push(texts.email_posted.replace("{time}", &utc(post.at)));
    if post.status == PostStatus::Resolved && details.has_open_notice(posts) {
        paragraphs.push(texts.email_others_open.clone());
    }
    let status = texts.post_label(details, post);
    Some(match notice.title {
        Some(title) => Update {
            heading: format!("{status}{}{title}", texts.colon),
            detail: None,
            post: Some(post.text.clone()),
            paragraphs,
            notice_url: Some(notice.url(page_url)),
        },
        None => Update {
            heading: status.to_owned(),
            detail: Some(Markdown::parse(&post.text).first_line()),
            post: Some(post.text.clone()),
            paragraphs,
            notice_url: None,
        },
    })
}

fn of_outages(outages: &[Outage], have_ended: bool, page: &StatusPage, texts: &Texts) -> Update {
    let mut names = Vec::new();
    let mut update = Update::default();
    let (mut seen, mut has_combined) = (HashSet::new(), false);
    // A monitor may have the same public name in several groups.
    for component in page
        .components()
        .iter()
        .filter(|it| seen.insert((it.keys.clone(), &it.first.name)))
    {
        let own = outages
            .iter()
            .filter(|it| component.keys.contains(&it.watched));
        let Some(outage) = own.min_by_key(|it| it.since) else {
            continue;
        };
        let name = page.label(component.first);
        has_combined |= component.is_combined();
        let (heading, text) = match outage.ended_at.filter(|_| have_ended) {
            Some(end) => texts.outage_ended(&name, &utc(end), end.since(outage.since)),
            None => texts.outage_started(&name, component.is_combined(), &utc(outage.since)),
        };
        update.heading = heading;
        update.paragraphs.push(text);
        names.push(name);
    }
    if names.len() > 1 {
        let heading = match have_ended {
            true => &texts.email_outages_ended,
            false if has_combined => &texts.impact_label(Impact::Down),
            false => &texts.email_outages_started,
        };
        update.heading.clone_from(heading);
        update.detail = Some(names.join(&texts.list_separator));
    }
    update
}

/// A paragraph for each notice that still affects an entry whose outage has ended.
fn open_notices(
    outages: &[Outage],
    email: &SubscriberEmail,
    page_url: &str,
    texts: &Texts,
) -> Vec<String> {
    let mut paragraphs = Vec::new();
    for notice in email.details.open_notices(&email.page.posts) {
        let affected = email.details.affected_by(&notice);
        if outages
            .iter()
            .any(|it| affected.impact(it.watched).is_some())
        {
            let (label, colon) = (&texts.email_notice_open, &texts.colon);
            let (title, url) = (notice.title.unwrap_or_default(), notice.url(page_url));
            paragraphs.push(format!("{label}{colon}{title}\n{url}"));
        }
    }
    paragraphs
}

fn of_maintenance(
    change: WindowChange,
    announcement: &Announcement,
    page: &StatusPage,
    texts: &Texts,
) -> Update {
    let heading = match change {
        WindowChange::Scheduled => &texts.maintenance_planned,
        WindowChange::Updated => &texts.email_maintenance_updated,
        WindowChange::Canceled => &texts.email_maintenance_canceled,
        WindowChange::EndedEarly => &texts.email_maintenance_ended,
    };
    let period = texts.period(announcement.window.starts_at, announcement.window.ends_at);
    let mut paragraphs = vec![announcement.text.clone(), period];
    if !announcement.recurrence.is_empty() && change != WindowChange::Canceled {
        paragraphs.push(texts.email_maintenance_recurs.clone());
    }
    let mut affected = page.components();
    affected.retain(|it| {
        it.members
            .iter()
            .any(|id| announcement.affected.contains(id))
    });
    let names: Vec<String> = affected.iter().map(|it| page.label(it.first)).collect();
    if !names.is_empty() {
        paragraphs.push(texts.affected(&names));
    }
    Update {
        heading: heading.clone(),
        detail: announcement.text.lines().next().map(str::to_owned),
        post: None,
        paragraphs,
        notice_url: None,
    }
}
