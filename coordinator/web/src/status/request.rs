//! A request for a status page or for a path below it.

use std::net::IpAddr;
use std::sync::Arc;

use vigilmon_api::api::access::status_page::PublicPage;
use vigilmon_common::status_page::Slug;

use super::kuma::Endpoint;
use super::{notice, page};

/// Where a page is served.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) enum Mount {
    /// At `/status/SLUG`.
    Path,
    /// At `/` of its custom domain.
    CustomDomain,
}

impl Mount {
    /// The URL of a page, relative to that of `path` below it.
    pub(super) fn page_link(self, slug: &Slug, path: &str) -> String {
        let up = "../".repeat(path.matches('/').count());
        match self {
            Self::Path if path.is_empty() => slug.to_string(),
            Self::Path => format!("{up}../{slug}"),
            Self::CustomDomain => format!("{up}./"),
        }
    }
}

pub(super) struct PageRequest {
    pub(super) public: Arc<PublicPage>,
    pub(super) mount: Mount,
    /// The requested path, relative to the page. Empty for the page itself.
    pub(super) path: String,
    /// The peer of the connection, which may be a reverse proxy.
    pub(super) client: IpAddr,
    /// Whether the page is private and the request has not passed the password check.
    pub(super) is_locked: bool,
    /// The target of the header's link. It is only looked up for the pages about subscriptions.
    pub(super) website: Option<String>,
    /// Set for a request to Uptime Kuma's API, which is not below the page. It overrides `path`.
    pub(super) kuma: Option<Endpoint>,
}

impl PageRequest {
    pub(super) fn new(public: Arc<PublicPage>, mount: Mount, path: &str, client: IpAddr) -> Self {
        Self {
            is_locked: public.page.password.is_some(),
            public,
            mount,
            path: path.to_owned(),
            client,
            website: None,
            kuma: None,
        }
    }

    pub(super) fn is_private(&self) -> bool {
        self.public.page.password.is_some()
    }

    /// The URL of the page, relative to the requested one.
    pub(super) fn page_link(&self) -> String {
        self.mount.page_link(&self.public.page.slug, &self.path)
    }

    /// The URL of a path below the page, relative to the requested one.
    pub(super) fn link(&self, path: &str) -> String {
        format!("{}/{path}", self.page_link().trim_end_matches('/'))
    }

    /// The canonical form of `path`, if the request is for the page, its history or a notice.
    pub(super) fn html_path(&self) -> Option<String> {
        match self.path.as_str() {
            "" | page::HISTORY => Some(self.path.clone()),
            path => notice::number(path).map(notice::path),
        }
    }

    /// Whether the request is for a JSON document, the feed or a badge.
    pub(super) fn is_for_machines(&self) -> bool {
        self.kuma.is_some() || super::cors::is_machine_readable(&self.path)
    }
}
