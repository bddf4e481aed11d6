use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::StatusPageId;
use vigilmon_common::status_page::mailing::{Event, Job};
use vigilmon_common::status_page::notice::PostDetails;
use vigilmon_common::status_page::subscriber::{Subscriber, SubscriberState};
use vigilmon_common::status_page::{Accent, Language, Post, PostStatus, Slug, StatusPage};
use vigilmon_common::time::Time;

use super::content::Content;
use super::{compose, redact};
use crate::engine::{PublicPage, SubscriberEmail};

fn post_email(title: &str, text: &str) -> SubscriberEmail {
    let page = StatusPage {
        id: StatusPageId::from_bytes([1; 16]),
        slug: Slug::parse("acme").unwrap(),
        title: title.to_owned(),
        entries: Vec::new(),
        logo: None,
        accent: None,
        language: Language::English,
        host: None,
        subscriptions: true,
        notify_after: Duration::ZERO,
        password: None,
        last_post_number: 1,
        created_at: Time::EPOCH,
        version: 1,
        project: Default::default(),
    };
    let post = Post {
        number: 1,
        at: Time::EPOCH,
        status: PostStatus::Resolved,
        text: text.to_owned(),
    };
    SubscriberEmail {
        page: Arc::new(PublicPage {
            page,
            posts: vec![post],
        }),
        details: Arc::default(),
        subscriber: Subscriber {
            number: 1,
            email: "user@example.com".parse().unwrap(),
            state: SubscriberState::Confirmed,
            since: Time::EPOCH,
            confirmation_due: false,
            secret: [7; 16],
        },
        job: Some(Job {
            number: 1,
            at: Time::EPOCH,
            event: Event::Post(1),
        }),
        reserved_at: Time::EPOCH,
        is_trusted: false,
    }
}

fn set_title(email: &mut SubscriberEmail, number: u64, title: &str) {
    let details = PostDetails {
        notice: number,
        title: Some(title.to_owned()),
        ..PostDetails::default()
    };
    Arc::make_mut(&mut email.details)
        .posts
        .insert(number, details);
}

fn wire_format(email: &SubscriberEmail, public_url: &str) -> String {
    let from = "vigilmon@example.org".parse().unwrap();
    let to = "user@example.com".parse().unwrap();
    String::from_utf8(compose::message(&from, &to, email, public_url).unwrap()).unwrap()
}

#[test]
fn the_sender_is_named_after_the_page() {
    let message = wire_format(&post_email("Acme", "Fixed"), "https://example.com");
    assert!(
        message.contains("From: Acme <vigilmon@example.org>"),
        "{message}"
    );
}

#[test]
fn a_french_subject_has_a_no_break_space_before_the_colon() {
    let mut email = post_email("Acme", "Fixed");
    Arc::get_mut(&mut email.page).unwrap().page.language = Language::French;
    let subject = Content::of(&email, "https://example.com").subject;
    assert!(subject.ends_with("\u{a0}: Fixed"), "{subject}");
}

#[test]
fn a_titled_post_has_its_whole_title_in_the_subject_and_links_to_its_notice() {
    let mut email = post_email("Acme", "Fixed");
    let title = "x".repeat(100);
    set_title(&mut email, 1, &title);
    let content = Content::of(&email, "https://example.com");
    assert_eq!(content.subject, format!("[Acme] Resolved: {title}"));
    assert_eq!(content.heading, format!("Resolved: {title}"));
    assert_eq!(
        content.action_url,
        "https://example.com/status/acme/notices/1"
    );

    Arc::get_mut(&mut email.page).unwrap().page.host = Some("status.example.com".to_owned());
    let url = Content::of(&email, "https://example.com").action_url;
    assert_eq!(url, "https://status.example.com/notices/1");
}

#[test]
fn a_resolution_mentions_that_other_notices_are_open() {
    let mut email = post_email("Acme", "Fixed");
    let mentions_others =
        |it: &SubscriberEmail| wire_format(it, "https://example.com").contains("still open");
    assert!(!mentions_others(&email));
    Arc::get_mut(&mut email.page).unwrap().posts.push(Post {
        number: 2,
        at: Time::EPOCH,
        status: PostStatus::Identified,
        text: "Slow".to_owned(),
    });
    set_title(&mut email, 2, "Search");
    assert!(mentions_others(&email));
    email.job.as_mut().unwrap().event = Event::Post(2);
    assert!(!mentions_others(&email));
}

#[test]
fn text_on_the_accent_color_is_black_or_white() {
    for (accent, expected) in [("#ff6600", "#000000"), ("#1f5f8b", "#ffffff")] {
        let mut email = post_email("Acme", "Fixed");
        Arc::get_mut(&mut email.page).unwrap().page.accent = Accent::parse(accent).ok();
        let message = wire_format(&email, "https://example.com");
        let colored = message.lines().filter(|line| line.contains(accent));
        let legible = colored.filter(|line| line.contains(&format!(";color:{expected}")));
        assert_eq!(legible.count(), 2, "{message}");
    }
}

#[test]
fn a_long_unsubscribe_url_is_neither_folded_nor_encoded() {
    let public_url = format!("https://{}.example.com/some/prefix", "a".repeat(60));
    let email = post_email("Acme", "Fixed");
    let url = email
        .subscriber
        .unsubscribe_url(&email.page.page, &public_url);
    let message = wire_format(&email, &public_url);
    let header = format!("\r\nList-Unsubscribe: <{url}>\r\n");
    assert!(message.contains(&header), "{message}");
    assert!(message.contains(&format!("\r\n{url}\r\n")), "{message}");
}

#[test]
fn a_title_or_a_post_cannot_inject_headers_or_html() {
    let untitled = post_email("<i>\r\nBcc: a@b.c", "=?utf-8?q?x?= <script>\nCc: d@e.f");
    let mut titled = post_email("Acme", "Fixed");
    set_title(&mut titled, 1, "=?utf-8?q?x?= <script>\nCc: d@e.f");
    for email in [untitled, titled] {
        let message = wire_format(&email, "https://example.com");
        let (headers, body) = message.split_once("\r\n\r\n").unwrap();
        for injected in ["\nBcc:", "\nCc:", "=?utf-8?q?x"] {
            assert!(!headers.contains(injected), "{headers}");
        }
        let (_, html) = body.split_once("text/html").unwrap();
        assert!(html.contains("script"), "{html}");
        assert!(!html.contains("<script") && !html.contains("<i>"), "{html}");
    }
}

#[test]
fn an_untrusted_project_cannot_send_its_title_to_an_unconfirmed_address() {
    let mut email = post_email("Prizes", "Fixed");
    let has_title =
        |it: &SubscriberEmail| wire_format(it, "https://example.com").contains("Prizes");
    assert!(has_title(&email));
    email.job = None;
    assert!(!has_title(&email));
    email.is_trusted = true;
    assert!(has_title(&email));
}

#[test]
fn smtp_responses_lose_addresses_and_links() {
    let response = "554 <a@example.com> contains https://example.com/confirm/abc today";
    assert_eq!(redact(response), "554 … contains … today");
}
