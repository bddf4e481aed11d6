//! One direction of an agent's connection. As with TCP, messages are neither lost nor reordered,
//! and a partition only delays them.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;

use crate::faults::{Kind, Link};
use crate::simulation::Sim;
use crate::world::{millis, secs};

struct Packet<T> {
    sent: Duration,
    arrives: Duration,
    /// `None` closes the connection.
    message: Option<T>,
}

pub(crate) struct Sender<T> {
    sim: Arc<Sim>,
    agent: usize,
    cut_by: Link,
    packets: mpsc::UnboundedSender<Packet<T>>,
}

pub(crate) struct Receiver<T> {
    sim: Arc<Sim>,
    packets: mpsc::UnboundedReceiver<Packet<T>>,
    next: Option<Packet<T>>,
}

pub(crate) fn open<T>(sim: &Arc<Sim>, agent: usize, cut_by: Link) -> (Sender<T>, Receiver<T>) {
    let (packets, received) = mpsc::unbounded_channel();
    (
        Sender {
            sim: sim.clone(),
            agent,
            cut_by,
            packets,
        },
        Receiver {
            sim: sim.clone(),
            packets: received,
            next: None,
        },
    )
}

impl<T> Sender<T> {
    pub(crate) fn send(&self, message: T) {
        self.put(Some(message));
    }

    fn put(&self, message: Option<T>) {
        let sent = self.sim.now();
        let held = self
            .sim
            .active()
            .into_iter()
            .filter_map(|fault| match fault.kind {
                Kind::Link { agent, .. } if agent != self.agent => None,
                Kind::Link {
                    how: Link::Slow, ..
                } => Some(sent + secs(2)),
                Kind::Link { how, .. } if how == Link::Cut || how == self.cut_by => {
                    Some(fault.until)
                }
                Kind::UplinkLost => Some(fault.until),
                _ => None,
            });
        let arrives = held.max().unwrap_or(sent) + millis(self.agent as u64 % 3 * 20);
        // The other end may be gone.
        let _ = self.packets.send(Packet {
            sent,
            arrives,
            message,
        });
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        self.put(None);
    }
}

impl<T> Receiver<T> {
    /// The next message and its transit time. Cancel-safe.
    pub(crate) async fn receive(&mut self) -> Option<(T, Duration)> {
        if self.next.is_none() {
            self.next = self.packets.recv().await;
        }
        let arrives = self.next.as_ref()?.arrives;
        self.sim.sleep_until(arrives).await;
        let packet = self.next.take()?;
        Some((packet.message?, self.sim.now() - packet.sent))
    }
}
