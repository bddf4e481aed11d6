//! Storage encoding of status pages and their posts.

use std::time::Duration;

use bytes::Bytes;
use vigilmon_common::id::{MonitorId, StatusPageId};
use vigilmon_common::status_page::notice::{Impact, Impacts, PageDetails, PostDetails};
use vigilmon_common::status_page::{
    Accent, Logo, NOTIFY_AFTER_DEFAULT, PageEntry, PasswordHash, Post, PostStatus, Slug, StatusPage,
};

use super::pb::status_page::Entry;
use super::{Invalid, Stored, id, parse_field, pb, project, raw, time, unframe};

impl Stored for StatusPage {
    type Message = pb::StatusPage;
    const NAME: &'static str = "status page";

    fn to_message(&self) -> pb::StatusPage {
        let entry = |entry: &PageEntry| Entry {
            watched: raw(entry.watched.as_bytes()),
            group: entry.group.clone(),
            name: entry.name.clone(),
        };
        let logo = self.logo.as_ref();
        pb::StatusPage {
            project: project::field(self.project),
            id: raw(self.id.as_bytes()),
            name: self.slug.to_string(),
            title: self.title.clone(),
            entries: self.entries.iter().map(entry).collect(),
            logo: logo.map(|logo| Bytes::copy_from_slice(&logo.bytes)),
            accent: self.accent.map_or_default(|accent| accent.to_string()),
            language: self.language.as_str().to_owned(),
            host: self.host.clone().unwrap_or_default(),
            created_ms: self.created_at.as_millis(),
            version: self.version,
            posted: self.last_post_number,
            subscriptions: self.subscriptions,
            notify_after_ms: u64::try_from(self.notify_after.as_millis()).ok(),
            password_hash: self.password.as_ref().map(|hash| hash.expose().to_owned()),
        }
    }

    fn from_message(m: pb::StatusPage) -> Result<Self, Invalid> {
        let entry = |entry: Entry| {
            Ok(PageEntry {
                watched: id(&entry.watched, MonitorId::from_bytes)?,
                group: entry.group,
                name: entry.name,
            })
        };
        let accent = Some(m.accent).filter(|accent| !accent.is_empty());
        let accent = accent.map(|accent| Accent::parse(&accent).map_err(Invalid::new));
        let logo = m.logo.map(|bytes| Logo::of(&bytes).map_err(Invalid::new));
        // Earlier versions stored logos that browsers cannot display. Keeping one would make every
        // edit and export of its page invalid.
        let logo = logo.transpose()?.and_then(|logo| {
            let logo = logo.displayable().inspect_err(|error| {
                tracing::warn!(status_page = %m.name, %error, "ignoring a logo that cannot be displayed");
            });
            logo.ok()
        });
        Ok(Self {
            project: project::read(&m.project)?,
            id: id(&m.id, StatusPageId::from_bytes)?,
            slug: Slug::parse(&m.name).map_err(Invalid::new)?,
            title: m.title,
            entries: m.entries.into_iter().map(entry).collect::<Result<_, _>>()?,
            logo,
            accent: accent.transpose()?,
            language: parse_field(&m.language)?,
            host: Some(m.host).filter(|host| !host.is_empty()),
            created_at: time(m.created_ms),
            version: m.version,
            last_post_number: m.posted,
            subscriptions: m.subscriptions,
            notify_after: m
                .notify_after_ms
                .map_or(NOTIFY_AFTER_DEFAULT, Duration::from_millis),
            password: m.password_hash.map(PasswordHash::new),
        })
    }
}

impl Stored for (StatusPageId, PageDetails) {
    type Message = pb::PageDetails;
    const NAME: &'static str = "status page details";

    fn to_message(&self) -> pb::PageDetails {
        let (page, details) = self;
        let ids = |post: &PostDetails, impact: Impact| {
            let listed = post.impacts.iter().filter(|(_, it)| **it == impact);
            Vec::from_iter(listed.map(|(id, _)| raw(id.as_bytes())))
        };
        let post = |(number, post): (&u64, &PostDetails)| pb::PostDetails {
            number: *number,
            notice: post.notice,
            title: post.title.clone(),
            affects: ids(post, Impact::Degraded),
            down: ids(post, Impact::Down),
            recovered: ids(post, Impact::Recovered),
            follow_up: post.is_follow_up,
            edited_ms: post.edited_at.map(|at| at.as_millis()),
            started_ms: post.started_at.map(|at| at.as_millis()),
        };
        pb::PageDetails {
            page: raw(page.as_bytes()),
            website: details.website.clone(),
            footer: details.footer.clone(),
            response_times: details.response_times,
            posts: details.posts.iter().map(post).collect(),
        }
    }

    fn from_message(m: pb::PageDetails) -> Result<Self, Invalid> {
        let post = |m: pb::PostDetails| {
            let mut impacts = Impacts::new();
            for (impact, entries) in [
                (Impact::Degraded, &m.affects),
                (Impact::Down, &m.down),
                (Impact::Recovered, &m.recovered),
            ] {
                for entry in entries {
                    impacts.insert(id(entry, MonitorId::from_bytes)?, impact);
                }
            }
            let details = PostDetails {
                notice: m.notice,
                title: m.title,
                impacts,
                is_follow_up: m.follow_up,
                edited_at: m.edited_ms.map(time),
                started_at: m.started_ms.map(time),
            };
            Ok((m.number, details))
        };
        let details = PageDetails {
            website: m.website,
            footer: m.footer,
            response_times: m.response_times,
            posts: m
                .posts
                .into_iter()
                .map(post)
                .collect::<Result<_, Invalid>>()?,
        };
        Ok((id(&m.page, StatusPageId::from_bytes)?, details))
    }
}

pub(super) fn post_message(page: StatusPageId, post: &Post) -> pb::Post {
    pb::Post {
        page: raw(page.as_bytes()),
        number: post.number,
        at_ms: post.at.as_millis(),
        status: post.status.as_str().to_owned(),
        text: post.text.clone(),
    }
}

/// Decodes a post and the ID of its page.
pub(super) fn post(value: &[u8]) -> Result<(StatusPageId, Post), Invalid> {
    let m: pb::Post = unframe(value)?;
    let status = PostStatus::from_name(&m.status);
    let post = Post {
        number: m.number,
        at: time(m.at_ms),
        status: status.ok_or_else(|| Invalid::new("its status is unknown"))?,
        text: m.text,
    };
    Ok((id(&m.page, StatusPageId::from_bytes)?, post))
}
