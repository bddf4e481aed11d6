//! Builds a subscriber email: its headers, and its content as plain text and HTML.

use askama::Template;
use lettre::Address;
use lettre::message::{Mailbox, MultiPart};
use vigilmon_common::identity;
use vigilmon_common::status_page::Accent;

use super::content::Content;
use crate::engine::SubscriberEmail;
use crate::markdown::Markdown;
use crate::smtp::message::{builder, header, named, unwrapped};
use crate::texts::Texts;

/// The color of the header and the button on a page without an accent color.
const ACCENT_DEFAULT: &str = "#39414f";

#[derive(Template)]
#[template(path = "status/email.html")]
struct Layout<'a> {
    lang: &'static str,
    title: &'a str,
    accent: String,
    /// The color of text on the accent color.
    accent_text: &'static str,
    content: &'a Content,
    page_url: &'a str,
    unsubscribe: &'a str,
    unsubscribe_url: &'a str,
}

/// The email in its wire format. A repeat after a crash has the same Message-ID.
pub(super) fn message(
    from: &Mailbox,
    to: &Address,
    email: &SubscriberEmail,
    public_url: &str,
) -> anyhow::Result<Vec<u8>> {
    let (page, subscriber) = (&email.page.page, &email.subscriber);
    let content = Content::of(email, public_url);
    let unsubscribe_url = subscriber.unsubscribe_url(page, public_url);
    let layout = Layout {
        lang: page.language.as_str(),
        title: email.title(),
        accent: page
            .accent
            .map_or_else(|| ACCENT_DEFAULT.to_owned(), |accent| accent.to_string()),
        accent_text: page.accent.map_or("#ffffff", Accent::text_color),
        content: &content,
        page_url: &page.url(public_url),
        unsubscribe: &Texts::of(page.language).unsubscribe_button,
        unsubscribe_url: &unsubscribe_url,
    };
    let (text, html) = (unwrapped(layout.text()), unwrapped(layout.render()?));
    let job = email.job.as_ref();
    let (number, at) = job.map_or((0, subscriber.since), |job| (job.number, job.at));
    let name = format!("{} {number} {at} {}", page.id, subscriber.number);
    let key = format!("status-{:016x}", identity::h(name.as_bytes()));
    let one_click = "List-Unsubscribe=One-Click";
    let message = builder(&named(from, layout.title), &content.subject, at, &key)
        .to(Mailbox::new(None, to.clone()))
        .raw_header(header("List-Unsubscribe", &format!("<{unsubscribe_url}>")))
        .raw_header(header("List-Unsubscribe-Post", one_click))
        .raw_header(header("Content-Language", layout.lang))
        .multipart(MultiPart::alternative_plain_html(text, html))?;
    Ok(message.formatted())
}

impl Layout<'_> {
    /// The plain text alternative. Each link has a line of its own.
    fn text(&self) -> String {
        let content = self.content;
        let mut blocks = vec![content.heading.clone()];
        blocks.extend(content.post.iter().chain(&content.paragraphs).cloned());
        blocks.push(format!("{}\n{}", content.action, content.action_url));
        blocks.push(format!("-- \n{}", content.footer));
        blocks.push(format!("{}\n{}\n", self.unsubscribe, self.unsubscribe_url));
        blocks.join("\n\n")
    }
}

impl Content {
    fn html_blocks(&self) -> Vec<Markdown> {
        let post = self.post.iter().map(|it| Markdown::parse(it));
        let paragraphs = self.paragraphs.iter().map(|it| Markdown::plain(it));
        post.chain(paragraphs).collect()
    }
}
