//! How the form of a monitor looks: the usual first, then what is sent, what the answer must be, and when that is an
//! incident.

use crate::http::pages::fields::{Group, Layout, look};

const REQUEST: Group = Group {
    title: "Request",
    looks: &[
        look("http.method", "Method").short(),
        look("http.follow_redirects", "Redirects that are followed").like("10"),
        look("http.header", "Headers")
            .like("Accept: application/json")
            .hint("Name: value, one in a line."),
        look("http.body", "Body").hint(""),
        look("http.basic", "User and password")
            .like("user:password")
            .short()
            .hint(""),
        look("http.bearer", "Bearer token").short().hint(""),
        look("http.connect_to", "Connect to")
            .like("10.0.0.5:8080")
            .short()
            .hint("This address instead of the URL's; its name stays."),
        look("http.ip", "IP version").hint(""),
        look("http.insecure", "Do not verify the certificate").hint(""),
        look("http.cert_warn", "Warn before the certificate ends")
            .like("30d, 14d, 7d")
            .hint("0s: never."),
        look("http.tls_ca", "Trust these authorities too").hint("As PEM."),
        look("http.client_cert", "Client certificate").hint("As PEM."),
        look("http.client_key", "Its private key").hint("As PEM."),
    ],
};

const ANSWER: Group = Group {
    title: "Answer",
    looks: &[
        look("http.expect_status", "Status")
            .short()
            .hint("Statuses that are well, such as 200, 2xx or 200,302."),
        look("http.max_latency", "Down when slower than")
            .like("5s")
            .hint(""),
        look("http.degraded_latency", "Degraded when slower than")
            .like("500ms")
            .hint("A second one is worse: 500ms, 2s."),
        look("http.contains", "The body must contain")
            .like("All systems operational")
            .hint("As it stands there, one text in a line."),
        look("http.not_contains", "The body must not contain")
            .like("error")
            .hint("One text in a line."),
        look("http.json", "JSON must say")
            .like("$.status == \"ok\"")
            .hint("One demand in a line; white space in the body does not matter."),
        look("http.matches", "The body must match").hint("Regular expressions, one in a line."),
        look("http.expect_header", "Headers that the answer must have")
            .like("Content-Type: application/json")
            .hint("Name: value, one in a line."),
    ],
};

const INCIDENTS: Group = Group {
    title: "Regions and incidents",
    looks: &[
        look("regions", "Regions").hint("With none ticked: all that exist."),
        look("quorum", "How many must agree")
            .short()
            .hint("majority, any, all or a number of regions."),
        look("regional_after", "One region alone is an incident after").hint("0s: never."),
        look("failures", "Failures in a row").hint("Before a region votes down."),
        look("successes", "Successes in a row").hint("Before it votes up again."),
        look("timeout", "Timeout")
            .like("10s")
            .hint("The bound of a whole check."),
    ],
};

const MORE: Group = Group {
    title: "More",
    looks: &[
        look("labels", "Labels")
            .like("team=web")
            .hint("key=value, one in a line. Routes and lists find it by them."),
        look("notify", "Also tell")
            .channels()
            .hint("Channels beside those that routes pick."),
    ],
};

/// The first group of a kind whose target is an address.
macro_rules! address {
    ($kind:literal, $like:literal $(, $own:expr)*) => {
        target!(
            look(concat!($kind, ".address"), "Address")
                .like($like)
                .hint("Host and port.")
            $(, $own)*
        )
    };
}

/// The first group of a kind, with its target.
macro_rules! target {
    ($($target:expr),*) => {
        Group {
            title: "",
            looks: &[
                look("name", "Name").like("my-server").hint(""),
                $($target,)*
                look("every", "Every")
                    .like("30s")
                    .hint("The time between two checks in one region."),
                look("severity", "Severity").hint("How bad it is when it is down."),
            ],
        }
    };
}

/// The options that kinds share, and what a kind has among them.
macro_rules! connection {
    ($kind:literal $(, $own:expr)*) => {
        Group {
            title: "Connection",
            looks: &[
                look(concat!($kind, ".max_latency"), "Down when slower than")
                    .like("5s")
                    .hint(""),
                look(concat!($kind, ".degraded_latency"), "Degraded when slower than")
                    .like("500ms")
                    .hint("A second one is worse: 500ms, 2s."),
                $($own,)*
                look(concat!($kind, ".insecure"), "Do not verify the certificate").hint(""),
                look(concat!($kind, ".connect_to"), "Connect to")
                    .like("10.0.0.5:8443")
                    .short()
                    .hint("Over TLS: this address instead of the host's; its name stays."),
                look(concat!($kind, ".cert_warn"), "Warn before the certificate ends")
                    .like("30d, 14d, 7d")
                    .hint("Over TLS. 0s: never."),
                look(concat!($kind, ".tls_ca"), "Trust these authorities too").hint("Over TLS. As PEM."),
                look(concat!($kind, ".client_cert"), "Client certificate").hint("Over TLS. As PEM."),
                look(concat!($kind, ".client_key"), "Its private key").hint("Over TLS. As PEM."),
                look(concat!($kind, ".ip"), "IP version").hint(""),
            ],
        }
    };
}

/// The same of a kind that does not speak TLS, behind what it has of its own.
macro_rules! limits {
    ($kind:literal $(, $own:expr)*) => {
        Group {
            title: "Connection",
            looks: &[
                $($own,)*
                look(concat!($kind, ".max_latency"), "Down when slower than")
                    .like("5s")
                    .hint(""),
                look(concat!($kind, ".degraded_latency"), "Degraded when slower than")
                    .like("500ms")
                    .hint("A second one is worse: 500ms, 2s."),
                look(concat!($kind, ".ip"), "IP version").hint(""),
            ],
        }
    };
}

/// The layout of a kind, by its name; those without one look like HTTP checks.
pub(super) fn of(kind: &str) -> &'static Layout {
    match kind {
        "tcp" => &TCP,
        "tls" => &TLS,
        "ping" => &PING,
        "dns" => &DNS,
        "grpc" => &GRPC,
        _ => &HTTP,
    }
}

static TCP: Layout = Layout {
    groups: &[
        address!("tcp", "db.internal:5432"),
        Group {
            title: "Question and answer",
            looks: &[
                look("tcp.send", "Send")
                    .like("PING\\r\\n")
                    .hint("What is sent first; \\r \\n \\t \\x1f \\\\ as in C."),
                look("tcp.expect", "The answer must contain")
                    .like("+PONG")
                    .hint("Written alike. With nothing here, a connection is enough."),
            ],
        },
        connection!("tcp", look("tcp.over_tls", "Speak TLS").hint("")),
        INCIDENTS,
        MORE,
    ],
};

static TLS: Layout = Layout {
    groups: &[
        address!("tls", "mail.example.com:465"),
        connection!("tls"),
        INCIDENTS,
        MORE,
    ],
};

static PING: Layout = Layout {
    groups: &[
        target!(
            look("ping.host", "Host")
                .like("router.example.com")
                .hint("")
        ),
        limits!(
            "ping",
            look("ping.packets", "Packets").like("3").hint(""),
            look("ping.max_loss", "Down when more is lost than")
                .like("50%")
                .hint("")
        ),
        INCIDENTS,
        MORE,
    ],
};

static DNS: Layout = Layout {
    groups: &[
        target!(
            look("dns.name", "DNS name").like("example.com").hint(""),
            look("dns.record", "Records").hint("")
        ),
        Group {
            title: "Answer",
            looks: &[
                look("dns.answer", "Must be among the answers")
                    .like("192.0.2.10")
                    .hint("One in a line, in any order. With nothing here, any record is enough."),
                look("dns.rcode", "Response code").hint(""),
            ],
        },
        limits!(
            "dns",
            look("dns.server", "Name server")
                .like("192.0.2.53")
                .hint("With nothing here, the agent's own is asked."),
            look("dns.transport", "Transport").hint("")
        ),
        INCIDENTS,
        MORE,
    ],
};

static GRPC: Layout = Layout {
    groups: &[
        address!(
            "grpc",
            "shop.internal:50051",
            look("grpc.service", "Service")
                .like("shop.v1.Cart")
                .hint("With nothing here, the server as a whole is asked."),
            look("grpc.over_tls", "Speak TLS").hint("")
        ),
        connection!("grpc"),
        INCIDENTS,
        MORE,
    ],
};

static HTTP: Layout = Layout {
    groups: &[
        Group {
            title: "",
            looks: &[
                look("name", "Name").like("my-site").hint(""),
                look("http.url", "URL")
                    .like("https://example.com/health")
                    .hint(""),
                look("every", "Every")
                    .like("30s")
                    .hint("The time between two checks in one region."),
                look("severity", "Severity").hint("How bad it is when it is down."),
            ],
        },
        REQUEST,
        ANSWER,
        INCIDENTS,
        MORE,
    ],
};

/// The same, for the sake of what the body says.
pub(super) static KEYWORD: Layout = Layout {
    groups: &[
        Group {
            title: "",
            looks: &[
                look("name", "Name").like("my-site").hint(""),
                look("http.url", "URL")
                    .like("https://example.com/health")
                    .hint(""),
                look("http.contains", "The body must contain")
                    .like("\"status\":\"ok\"")
                    .hint("As it stands there, one text in a line."),
                look("http.json", "JSON must say")
                    .like("$.status == \"ok\"")
                    .hint("One demand in a line; white space in the body does not matter."),
                look("every", "Every")
                    .like("30s")
                    .hint("The time between two checks in one region."),
                look("severity", "Severity").hint("How bad it is when it is down."),
            ],
        },
        REQUEST,
        ANSWER,
        INCIDENTS,
        MORE,
    ],
};
