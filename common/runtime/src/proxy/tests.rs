use std::path::Path;

use tokio::io::{DuplexStream, duplex};
use tokio::net::TcpSocket;

use super::*;

fn proxy() -> Proxy {
    Proxy::parse("http://ann:hunter2@proxy.test:3128").unwrap()
}

/// Opens a tunnel through a proxy that sends `response` and then closes its side or stalls.
async fn exchange(response: &str, closes: bool) -> Result<DuplexStream, TunnelError> {
    let (client, mut server) = duplex(1024);
    server.write_all(response.as_bytes()).await.unwrap();
    if closes {
        server.shutdown().await.unwrap();
    }
    open(&proxy(), "a.test:443", async { Ok(client) }).await
}

#[tokio::test]
async fn bytes_after_the_response_are_left_for_the_caller() {
    let mut stream = exchange("HTTP/1.1 200 OK\r\n\r\nhello", true)
        .await
        .unwrap();
    let mut rest = String::new();
    stream.read_to_string(&mut rest).await.unwrap();
    assert_eq!(rest, "hello");
}

#[tokio::test(start_paused = true)]
async fn errors_name_the_proxy_and_the_cause_but_no_credentials() {
    for (response, closes, cause) in [
        (
            "HTTP/1.1 407 ann:hunter2\r\n\r\n",
            false,
            "HTTP 407: proxy authentication failed",
        ),
        (
            "HTTP/1.1 403 Forbidden\r\n\r\n",
            false,
            "HTTP 403: access denied",
        ),
        (
            "HTTP/1.1 502 Bad Gateway\r\n\r\n",
            false,
            "HTTP 502: the proxy cannot reach",
        ),
        (
            "HTTP/1.1 405 Not Allowed\r\n\r\n",
            false,
            "HTTP 405: CONNECT was rejected",
        ),
        (
            "SSH-2.0-OpenSSH\r\n",
            false,
            "the response is not valid HTTP",
        ),
        ("HTTP/1.1 200 OK\r\n", true, "the connection was closed"),
        (
            "HTTP/1.1 200 OK\r\n",
            false,
            "no response to CONNECT within 8s",
        ),
    ] {
        let error = exchange(response, closes).await.unwrap_err().to_string();
        let expected =
            format!("cannot connect to a.test:443 through proxy proxy.test:3128: {cause}");
        assert!(
            error.starts_with(&expected) && !error.contains("hunter2"),
            "{error}"
        );
    }
    let error = open::<DuplexStream>(&proxy(), "a.test:443", std::future::pending()).await;
    assert!(
        error
            .unwrap_err()
            .to_string()
            .contains("timed out after 8s")
    );
}

#[tokio::test]
async fn a_proxy_that_is_not_running_is_reported_as_refused() {
    let reserved = TcpSocket::new_v4().unwrap();
    reserved.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = reserved.local_addr().unwrap();
    let proxy = Proxy::parse(&format!("http://{address}")).unwrap();
    let error = tunnel(&proxy, "a.test:443").await.unwrap_err().to_string();
    assert!(
        error.contains(&format!("proxy {address}: Connection refused")),
        "{error}"
    );
}

#[test]
fn flags_override_the_file_and_problems_show_no_password() {
    let load = |url: Option<&str>, no_proxy: &[&str]| {
        let text = "[proxy]\nurl = \"http://file.test:3128\"\nno_proxy = [\"localhost\"]\n";
        let (mut file, mut problems) =
            (Settings::parse(Path::new("a.toml"), text), Problems::none());
        let no_proxy: Vec<String> = no_proxy.iter().map(ToString::to_string).collect();
        let settings = read(&url.map(str::to_owned), &no_proxy, &mut file, &mut problems);
        problems.extend(file.finish());
        problems.or(settings)
    };
    let from_file = load(None, &[]).unwrap();
    assert_eq!(from_file.proxy.unwrap().address(), "file.test:3128");
    assert_eq!(from_file.no_proxy, [Bypass::Domain("localhost".to_owned())]);
    let from_flags = load(Some("http://flag.test:1"), &[" *", ""]).unwrap();
    assert_eq!(from_flags.proxy.unwrap().address(), "flag.test:1");
    assert_eq!(from_flags.no_proxy, [Bypass::All]);
    assert_eq!(load(Some(""), &[]).unwrap().proxy, None);

    let problems = load(Some("socks5://u:hunter2@p"), &["http://u:hunter2@p:1"]).unwrap_err();
    assert_eq!(problems.as_slice().len(), 2);
    assert!(!format!("{problems:?}").contains("hunter2"));
}
