//! Breaks and fixes the demo site.

use vigilmon_common::name::Region;
use vigilmon_engine::demo::DemoSite;
use vigilmon_proto::v1;

use super::{ApiError, Editor, Object, Result, error, fleet};

pub(crate) async fn break_site(
    ctx: &Editor,
    request: v1::BreakDemoRequest,
) -> Result<v1::DemoSite> {
    let site = site(ctx)?;
    site.break_for(region(ctx, &request.region)?);
    Ok(to_wire(site))
}

pub(crate) async fn fix_site(ctx: &Editor, request: v1::MendDemoRequest) -> Result<v1::DemoSite> {
    let site = site(ctx)?;
    site.repair_for(region(ctx, &request.region)?.as_ref());
    Ok(to_wire(site))
}

fn site(ctx: &Editor) -> Result<&DemoSite> {
    fleet::require_default_project(ctx, "control the demo")?;
    let message = "the demo is not running; start the coordinator with `vigilmon up --demo`";
    ctx.demo_site().ok_or(ApiError::Unimplemented(message))
}

fn region(ctx: &Editor, text: &str) -> Result<Option<Region>> {
    if text.is_empty() {
        return Ok(None);
    }
    let directory = ctx.directory();
    let regions = directory.regions();
    let known = Region::parse(text)
        .ok()
        .filter(|it| regions.contains_key(it));
    known.map(Some).ok_or_else(|| {
        let names: Vec<&str> = regions.keys().map(Region::as_str).collect();
        error::not_found(Object::Region, text)
            .with_hint(&format!("use one of: {}", names.join(", ")))
    })
}

fn to_wire(site: &DemoSite) -> v1::DemoSite {
    let broken = site.broken();
    v1::DemoSite {
        broken_everywhere: broken.everywhere,
        broken_regions: broken.regions.iter().map(ToString::to_string).collect(),
    }
}
