//! Plans the changes to status pages.

use std::collections::BTreeSet;

use vigilmon_common::id::StatusPageId;
use vigilmon_common::status_page::{StatusPage, StatusPageDraft, ValidationContext, host_taken};
use vigilmon_store::undo::{ObjectKind, Version};

use super::{Planner, Save, Watched};

impl Planner<'_> {
    pub(super) fn status_pages(&mut self, desired: &[StatusPageDraft], watched: &Watched) {
        let find = |reference: &str| {
            let name = watched.resolve(reference)?;
            Some((watched.id(&name)?, name))
        };
        let known = ValidationContext {
            watched: &find,
            public_url: self.input.public_url,
        };
        let mut seen = BTreeSet::new();
        let mut pages: Vec<(usize, StatusPage)> = Vec::new();
        for (index, draft) in desired.iter().enumerate() {
            let path = format!("status_pages[{index}]");
            let mut page = match draft.check(&known) {
                Ok(page) => page,
                Err(nested) => {
                    self.add_nested_problems(&path, nested);
                    continue;
                }
            };
            if !seen.insert(page.slug.clone()) {
                self.report_duplicate(&path, page.slug.as_str());
                continue;
            }
            page.project = self.input.current.project;
            let mut stored = self.input.current.status_pages.values();
            let restored = self.restored(ObjectKind::StatusPage, page.slug.as_str());
            match (stored.find(|one| one.slug == page.slug), restored) {
                (Some(former), _) => {
                    page.id = former.id;
                    page.created_at = former.created_at;
                    page.version = former.version;
                    page.last_post_number = former.last_post_number;
                }
                (None, Some(Version::StatusPage(restored, _))) => {
                    page.id = restored.id;
                    page.created_at = restored.created_at;
                    page.version = restored.version + 1;
                }
                (None, _) => {
                    page.id = self.new_id(StatusPageId::new);
                    page.created_at = self.input.now;
                    page.version = 1;
                }
            }
            pages.push((index, page));
        }
        let mut all = self.input.current.status_pages.clone();
        all.extend(pages.iter().map(|(_, page)| (page.id, page.clone())));
        for (index, mut page) in pages {
            if let Some(taken) = host_taken(&page, all.values()) {
                self.add_nested_problems(&format!("status_pages[{index}]"), taken.into());
            }
            let former = self.input.current.status_pages.get(&page.id).cloned();
            let stored = self.input.current.page_details.get(&page.id);
            let stored = stored.cloned().unwrap_or_default();
            if let Some(now) = desired[index].changed_details(&stored) {
                let save = Save {
                    before: former.is_some().then_some(stored),
                    after: now,
                };
                self.out.page_details.insert(page.id, save);
            } else if former.as_ref() == Some(&page) {
                self.out.unchanged += 1;
                continue;
            }
            page.version += u64::from(former.is_some());
            self.out.status_pages.push(Save {
                before: former,
                after: page,
            });
        }
    }
}
