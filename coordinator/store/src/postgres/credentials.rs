//! Rereads a database URL and its TLS files, so that rotated credentials need no restart.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustls_pki_types::CertificateDer;
use tokio::sync::{Mutex, watch};
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use vigilmon_common::redact::Secret;
use vigilmon_runtime::files;

use super::DatabaseUrl;

/// Short, because a lease renewal may be waiting.
const READ_TIMEOUT: Duration = Duration::from_millis(500);

/// What a [`DatabaseUrl`] was built from.
#[derive(Clone, Debug)]
pub(super) struct Source {
    pub(super) text: Secret,
    pub(super) file: Option<PathBuf>,
    pub(super) tls_files: Vec<PathBuf>,
    pub(super) certificates: Vec<CertificateDer<'static>>,
    /// All parts of the URL except the user and the password.
    pub(super) parameters: BTreeMap<&'static str, String>,
}

/// A URL with the credentials that were read last.
pub(super) struct Credentials {
    url: watch::Sender<Arc<DatabaseUrl>>,
    /// The problem that was logged last. Its lock limits a hanging file system to one blocked thread.
    problem: Arc<Mutex<Option<String>>>,
}

impl Credentials {
    pub(super) fn new(url: DatabaseUrl) -> Self {
        Self {
            url: watch::Sender::new(Arc::new(url)),
            problem: Arc::default(),
        }
    }

    pub(super) fn url(&self) -> Arc<DatabaseUrl> {
        Arc::clone(&self.url.borrow())
    }

    /// Rereads the files, and returns the URL if its credentials differ from those that `failed`.
    pub(super) async fn reload(&self, failed: &Arc<DatabaseUrl>) -> Option<Arc<DatabaseUrl>> {
        let read = async {
            let mut logged = Arc::clone(&self.problem).lock_owned().await;
            let (current, published) = (self.url(), self.url.clone());
            spawn_blocking(move || {
                let read = reread(&current);
                let problem = read.as_ref().err().cloned();
                if problem.is_some() && problem != *logged {
                    tracing::warn!(
                        error = problem,
                        "ignoring a changed database URL or TLS file"
                    );
                }
                *logged = problem;
                // An invalid URL file must not hide a rotated certificate.
                if let Ok(new) =
                    read.or_else(|_| parse_like(&current, current.source.text.expose()))
                    && (&new.user, &new.password, &new.source.certificates)
                        != (
                            &current.user,
                            &current.password,
                            &current.source.certificates,
                        )
                {
                    tracing::info!("retrying with changed database credentials");
                    published.send_replace(Arc::new(new));
                }
            })
            .await
        };
        let _ = timeout(READ_TIMEOUT, read).await;
        Some(self.url()).filter(|it| !Arc::ptr_eq(it, failed))
    }
}

fn reread(current: &DatabaseUrl) -> Result<DatabaseUrl, String> {
    let Some(path) = current.source.file.as_ref().filter(|it| !is_special(it)) else {
        return parse_like(current, current.source.text.expose());
    };
    let text =
        files::value(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    parse_like(current, &text)
}

/// Parses a URL that may differ from `current` only in its credentials. Another database has another lease.
fn parse_like(current: &DatabaseUrl, text: &str) -> Result<DatabaseUrl, String> {
    if let Some(path) = current.source.tls_files.iter().find(|it| is_special(it)) {
        return Err(format!(
            "{} is not a regular file; restart the coordinator to read it again",
            path.display()
        ));
    }
    let new = DatabaseUrl::parse(text, "the database URL").map_err(|it| it.to_string())?;
    // The database's name defaults to the user's.
    if new.source.parameters != current.source.parameters || new.to_string() != current.to_string()
    {
        return Err(
            "the URL changes more than the user and password; restart the coordinator to apply it"
                .to_owned(),
        );
    }
    Ok(new.with_file(current.source.file.clone()))
}

/// Whether reading the file could block, as it does for a pipe.
fn is_special(path: &Path) -> bool {
    path.metadata().is_ok_and(|it| !it.is_file())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_user_and_the_password_may_change() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (before, after, is_accepted) in [
            ("a:old@db/app", "b:hunter2@db/app\r\n", true),
            ("a:old@db/app", "a@db/app?password=hunter2", true),
            ("a:old@db/app", "a:hunter2@other/app", false),
            ("a:old@db/app", "a:hunter2@db:6432/app", false),
            ("a:old@db/app", "a:hunter2@db/other", false),
            ("a:old@db/app", "a:hunter2@db/app?sslmode=disable", false),
            ("a:old@db/app", "a:hunter2", false),
            ("a:old@db", "b:hunter2@db", false),
        ] {
            let current = DatabaseUrl::parse(&format!("postgres://{before}"), "").unwrap();
            std::fs::write(&file, format!("postgres://{after}")).unwrap();
            let read = reread(&current.with_file(Some(file.path().to_owned())));
            assert!(!format!("{read:?}").contains("hunter2"), "{after}");
            assert_eq!(
                read.ok().and_then(|it| it.password),
                is_accepted.then(|| Secret::new("hunter2")),
                "{after}"
            );
        }
    }

    #[test]
    fn a_special_file_is_not_read_again() {
        let url = DatabaseUrl::parse("postgres://a:old@db/app", "").unwrap();
        let read = reread(&url.with_file(Some("/dev/null".into())));
        assert_eq!(read.unwrap().password, Some(Secret::new("old")));
    }
}
