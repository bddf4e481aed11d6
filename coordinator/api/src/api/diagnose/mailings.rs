//! Findings about emails to the subscribers of status pages.

use vigilmon_common::project::DEFAULT_PROJECT;
use vigilmon_proto::v1::{Finding, FindingLevel};

use super::{FINDINGS_MAX, Operator, finding};
use crate::api::blocked_channels::SET_SMTP;

/// The pages whose emails cannot be sent.
pub(super) fn stalled(ctx: &Operator) -> Vec<Finding> {
    let has_smtp = ctx.server_info().smtp.is_some();
    let pages = ctx.stalled_pages(has_smtp).into_iter().take(FINDINGS_MAX);
    let found = pages.map(|page| {
        let slug = &page.slug;
        let project = match page.project == DEFAULT_PROJECT {
            true => String::new(),
            false => format!(" --project {}", page.project),
        };
        let (cause, remedy) = match has_smtp {
            true => (
                page.error.as_str(),
                format!("run `vigilmon{project} status-page show {slug}`"),
            ),
            false => (
                "no SMTP server is configured",
                format!("{SET_SMTP}, or disable the page's subscriptions"),
            ),
        };
        let text = format!("status page {slug} cannot email its subscribers: {cause}");
        finding("mailings", FindingLevel::Warn, text, &remedy)
    });
    found.collect()
}
