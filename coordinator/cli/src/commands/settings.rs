//! `vigilmon settings`: shows and changes the server settings.

use clap::{Args, Subcommand};
use serde_json::json;
use vigilmon_common::scalar::parse_bool;
use vigilmon_proto::v1;

use super::done;
use crate::client::Client;
use crate::context::secret;
use crate::failure::{Failure, exit};
use crate::output::{self, Format};

#[derive(Debug, Subcommand)]
pub(crate) enum SettingsCommand {
    /// Show the server settings that are in effect
    Show,
    /// Change server settings without a restart
    ///
    /// A setting is locked if the server was started with its flag, its environment variable or
    /// its key in the config file.
    #[command(after_help = "Examples:\n  \
        vigilmon settings set --public-url http://nas.lan:8440\n  \
        vigilmon settings set --private-networks true\n  \
        vigilmon settings set --smtp-url env:SMTP_URL --smtp-from me@example.org")]
    Set(SetArgs),
    /// Send a test email through the SMTP server
    #[command(after_help = "Examples:\n  vigilmon settings test-email me@example.org")]
    TestEmail {
        /// Recipient's address
        #[arg(value_name = "ADDRESS")]
        to: String,
    },
}

#[derive(Args, Debug)]
#[group(required = true, multiple = true)]
pub(crate) struct SetArgs {
    /// URL at which users open the dashboard, or "" for the default
    #[arg(long, value_name = "URL")]
    public_url: Option<String>,
    /// SMTP server, such as smtps://user:password@host, or "" for none; accepts @FILE or env:NAME
    #[arg(long, value_name = "URL")]
    smtp_url: Option<String>,
    /// Sender of all emails
    #[arg(long, value_name = "ADDRESS")]
    smtp_from: Option<String>,
    /// Let the built-in agents and the channels reach private and loopback addresses
    #[arg(long, value_name = "BOOL", value_parser = parse_bool, num_args = 0..=1, default_missing_value = "true")]
    private_networks: Option<bool>,
    /// Let visitors create an account and a project; requires an SMTP server
    #[arg(long, value_name = "BOOL", value_parser = parse_bool, num_args = 0..=1, default_missing_value = "true")]
    sign_up: Option<bool>,
    /// Markdown below the dashboard and the public sign-in page, or "" for none
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    footer: Option<String>,
}

/// Runs the command, and returns the exit code.
pub(crate) async fn run(
    command: &SettingsCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let settings = match command {
        SettingsCommand::Show => {
            let request = v1::GetSettingsRequest {};
            client.settings().get_settings(request).await?
        }
        SettingsCommand::Set(args) => client.settings().update_settings(request(args)?).await?,
        SettingsCommand::TestEmail { to } => {
            let request = v1::SendTestEmailRequest { to: to.clone() };
            let sent = client.settings().send_test_email(request).await;
            sent.map_err(|status| Failure::from(status).rename_field("to", "address"))?;
            let text = format!("the SMTP server accepted a test email to {to}");
            return Ok(done(format, &text, &json!({ "to": to })));
        }
    };
    let settings = settings.into_inner();
    print(&settings, format);
    for warning in &settings.warnings {
        output::note(&format!("warning: {warning}"));
    }
    Ok(exit::DONE)
}

fn request(args: &SetArgs) -> Result<v1::UpdateSettingsRequest, Failure> {
    let smtp_url = args.smtp_url.as_deref().map(|url| match url {
        "" => Ok(String::new()),
        url => secret("--smtp-url", url),
    });
    Ok(v1::UpdateSettingsRequest {
        public_url: args.public_url.clone(),
        smtp_url: smtp_url.transpose()?,
        smtp_from: args.smtp_from.clone(),
        private_networks: args.private_networks,
        sign_up: args.sign_up,
        footer: args.footer.clone(),
    })
}

fn print(settings: &v1::Settings, format: Format) {
    if format != Format::Table {
        let value = json!({
            "public_url": settings.public_url,
            "smtp_url": settings.smtp_url,
            "smtp_from": settings.smtp_from,
            "private_networks": settings.private_networks,
            "sign_up": settings.sign_up,
            "footer": settings.footer,
            "allowed_networks": settings.allowed_networks,
            "locked": settings.locked,
        });
        return output::data(format, &value);
    }
    let is_locked = |field: &str| settings.locked.iter().any(|it| it == field);
    let networks = match is_locked("private_networks") {
        true => settings.allowed_networks.join(", "),
        false => settings.private_networks.to_string(),
    };
    let rows = [
        ("public_url", settings.public_url.clone()),
        ("smtp_url", settings.smtp_url.clone()),
        ("smtp_from", settings.smtp_from.clone()),
        ("private_networks", networks),
        ("sign_up", settings.sign_up.to_string()),
        ("footer", settings.footer.clone()),
    ];
    let row = |(field, value): (&str, String)| {
        let locked = if is_locked(field) { "yes" } else { "no" };
        let value = if value.is_empty() {
            "-".to_owned()
        } else {
            value
        };
        [field.replace('_', "-"), locked.to_owned(), value]
    };
    output::wrapped_table(["SETTING", "LOCKED", "VALUE"], rows.map(row).into());
}
