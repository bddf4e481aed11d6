//! `vigilmon channel deliveries`: lists pending notifications and delivery attempts, and resends
//! notifications.

use clap::Args;
use serde_json::{Value, json};
use vigilmon_common::plural::pluralize;
use vigilmon_proto::v1;

use crate::client::Client;
use crate::commands::done;
use crate::failure::{Failure, exit};
use crate::format;
use crate::output::{self, Format};

#[derive(Args, Debug)]
pub(crate) struct DeliveriesArgs {
    /// Channel name or ID
    name: String,
    /// Maximum number of delivery attempts to show. Pending notifications are always shown
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    limit: u32,
    /// Resend a notification that is no longer pending, with the same idempotency key and body.
    /// Specify its ID or key
    #[arg(long, value_name = "ID", conflicts_with = "limit")]
    resend: Option<String>,
}

/// Runs the command and returns the exit code.
pub(crate) async fn run(
    args: &DeliveriesArgs,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    if let Some(delivery) = &args.resend {
        return resend(&args.name, delivery, client, format).await;
    }
    let (all, is_truncated) = read(&args.name, args.limit as usize, client).await?;
    match format {
        Format::Json | Format::Yaml => {
            output::data(format, &all.iter().map(to_json).collect::<Value>());
        }
        Format::Table => output::unabridged_table(
            ["ID", "TIME", "SUBJECT…", "RESULT", "DETAIL…"],
            all.iter().flat_map(rows).collect(),
        ),
    }
    if all.is_empty()
        && format == Format::Table
        && let Ok(channel) = super::get(client, &args.name).await
        && super::rotation::of(&channel).is_some()
    {
        output::note(&format!(
            "hint: a rotation's deliveries are listed under its members; \
             run `vigilmon channel show {}` to list the members",
            channel.name
        ));
    }
    if is_truncated {
        let attempts = pluralize(args.limit, "attempt");
        let has_pending = all.iter().any(|one| one.next_attempt_time.is_some());
        let prefix = if has_pending {
            "pending notifications and "
        } else {
            ""
        };
        output::note(&format!(
            "showing {prefix}the last {attempts}; use --limit to show more"
        ));
    }
    Ok(exit::DONE)
}

async fn resend(
    name: &str,
    delivery: &str,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let request = v1::ResendDeliveryRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
        delivery: delivery.to_owned(),
    };
    let response = client
        .channels()
        .resend_delivery(request)
        .await?
        .into_inner();
    if !response.delivered {
        let message = format!(
            "resent as {}, but not delivered yet: {}",
            response.id, response.detail
        );
        let name = vigilmon_common::shell::shell_word(name);
        let hint = format!("run `vigilmon channel deliveries {name}` to check its status");
        return Err(Failure::new(exit::FAILED, message, hint));
    }
    let value = json!({
        "delivered": true,
        "detail": response.detail,
        "key": response.key,
        "id": response.id,
    });
    let line = format!("resent as {}: {}", response.id, response.detail);
    Ok(done(format, &line, &value))
}

/// Fetches the pending notifications, then the attempts, newest first. Also returns whether more
/// attempts exist.
async fn read(
    name: &str,
    limit: usize,
    client: &Client,
) -> Result<(Vec<v1::Delivery>, bool), Failure> {
    let mut all = Vec::new();
    let mut attempts = Vec::new();
    let mut page_token = String::new();
    loop {
        let request = v1::ListDeliveriesRequest {
            project: client.project.clone(),
            r#ref: name.to_owned(),
            page_size: i32::try_from(limit - attempts.len()).unwrap_or(i32::MAX),
            page_token,
        };
        let page = client
            .channels()
            .list_deliveries(request)
            .await?
            .into_inner();
        all.extend(page.waiting);
        attempts.extend(page.deliveries);
        page_token = page.next_page_token;
        if page_token.is_empty() || attempts.len() >= limit {
            all.extend(attempts);
            return Ok((all, !page_token.is_empty()));
        }
    }
}

fn result(delivery: &v1::Delivery) -> String {
    match v1::DeliveryResult::try_from(delivery.result) {
        Ok(known) => format::word(known.as_str_name(), "DELIVERY_RESULT_"),
        Err(_) => "unknown".to_owned(),
    }
}

/// A row for the delivery, followed by rows for individual recipients.
fn rows(delivery: &v1::Delivery) -> Vec<[String; 5]> {
    let below = |recipient: String, result: &str, detail: &str| {
        let empty = String::new;
        [
            empty(),
            empty(),
            recipient,
            result.to_owned(),
            detail.to_owned(),
        ]
    };
    let mut rows = vec![row(delivery)];
    if !delivery.receiver.is_empty() && delivery.refusals.is_empty() {
        rows.push(below(format!("to {}", delivery.receiver), "", ""));
    }
    rows.extend(delivery.refusals.iter().map(|rejection| {
        let result = if rejection.r#final {
            "rejected"
        } else {
            "deferred"
        };
        below(rejection.receiver.clone(), result, &rejection.detail)
    }));
    rows
}

fn row(delivery: &v1::Delivery) -> [String; 5] {
    let result = match (result(delivery), delivery.attempt) {
        (result, 0 | 1) => result,
        (result, attempt) => format!("{result} ({attempt})"),
    };
    let detail = match &delivery.next_attempt_time {
        // Before any attempt, the detail names the silence that holds it.
        Some(next) if delivery.attempt == 0 && !delivery.detail.is_empty() => {
            format!(
                "{} until {}",
                delivery.detail,
                format::time_text(Some(next))
            )
        }
        // The result of the last attempt has its own row.
        Some(next) => format!("next attempt at {}", format::time_text(Some(next))),
        None => match (delivery.refusals.len(), delivery.result()) {
            (0, _) => delivery.detail.clone(),
            // The following rows list the recipients and reasons.
            (rejected, v1::DeliveryResult::Sent) => {
                format!("accepted for all but {}", pluralize(rejected, "recipient"))
            }
            (_, _) => "not accepted for any recipient".to_owned(),
        },
    };
    let subject = match delivery.subject.as_str() {
        "" => &delivery.event,
        subject => subject,
    };
    [
        delivery.id.clone(),
        format::time_text(delivery.time.as_ref()),
        subject.to_owned(),
        result,
        detail,
    ]
}

fn to_json(delivery: &v1::Delivery) -> Value {
    json!({
        "id": delivery.id,
        "key": delivery.key,
        "event": delivery.event,
        "subject": format::text(&delivery.subject),
        "incident": format::text(&delivery.incident),
        "attempt": delivery.attempt,
        "result": result(delivery),
        "detail": format::text(&delivery.detail),
        "at": format::time_json(delivery.time.as_ref()),
        "took_seconds": format::seconds(format::span(delivery.took.as_ref())),
        "next_attempt_at": format::time_json(delivery.next_attempt_time.as_ref()),
        "can_resend": delivery.can_resend,
        "receiver": format::text(&delivery.receiver),
        "refusals": delivery.refusals.iter().map(rejection_to_json).collect::<Value>(),
    })
}

fn rejection_to_json(rejection: &v1::DeliveryRefusal) -> Value {
    json!({
        "receiver": rejection.receiver,
        "detail": rejection.detail,
        "final": rejection.r#final,
    })
}
