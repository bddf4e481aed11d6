//! Tests of the pages that need a running server or the complete router.

mod charts;
mod status_pages;
mod status_password;
mod status_subscribe;

use vigilmon_common::public_url::is_served;
use vigilmon_web::pages;

#[test]
fn every_route_is_found_below_the_path_of_a_public_url() {
    let sources = [
        include_str!("../http.rs"),
        include_str!("../../web/src/demo_page.rs"),
        include_str!("../../web/src/pages/auth/account.rs"),
        include_str!("../../web/src/pages.rs"),
        include_str!("../../web/src/pages/project_path.rs"),
        include_str!("../../web/src/status.rs"),
    ];
    let calls = sources
        .iter()
        .flat_map(|text| text.split(".route(").skip(1));
    let paths = calls.filter_map(|call| call.trim_start().strip_prefix('"')?.split('"').next());
    let paths = paths.chain(pages::routes::PROJECT_PAGES.iter().map(|page| page.path));
    let paths: Vec<&str> = paths.filter(|path| path.starts_with('/')).collect();
    assert!(paths.len() > 20, "{paths:?}");
    for path in paths {
        assert!(is_served(path), "add {path} to those in common::public_url");
    }
}
