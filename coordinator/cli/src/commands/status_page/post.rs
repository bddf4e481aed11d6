//! `vigilmon status-page post`: adds, edits and removes posts.

use clap::builder::PossibleValuesParser;
use clap::{ArgGroup, Args};
use serde_json::{Value, json};
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::{PostStatus, notice};
use vigilmon_proto::v1;

use super::backdated::{self, PeriodArgs};
use crate::client::Client;
use crate::commands::{done, shell_word};
use crate::failure::Failure;
use crate::flags::non_empty;
use crate::format;
use crate::output::{self, Format};

#[derive(Args, Debug)]
#[command(group = ArgGroup::new("correction").args(["title", "text"]).multiple(true))]
pub(crate) struct PostArgs {
    /// Status page name or ID
    #[arg(value_name = "SLUG")]
    name: String,
    /// Title of the notice. Posts with the same title form one notice until it is resolved
    #[arg(long, value_name = "TEXT", value_parser = non_empty)]
    title: Option<String>,
    /// Status of the notice: investigating, identified, monitoring or resolved
    #[arg(
        long,
        value_name = "STATUS",
        required_unless_present_any = ["edit", "remove", "from", "to"],
        ignore_case = true,
        hide_possible_values = true,
        value_parser = PossibleValuesParser::new(PostStatus::ALL.map(PostStatus::as_str))
    )]
    status: Option<String>,
    /// Text of the post, at most 8,000 characters. Supports basic Markdown. Use @FILE to read it
    /// from a file, or - to read it from standard input
    #[arg(
        long,
        value_name = "TEXT",
        required_unless_present_any = ["edit", "remove"],
        allow_hyphen_values = true
    )]
    text: Option<String>,
    /// Entry to show as degraded (repeatable)
    #[arg(long, value_name = "PUBLIC_NAME", conflicts_with_all = ["edit", "remove"])]
    affects: Vec<String>,
    /// Entry to show as down (repeatable)
    #[arg(long, value_name = "PUBLIC_NAME", conflicts_with_all = ["edit", "remove"])]
    down: Vec<String>,
    /// Entry that the notice no longer affects (repeatable)
    #[arg(long, value_name = "PUBLIC_NAME", conflicts_with_all = ["edit", "remove"])]
    recovered: Vec<String>,
    /// Add the post to the notice that contains this post number. On a resolved notice, it is a
    /// follow-up and requires --status resolved
    #[arg(long, value_name = "NUMBER", conflicts_with_all = ["edit", "remove"])]
    notice: Option<u64>,
    #[command(flatten)]
    period: PeriodArgs,
    /// Correct the --text of the post with this number, or the --title of its notice, without
    /// emailing subscribers
    #[arg(
        long,
        value_name = "NUMBER",
        conflicts_with = "status",
        requires = "correction"
    )]
    edit: Option<u64>,
    /// Remove the post with this number, as listed by `status-page show`
    #[arg(long, value_name = "NUMBER", conflicts_with_all = ["title", "status", "text", "edit"])]
    remove: Option<u64>,
}

/// Returns the exit code.
pub(super) async fn run(args: &PostArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    match (args.remove, args.edit) {
        (Some(number), _) => remove(args, number, client, format).await,
        (None, Some(number)) => edit(args, number, client, format).await,
        (None, None) => post(args, client, format).await,
    }
}

async fn post(args: &PostArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let status = args.status.as_deref().unwrap_or_default();
    let status = PostStatus::from_name(&status.to_ascii_lowercase());
    let [start_time, end_time] = args.period.times()?;
    let request = v1::CreatePostRequest {
        project: client.project.clone(),
        r#ref: args.name.clone(),
        post: Some(v1::StatusPagePost {
            status: status.map_or(0, |status| v1::PostStatus::from(status).into()),
            text: read(args.text.as_deref().unwrap_or_default())?,
            title: args.title.clone().unwrap_or_default(),
            affects: args.affects.clone(),
            down: args.down.clone(),
            recovered: args.recovered.clone(),
            notice: args.notice,
            start_time,
            end_time,
            ..Default::default()
        }),
    };
    let created = match client.status_pages().create_post(request).await {
        Ok(response) => response.into_inner(),
        Err(status) if start_time.is_some() => return Err(backdated::failure(status)),
        Err(status) => return Err(status.into()),
    };
    let (number, word) = (created.number, status_word(&created));
    let text = match created.start_time {
        Some(_) => format!("post {number} on {}: {}", args.name, time_text(&created)),
        None => format!("post {number} on {}: {word}", args.name),
    };
    let code = done(format, &text, &to_json(&created));
    if !created.warning.is_empty() {
        output::note(&format!("warning: {}", created.warning));
    }
    // An older coordinator ignores these fields.
    for (flag, sent, saved) in [
        ("--affects", &args.affects, &created.affects),
        ("--down", &args.down, &created.down),
        ("--recovered", &args.recovered, &created.recovered),
    ] {
        if !sent.is_empty() && saved.is_empty() {
            output::note(&format!(
                "warning: {flag} was ignored; upgrade the coordinator to use it"
            ));
        }
    }
    let is_first = created.url.is_empty() || starts_notice(&created);
    if args.notice.is_some() && is_first {
        output::note("warning: --notice was ignored; upgrade the coordinator to use it");
    }
    if args.title.is_some() && created.title.is_empty() {
        output::note("warning: the post has no title; upgrade the coordinator to use --title");
    }
    if let Some(hint) = hint(&args.name, &created).filter(|_| format == Format::Table) {
        output::note(&format!("hint: {hint}"));
    }
    Ok(code)
}

/// What to do after a new post on the page `name`.
fn hint(name: &str, post: &v1::StatusPagePost) -> Option<String> {
    let name = shell_word(name);
    if post.start_time.is_some() {
        return Some(format!(
            "nobody was notified; to email subscribers, add a follow-up with \
             `vigilmon status-page post {name} --notice {} --status resolved --text TEXT`",
            post.number
        ));
    }
    if post.status() != v1::PostStatus::Resolved {
        let title = match post.title.as_str() {
            "" => String::new(),
            title => format!(" --title={}", shell_word(title)),
        };
        return Some(format!(
            "the page does not show as operational until you run \
             `vigilmon status-page post {name}{title} --status resolved --text TEXT`"
        ));
    }
    is_new_resolved_notice(post).then(|| {
        format!(
            "this post created a new notice; to follow up on a resolved one, use \
             --notice NUMBER with a number from `vigilmon status-page show {name}`"
        )
    })
}

fn starts_notice(post: &v1::StatusPagePost) -> bool {
    post.url.ends_with(&format!("/{}", post.number))
}

/// Whether a titled resolution matched no open notice.
fn is_new_resolved_notice(post: &v1::StatusPagePost) -> bool {
    post.status() == v1::PostStatus::Resolved && !post.title.is_empty() && starts_notice(post)
}

async fn edit(
    args: &PostArgs,
    number: u64,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let text = args.text.as_deref().map(read).transpose()?;
    let request = v1::UpdatePostRequest {
        project: client.project.clone(),
        r#ref: args.name.clone(),
        number,
        // With a title, the API would accept an empty text and keep the stored one.
        title: args.title.clone().filter(|_| text.as_deref() != Some("")),
        text: text.unwrap_or_default(),
    };
    let saved = client.status_pages().update_post(request).await?;
    // An older coordinator ignores the field.
    let title = args
        .title
        .as_ref()
        .and_then(|title| notice::title(title, &mut Problems::none()));
    if title.is_some_and(|title| title != saved.get_ref().title) {
        output::note("warning: the title is unchanged; upgrade the coordinator to correct it");
    }
    let text = format!("saved post {number} on {}", args.name);
    Ok(done(format, &text, &to_json(saved.get_ref())))
}

async fn remove(
    args: &PostArgs,
    number: u64,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let request = v1::DeletePostRequest {
        project: client.project.clone(),
        r#ref: args.name.clone(),
        number,
    };
    client.status_pages().delete_post(request).await?;
    let value = json!({ "name": args.name, "number": number, "removed": true });
    let text = format!("removed post {number} from {}", args.name);
    Ok(done(format, &text, &value))
}

/// Resolves `--text`: a literal, `@FILE`, or `-` for standard input.
fn read(argument: &str) -> Result<String, Failure> {
    super::input::read("--text", argument).map_err(|failure| match argument.starts_with('@') {
        true => Failure {
            hint: "@ introduces a file name; to post text that starts with @, pipe it to --text -"
                .to_owned(),
            ..failure
        },
        false => failure,
    })
}

/// The text output of a post, indented below the "Posts" heading.
pub(super) fn lines(post: &v1::StatusPagePost) -> Vec<String> {
    let time = time_text(post);
    let mut lines = vec![format!(
        "    {:>3}  {time}  {}",
        post.number,
        status_word(post)
    )];
    if !post.title.is_empty() {
        lines.extend(format::wrapped("         Title: ", &post.title));
    }
    let mut degraded = post.affects.clone();
    degraded.retain(|name| !post.down.contains(name));
    for (label, names) in [
        ("         Affects: ", &degraded),
        ("         Down: ", &post.down),
        ("         Recovered: ", &post.recovered),
    ] {
        if !names.is_empty() {
            lines.extend(format::wrapped(label, &names.join(", ")));
        }
    }
    let text = post
        .text
        .lines()
        .map(|line| format::wrapped("         ", line));
    lines.extend(text.flatten().map(|line| line.trim_end().to_owned()));
    lines
}

pub(super) fn to_json(post: &v1::StatusPagePost) -> Value {
    json!({
        "number": post.number,
        "at": format::time_json(post.create_time.as_ref()),
        "started_at": format::time_json(post.start_time.as_ref()),
        "status": status_word(post),
        "title": format::text(&post.title),
        "text": post.text,
        "affects": post.affects,
        "down": post.down,
        "recovered": post.recovered,
        "url": post.url,
        "notice_open": post.notice_open,
    })
}

/// The time of a post, or the period of a backdated one.
fn time_text(post: &v1::StatusPagePost) -> String {
    let end = format::zoned_text(post.create_time.as_ref());
    match &post.start_time {
        Some(start) => format!("{} to {end}", format::zoned_text(Some(start))),
        None => end,
    }
}

fn status_word(post: &v1::StatusPagePost) -> String {
    format::word(post.status().as_str_name(), "POST_STATUS_")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_that_is_down_is_listed_once() {
        let post = v1::StatusPagePost {
            affects: vec!["API".into(), "Shop".into()],
            down: vec!["Shop".into()],
            ..Default::default()
        };
        assert_eq!(
            lines(&post)[1..],
            ["         Affects: API", "         Down: Shop"]
        );
    }

    #[test]
    fn only_a_resolution_that_starts_a_notice_gets_the_follow_up_hint() {
        use v1::PostStatus::{Identified, Resolved};
        for (status, number, expected) in [
            (Resolved, 3, true),
            (Resolved, 4, false),
            (Identified, 3, false),
        ] {
            let post = v1::StatusPagePost {
                number,
                status: status.into(),
                title: "Cards".into(),
                url: "/notices/3".into(),
                ..Default::default()
            };
            assert_eq!(is_new_resolved_notice(&post), expected);
        }
    }
}
