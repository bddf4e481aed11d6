//! Status pages.

use tonic::{Request, Response, Status, async_trait};
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::{StatusPage, StatusPageDraft};
use vigilmon_proto::convert::status_page::{
    draft_from_wire, post_status, post_to_wire, status_page_to_wire,
};
use vigilmon_proto::v1;
use vigilmon_proto::v1::status_page_service_server::StatusPageService;

use super::auth::Caller;
use super::{Api, error, etag, page};
use crate::engine::CommandError;

/// How often an edit is tried that names no version, while others edit the same page.
const EDIT_TRIES: u32 = 10;

#[async_trait]
impl StatusPageService for Api {
    async fn list_status_pages(
        &self,
        request: Request<v1::ListStatusPagesRequest>,
    ) -> Result<Response<v1::ListStatusPagesResponse>, Status> {
        let caller = Caller::reader(&request)?;
        let request = request.into_inner();
        let project = caller.project(&request.project)?;
        let page = page::ByName::asked(request.page_size, &request.page_token)?;
        let found = {
            let directory = self.engine.directory().read();
            let all = directory.status_pages().values();
            page.of(all, |one| one.page.slug.as_str())
        };
        let wire = found.iter().map(|one| self.status_page(&one.page, project));
        let (status_pages, next_page_token) = page.fill(wire, |one| &one.name);
        Ok(Response::new(v1::ListStatusPagesResponse {
            status_pages,
            next_page_token,
        }))
    }

    async fn get_status_page(
        &self,
        request: Request<v1::GetStatusPageRequest>,
    ) -> Result<Response<v1::StatusPage>, Status> {
        let caller = Caller::reader(&request)?;
        let request = request.into_inner();
        let project = caller.project(&request.project)?;
        let stored = self.engine.status_page(&request.r#ref);
        let stored = stored.map_err(error::status)?;
        Ok(Response::new(v1::StatusPage {
            posts: stored.posts.iter().rev().map(post_to_wire).collect(),
            ..self.status_page(&stored.page, project)
        }))
    }

    async fn create_status_page(
        &self,
        request: Request<v1::CreateStatusPageRequest>,
    ) -> Result<Response<v1::StatusPage>, Status> {
        let caller = Caller::editor(&request)?;
        let request = request.into_inner();
        let project = caller.project(&request.project)?;
        let given = request.status_page;
        let draft = draft(given.ok_or_else(|| error::absent("status_page"))?)?;
        let made = self.engine.save_status_page(caller.actor(), draft, None);
        let made = made.await.map_err(error::status)?;
        Ok(Response::new(self.status_page(&made, project)))
    }

    async fn update_status_page(
        &self,
        request: Request<v1::UpdateStatusPageRequest>,
    ) -> Result<Response<v1::StatusPage>, Status> {
        let caller = Caller::editor(&request)?;
        let request = request.into_inner();
        let project = caller.project(&request.project)?;
        let given = request.status_page;
        let given = given.ok_or_else(|| error::absent("status_page"))?;
        let paths = request.update_mask.unwrap_or_default().paths;
        let wanted = etag(&given.etag);
        let mut tries = EDIT_TRIES;
        loop {
            let stored = self.engine.status_page(&request.r#ref);
            let stored = stored.map_err(error::status)?;
            // What is not changed must be as it was read here.
            let version = wanted.unwrap_or(stored.page.version);
            let over = Some((stored.page.id, Some(version)));
            let before = self.status_page(&stored.page, project);
            let draft = draft(masked(before, given.clone(), &paths)?)?;
            let saved = self.engine.save_status_page(caller.actor(), draft, over);
            tries -= 1;
            match saved.await {
                // Somebody changed another field at the same time.
                Err(CommandError::Conflict { .. }) if wanted.is_none() && tries > 0 => {}
                saved => {
                    let saved = saved.map_err(error::status)?;
                    return Ok(Response::new(self.status_page(&saved, project)));
                }
            }
        }
    }

    async fn delete_status_page(
        &self,
        request: Request<v1::DeleteStatusPageRequest>,
    ) -> Result<Response<v1::DeleteStatusPageResponse>, Status> {
        let caller = Caller::editor(&request)?;
        let request = request.into_inner();
        caller.project(&request.project)?;
        let (by, etag) = (caller.actor(), etag(&request.etag));
        let removed = self.engine.remove_status_page(by, &request.r#ref, etag);
        removed.await.map_err(error::status)?;
        Ok(Response::new(v1::DeleteStatusPageResponse {}))
    }

    async fn create_post(
        &self,
        request: Request<v1::CreatePostRequest>,
    ) -> Result<Response<v1::StatusPagePost>, Status> {
        let caller = Caller::editor(&request)?;
        let request = request.into_inner();
        caller.project(&request.project)?;
        let post = request.post.ok_or_else(|| error::absent("post"))?;
        let status = post_status(post.status).ok_or_else(|| {
            let remedy = "use investigating, identified, monitoring or resolved";
            error::invalid_field("status", "is missing or invalid", remedy)
        })?;
        let made = self
            .engine
            .post(caller.actor(), &request.r#ref, status, post.text);
        let made = made.await.map_err(error::status)?;
        Ok(Response::new(post_to_wire(&made)))
    }

    async fn delete_post(
        &self,
        request: Request<v1::DeletePostRequest>,
    ) -> Result<Response<v1::DeletePostResponse>, Status> {
        let caller = Caller::editor(&request)?;
        let request = request.into_inner();
        caller.project(&request.project)?;
        let (by, number) = (caller.actor(), request.number);
        let removed = self.engine.remove_post(by, &request.r#ref, number);
        removed.await.map_err(error::status)?;
        Ok(Response::new(v1::DeletePostResponse {}))
    }
}

impl Api {
    fn status_page(&self, page: &StatusPage, project: &str) -> v1::StatusPage {
        let directory = self.engine.directory().read();
        v1::StatusPage {
            url: page.url(&self.public_url),
            ..status_page_to_wire(page, project, &|id| directory.watched_name(id))
        }
    }
}

/// What is stored with the fields replaced that a mask names, or all that can be when it names none.
fn masked(
    mut stored: v1::StatusPage,
    given: v1::StatusPage,
    paths: &[String],
) -> Result<v1::StatusPage, Status> {
    if paths.is_empty() {
        let name = match given.name.as_str() {
            "" => stored.name,
            _ => given.name.clone(),
        };
        return Ok(v1::StatusPage { name, ..given });
    }
    for path in paths {
        match path.as_str() {
            "name" => stored.name.clone_from(&given.name),
            "title" => stored.title.clone_from(&given.title),
            "monitors" => stored.monitors.clone_from(&given.monitors),
            "logo" => stored.logo.clone_from(&given.logo),
            "accent" => stored.accent.clone_from(&given.accent),
            "language" => stored.language = given.language,
            "host" => stored.host.clone_from(&given.host),
            _ => {
                let remedy = "use name, title, monitors, logo, accent, language or host";
                return Err(error::invalid_field(
                    "update_mask",
                    "contains an unknown field",
                    remedy,
                ));
            }
        }
    }
    Ok(stored)
}

fn draft(wire: v1::StatusPage) -> Result<StatusPageDraft, Status> {
    let mut problems = Problems::none();
    let draft = draft_from_wire(wire, &mut problems);
    problems
        .or(draft)
        .map_err(|problems| error::invalid(&problems))
}
