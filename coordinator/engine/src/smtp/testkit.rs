//! A mock SMTP server on a real socket.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

#[derive(Clone, Debug, Default)]
pub(crate) struct ReceivedEmail {
    pub(crate) from: String,
    pub(crate) to: Vec<String>,
    pub(crate) data: String,
}

/// A minimal plaintext SMTP server that records the emails it receives. It rejects every login
/// with a copy of the command.
pub(crate) struct Relay {
    pub(crate) port: u16,
    received: Arc<Mutex<Vec<ReceivedEmail>>>,
    rejections: Arc<Mutex<VecDeque<&'static str>>>,
    _task: JoinSet<()>,
}

impl Relay {
    pub(crate) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let received = Arc::new(Mutex::new(Vec::new()));
        let rejections = Arc::new(Mutex::new(VecDeque::new()));
        let mut task = JoinSet::new();
        let (kept, refuse) = (Arc::clone(&received), Arc::clone(&rejections));
        task.spawn(async move {
            let mut sessions = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                sessions.spawn(serve(stream, Arc::clone(&kept), Arc::clone(&refuse)));
            }
        });
        Self {
            port,
            received,
            rejections,
            _task: task,
        }
    }

    /// Rejects the next recipient with this reply.
    pub(crate) fn reject_next(&self, line: &'static str) {
        self.rejections.lock().push_back(line);
    }

    pub(crate) fn received(&self) -> Vec<ReceivedEmail> {
        self.received.lock().clone()
    }
}

async fn serve(
    stream: TcpStream,
    received: Arc<Mutex<Vec<ReceivedEmail>>>,
    rejections: Arc<Mutex<VecDeque<&'static str>>>,
) {
    let (read, mut write) = stream.into_split();
    let mut lines = BufReader::new(read).lines();
    write.write_all(b"220 relay ESMTP\r\n").await.unwrap();
    let mut mail = ReceivedEmail::default();
    while let Ok(Some(line)) = lines.next_line().await {
        let word = line.split([' ', ':']).next().unwrap_or_default();
        let echo;
        let reply = match word.to_ascii_uppercase().as_str() {
            "EHLO" => "250-relay\r\n250-AUTH PLAIN\r\n250 8BITMIME",
            "AUTH" => {
                echo = format!("535 rejected {line}");
                echo.as_str()
            }
            "MAIL" => {
                mail.from = line;
                "250 ok"
            }
            "RCPT" => match rejections.lock().pop_front() {
                Some(rejection) => rejection,
                None => {
                    mail.to.push(line);
                    "250 ok"
                }
            },
            "DATA" => {
                write.write_all(b"354 go on\r\n").await.unwrap();
                while let Ok(Some(line)) = lines.next_line().await
                    && line != "."
                {
                    mail.data.push_str(line.trim_prefix('.'));
                    mail.data.push('\n');
                }
                received.lock().push(std::mem::take(&mut mail));
                "250 taken"
            }
            "RSET" | "NOOP" => "250 ok",
            "QUIT" => "221 bye",
            _ => "500 what",
        };
        if write
            .write_all(format!("{reply}\r\n").as_bytes())
            .await
            .is_err()
        {
            return;
        }
    }
}
