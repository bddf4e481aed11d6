//! Sets up structured logging to stderr, as text or JSON.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, IsTerminal, Write};
use std::panic::{self, PanicHookInfo};
use std::sync::OnceLock;
use std::thread;
use std::time::Duration;

use tracing_subscriber::{EnvFilter, reload};
use vigilmon_model::redact::mask_tokens;

mod queue;

use queue::Queue;

/// How long a blocked log can delay an exit or an error message.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Set once the log thread runs.
static QUEUE: OnceLock<Queue> = OnceLock::new();

/// Libraries that are verbose at `info`, or that can log secrets below it: h2 quotes the URL of a
/// malformed request, and tungstenite quotes messages. `lsm_tree::tree` warns about our
/// deliberately small cache for each keyspace. A filter that names a library overrides this.
const LIBRARY_FILTER: &str =
    "fjall=warn,lsm_tree=warn,lsm_tree::tree=error,sled=warn,h2=info,tungstenite=info";

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum Format {
    /// Human-readable text.
    #[default]
    Text,
    /// One JSON object per line.
    Json,
}

#[derive(Debug, thiserror::Error)]
pub enum InvalidLogging {
    /// The filter cannot be parsed.
    #[error(
        "invalid log filter `{filter}`: {error}; use a level or comma-separated target=level pairs"
    )]
    Filter { filter: String, error: String },
}

/// A handle for changing the log filter at run time.
pub struct Logs {
    change: Option<ReloadFilter>,
}

type ReloadFilter = Box<dyn Fn(EnvFilter) -> Result<(), reload::Error> + Send + Sync>;

impl Logs {
    /// Replaces the filter.
    ///
    /// # Errors
    /// The filter is invalid. The previous one remains in effect.
    pub fn change(&self, filter: &str) -> Result<(), InvalidLogging> {
        let parsed = parse(filter)?;
        match &self.change {
            // Another subscriber is installed, so there is no filter to replace.
            None => Ok(()),
            Some(change) => change(parsed).map_err(|error| invalid(filter, &error)),
        }
    }
}

/// Validates a filter.
pub fn check(filter: &str) -> Result<(), InvalidLogging> {
    parse(filter).map(|_| ())
}

/// Initializes logging. Later calls have no effect, so that tests can start several components in
/// one process.
pub fn init(filter: &str, format: Format) -> Result<Logs, InvalidLogging> {
    let builder = tracing_subscriber::fmt()
        .with_env_filter(parse(filter)?)
        // A failed write would be reported with `eprintln!`, which panics if stderr is the cause.
        .log_internal_errors(false)
        .with_writer(|| MaskedStderr)
        .with_ansi(io::stderr().is_terminal());
    // `try_init` fails if a subscriber is already installed.
    let (set, change): (_, ReloadFilter) = match format {
        Format::Text => {
            let builder = builder.with_target(false).with_filter_reloading();
            let handle = builder.reload_handle();
            (
                builder.try_init(),
                Box::new(move |filter| handle.reload(filter)),
            )
        }
        Format::Json => {
            let builder = builder.json().flatten_event(true);
            let builder = builder.with_filter_reloading();
            let handle = builder.reload_handle();
            (
                builder.try_init(),
                Box::new(move |filter| handle.reload(filter)),
            )
        }
    };
    Ok(Logs {
        change: set.is_ok().then_some(change),
    })
}

/// Like [`init`], but writes from a separate thread, and drops lines instead of blocking. Call
/// [`flush`] before the process exits.
pub fn init_queued(filter: &str, format: Format) -> Result<Logs, InvalidLogging> {
    let logs = init(filter, format)?;
    if logs.change.is_some() {
        match thread::Builder::new()
            .name("log".to_owned())
            .spawn(write_log)
        {
            Ok(_) => {
                QUEUE.get_or_init(Queue::default);
                panic::set_hook(Box::new(print_panic));
            }
            Err(error) => {
                tracing::warn!(%error, "cannot start the log thread, logging synchronously")
            }
        }
    }
    Ok(logs)
}

/// Waits up to a second until the queued lines are written.
pub fn flush() {
    if let Some(queue) = QUEUE.get() {
        queue.flush(FLUSH_TIMEOUT);
    }
}

/// Whether the log thread runs. If so, print to stderr only with [`crate::terminal::print_error`],
/// because a direct write can block forever.
#[must_use]
pub fn is_queued() -> bool {
    QUEUE.get().is_some()
}

/// Writes to stderr with tokens masked, through the queue if there is one.
pub(crate) fn write_stderr(text: &str) -> io::Result<()> {
    let masked = mask_tokens(text);
    match QUEUE.get() {
        Some(queue) => queue.push(masked),
        None => io::stderr().write_all(masked.as_bytes())?,
    }
    Ok(())
}

fn write_log() {
    let queue = QUEUE.get_or_init(Queue::default);
    loop {
        queue.write_next(&mut io::stderr(), |count| {
            tracing::warn!(count, "log lines dropped because stderr was too slow");
        });
    }
}

/// Replaces the default hook, which would block the panicking thread on stderr.
fn print_panic(info: &PanicHookInfo<'_>) {
    let current = thread::current();
    let name = current.name().unwrap_or("<unnamed>");
    let backtrace = Backtrace::capture();
    let mut text = format!("thread '{name}' {info}\n");
    if backtrace.status() == BacktraceStatus::Captured {
        text.push_str(&backtrace.to_string());
    }
    let _ = write_stderr(&text);
    flush();
}

/// Masks tokens that were entered in the wrong setting. Each write is one whole log event.
struct MaskedStderr;

impl Write for MaskedStderr {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        write_stderr(&String::from_utf8_lossy(event))?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        // Stderr is unbuffered, and a blocked log thread holds its lock.
        Ok(())
    }
}

fn parse(filter: &str) -> Result<EnvFilter, InvalidLogging> {
    let aliases: String = filter.split(',').flat_map(aliases).collect();
    EnvFilter::try_new(format!("{LIBRARY_FILTER},{aliases}{filter}"))
        .map_err(|error| invalid(filter, &error))
}

/// Extends a directive for `vigilmon_coordinator`, or one of its modules, to the internal crates.
fn aliases(directive: &str) -> impl Iterator<Item = String> {
    const CRATES: [(&str, &str); 6] = [
        ("", "store"),
        ("", "engine"),
        ("", "api"),
        ("", "web"),
        ("::store", "store"),
        ("::http", "web"),
    ];
    let path = directive.strip_prefix("vigilmon_coordinator");
    CRATES.into_iter().filter_map(move |(module, name)| {
        Some(format!("vigilmon_{name}{},", path?.strip_prefix(module)?))
    })
}

fn invalid(filter: &str, error: &dyn std::error::Error) -> InvalidLogging {
    InvalidLogging::Filter {
        filter: filter.to_owned(),
        error: error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use tracing::{Level, enabled};

    #[test]
    fn filters_on_the_coordinator_apply_to_its_internal_crates() {
        for (module, expected) in [
            ("", [true, true, true, true]),
            ("::store", [true, false, false, false]),
            ("::notify", [false, true, false, false]),
            ("::rest", [false, false, true, false]),
            ("::http::pages", [false, false, false, true]),
        ] {
            let filter = super::parse(&format!("warn,vigilmon_coordinator{module}=debug")).unwrap();
            let subscriber = tracing_subscriber::fmt().with_env_filter(filter).finish();
            let _guard = tracing::subscriber::set_default(subscriber);
            let found = [
                enabled!(target: "vigilmon_store::postgres", Level::DEBUG),
                enabled!(target: "vigilmon_engine::notify::worker", Level::DEBUG),
                enabled!(target: "vigilmon_api::rest", Level::DEBUG),
                enabled!(target: "vigilmon_web::pages", Level::DEBUG),
            ];
            assert_eq!(found, expected, "{module}");
        }
    }
}
