//! Sends `sd_notify` messages to the service manager: ready, reloading, stopping, and a keepalive
//! at half the watchdog interval.
//!
//! A health check precedes each keepalive, so that a hung process is restarted. Without a service
//! manager, these functions do nothing.

use std::ffi::OsStr;
use std::future::Future;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

use sd_notify::NotifyState;

use crate::supervisor::{Policy, Supervisor};

pub fn ready() {
    notify(&[NotifyState::Ready]);
}

/// Reports that settings are being reloaded. Call [`ready`] afterwards.
pub fn reloading() {
    match NotifyState::monotonic_usec_now() {
        Ok(now) => notify(&[NotifyState::Reloading, now]),
        Err(_) => notify(&[NotifyState::Reloading]),
    }
}

/// Reports that a graceful shutdown has begun.
pub fn stopping() {
    notify(&[NotifyState::Stopping]);
}

/// Sends keepalives while `alive` returns true, if the watchdog is enabled.
pub fn keep_alive<A, F>(tasks: &Supervisor, alive: A)
where
    A: Fn() -> F + Send + 'static,
    F: Future<Output = bool> + Send + 'static,
{
    if let Some(timeout) = sd_notify::watchdog_enabled() {
        let send_keepalive = || notify(&[NotifyState::Watchdog]);
        let watchdog = run_watchdog(timeout / 2, alive, send_keepalive);
        tasks.spawn("watchdog", Policy::BestEffort, watchdog);
    }
}

async fn run_watchdog<A, F>(interval: Duration, alive: A, sign: impl Fn()) -> anyhow::Result<()>
where
    A: Fn() -> F,
    F: Future<Output = bool>,
{
    let mut ticks = tokio::time::interval(interval);
    loop {
        ticks.tick().await;
        match tokio::time::timeout(interval, alive()).await {
            Ok(true) => sign(),
            // The service manager kills the process unless it recovers.
            Ok(false) | Err(_) => {
                tracing::error!("internal health check failed; skipping the watchdog notification")
            }
        }
    }
}

fn notify(states: &[NotifyState<'_>]) {
    if let Some(socket) = crate::environment::var_os("NOTIFY_SOCKET")
        && let Err(error) = send(&socket, states)
    {
        tracing::warn!(%error, ?socket, "cannot notify the service manager");
    }
}

/// Replaces `sd_notify::notify`, which does not support abstract socket addresses.
fn send(socket: &OsStr, states: &[NotifyState<'_>]) -> io::Result<()> {
    let message: String = states.iter().map(|state| format!("{state}\n")).collect();
    UnixDatagram::unbound()?.send_to_addr(message.as_bytes(), &socket_address(socket)?)?;
    Ok(())
}

/// A leading `@` selects Linux's abstract namespace, as described in sd_notify(3).
fn socket_address(socket: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = socket.as_encoded_bytes().strip_prefix(b"@") {
        use std::os::linux::net::SocketAddrExt;
        return SocketAddr::from_abstract_name(name);
    }
    SocketAddr::from_pathname(socket)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn watchdog_keepalives_pause_while_the_health_check_fails() {
        let (stuck, watchdog) = (
            Arc::new(AtomicBool::new(false)),
            Arc::new(AtomicUsize::new(0)),
        );
        let is_stuck = Arc::clone(&stuck);
        let alive = move || {
            let is_stuck = Arc::clone(&is_stuck);
            async move {
                if is_stuck.load(Ordering::Relaxed) {
                    std::future::pending::<()>().await;
                }
                true
            }
        };
        let keepalives = Arc::clone(&watchdog);
        let send_keepalive = move || {
            keepalives.fetch_add(1, Ordering::Relaxed);
        };
        let tasks = Supervisor::new(tokio_util::sync::CancellationToken::new());
        let interval = Duration::from_secs(5);
        tasks.spawn(
            "watchdog",
            Policy::BestEffort,
            run_watchdog(interval, alive, send_keepalive),
        );
        let pass = |seconds| tokio::time::sleep(Duration::from_secs(seconds));

        pass(21).await;
        assert_eq!(watchdog.load(Ordering::Relaxed), 5);
        stuck.store(true, Ordering::Relaxed);
        pass(60).await;
        assert_eq!(
            watchdog.load(Ordering::Relaxed),
            5,
            "no watchdog notification is sent while the process is stuck"
        );
        stuck.store(false, Ordering::Relaxed);
        pass(20).await;
        assert!(watchdog.load(Ordering::Relaxed) > 6);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn an_abstract_socket_receives_notifications() {
        use std::os::linux::net::SocketAddrExt;

        let name = format!(
            "vigilmon-test-{:032x}",
            u128::from_le_bytes(crate::random::bytes())
        );
        let address = SocketAddr::from_abstract_name(&name).unwrap();
        let manager = UnixDatagram::bind_addr(&address).unwrap();
        manager.set_nonblocking(true).unwrap();

        let states = [NotifyState::Reloading, NotifyState::MonotonicUsec(7)];
        send(format!("@{name}").as_ref(), &states).unwrap();

        let mut buffer = [0; 64];
        let length = manager.recv(&mut buffer).unwrap();
        assert_eq!(&buffer[..length], b"RELOADING=1\nMONOTONIC_USEC=7\n");
    }
}
