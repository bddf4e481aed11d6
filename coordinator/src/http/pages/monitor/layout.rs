//! How the form of a monitor looks: the usual first, then what is sent, what the answer must be, and when that is an
//! incident.

use crate::http::pages::fields::{ANNOTATIONS, DEPENDENCIES, Group, Layout, look};

const REQUEST: Group = Group {
    title: "Request",
    looks: &[
        look("http.method", "Method").short(),
        look("http.follow_redirects", "Maximum redirects").like("10"),
        look("http.header", "Headers")
            .like("Accept: application/json")
            .hint("One header per line, as Name: value."),
        look("http.body", "Body").hint(""),
        look("http.basic", "Basic authentication")
            .like("user:password")
            .short()
            .hint(""),
        look("http.bearer", "Bearer token").short().hint(""),
        look("http.connect_to", "Connect to")
            .like("10.0.0.5:8080")
            .short()
            .hint("Connect to this address, but keep the URL's hostname for Host and SNI."),
        look("http.ip", "IP version").hint(""),
        look("http.insecure", "Skip certificate verification").hint(""),
        look("http.cert_warn", "Certificate expiry warnings")
            .like("30d, 14d, 7d")
            .hint("Time before expiry. Use 0s to disable."),
        look("http.tls_ca", "Additional CA certificates").hint("PEM format."),
        look("http.client_cert", "Client certificate").hint("PEM format."),
        look("http.client_key", "Client private key").hint("PEM format."),
    ],
};

const ANSWER: Group = Group {
    title: "Assertions",
    looks: &[
        look("http.expect_status", "Expected status")
            .short()
            .hint("HTTP status codes, such as 200, 2xx or 200,302."),
        look("http.max_latency", "Down if slower than")
            .like("5s")
            .hint(""),
        look("http.degraded_latency", "Degraded if slower than")
            .like("500ms")
            .hint("Optionally add a second, more severe threshold: 500ms, 2s."),
        look("http.contains", "Body contains")
            .like("All systems operational")
            .hint("Exact text, one string per line."),
        look("http.not_contains", "Body does not contain")
            .like("error")
            .hint("One string per line."),
        look("http.json", "JSON assertions")
            .like("$.status == \"ok\"")
            .hint("One assertion per line. Whitespace in the body is ignored."),
        look("http.matches", "Body matches").hint("One regular expression per line."),
        look("http.expect_header", "Expected headers")
            .like("Content-Type: application/json")
            .hint("One header per line, as Name: value."),
    ],
};

const INCIDENTS: Group = Group {
    title: "Regions and incidents",
    looks: &[
        look("regions", "Regions").hint("Select none to use all existing regions."),
        look("quorum", "Quorum")
            .short()
            .hint("Regions that must agree: majority, any, all or a number."),
        look("regional_after", "Regional incident delay")
            .hint("Open an incident if a single region fails for this long. Use 0s to disable."),
        look("failures", "Consecutive failures").hint("Failed checks before a region votes down."),
        look("successes", "Consecutive successes")
            .hint("Successful checks before a region votes up again."),
        look("timeout", "Timeout")
            .like("10s")
            .hint("Time limit for the entire check."),
    ],
};

const MORE: Group = Group {
    title: "Advanced",
    looks: &[
        look("labels", "Labels")
            .like("team=web")
            .hint("One key=value pair per line. Used for routing and filtering."),
        look("notify", "Additional channels")
            .channels()
            .hint("Notified in addition to the channels that routes select."),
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
                look("every", "Interval")
                    .like("30s").check_interval()
                    .hint("Time between checks in each region."),
                look("severity", "Severity").hint("Severity of this monitor's incidents."),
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
                look(concat!($kind, ".max_latency"), "Down if slower than")
                    .like("5s")
                    .hint(""),
                look(concat!($kind, ".degraded_latency"), "Degraded if slower than")
                    .like("500ms")
                    .hint("Optionally add a second, more severe threshold: 500ms, 2s."),
                $($own,)*
                look(concat!($kind, ".insecure"), "Skip certificate verification").hint(""),
                look(concat!($kind, ".connect_to"), "Connect to")
                    .like("10.0.0.5:8443")
                    .short()
                    .hint("TLS only. Connect to this address, but keep the hostname for SNI."),
                look(concat!($kind, ".cert_warn"), "Certificate expiry warnings")
                    .like("30d, 14d, 7d")
                    .hint("TLS only. Time before expiry. Use 0s to disable."),
                look(concat!($kind, ".tls_ca"), "Additional CA certificates").hint("TLS only. PEM format."),
                look(concat!($kind, ".client_cert"), "Client certificate").hint("TLS only. PEM format."),
                look(concat!($kind, ".client_key"), "Client private key").hint("TLS only. PEM format."),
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
                look(concat!($kind, ".max_latency"), "Down if slower than")
                    .like("5s")
                    .hint(""),
                look(concat!($kind, ".degraded_latency"), "Degraded if slower than")
                    .like("500ms")
                    .hint("Optionally add a second, more severe threshold: 500ms, 2s."),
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
            title: "Request and response",
            looks: &[
                look("tcp.send", "Send").like("PING\\r\\n").hint(
                    "Data to send after connecting. Supports C escapes: \\r \\n \\t \\x1f \\\\.",
                ),
                look("tcp.expect", "Response contains")
                    .like("+PONG")
                    .hint("Supports the same escapes. Leave empty to check only the connection."),
            ],
        },
        connection!("tcp", look("tcp.over_tls", "Use TLS").hint("")),
        INCIDENTS,
        DEPENDENCIES,
        ANNOTATIONS,
        MORE,
    ],
};

static TLS: Layout = Layout {
    groups: &[
        address!("tls", "mail.example.com:465"),
        connection!("tls"),
        INCIDENTS,
        DEPENDENCIES,
        ANNOTATIONS,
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
            look("ping.max_loss", "Maximum packet loss")
                .like("50%")
                .hint("")
        ),
        INCIDENTS,
        DEPENDENCIES,
        ANNOTATIONS,
        MORE,
    ],
};

static DNS: Layout = Layout {
    groups: &[
        target!(
            look("dns.name", "DNS name").like("example.com").hint(""),
            look("dns.record", "Record type").hint("")
        ),
        Group {
            title: "Assertions",
            looks: &[
                look("dns.answer", "Expected records")
                    .like("192.0.2.10")
                    .hint("One per line, in any order. All must be present. Leave empty to accept any record."),
                look("dns.rcode", "Response code").hint(""),
            ],
        },
        limits!(
            "dns",
            look("dns.server", "DNS server")
                .like("192.0.2.53")
                .hint("Leave empty to use the agent's resolver."),
            look("dns.transport", "Transport").hint("")
        ),
        INCIDENTS,
        DEPENDENCIES,
        ANNOTATIONS,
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
                .hint("Leave empty to check the server's overall health."),
            look("grpc.over_tls", "Use TLS").hint("")
        ),
        connection!("grpc"),
        INCIDENTS,
        DEPENDENCIES,
        ANNOTATIONS,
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
                look("every", "Interval")
                    .like("30s")
                    .check_interval()
                    .hint("Time between checks in each region."),
                look("severity", "Severity").hint("Severity of this monitor's incidents."),
            ],
        },
        REQUEST,
        ANSWER,
        INCIDENTS,
        DEPENDENCIES,
        ANNOTATIONS,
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
                look("http.contains", "Body contains")
                    .like("\"status\":\"ok\"")
                    .hint("Exact text, one string per line."),
                look("http.json", "JSON assertions")
                    .like("$.status == \"ok\"")
                    .hint("One assertion per line. Whitespace in the body is ignored."),
                look("every", "Interval")
                    .like("30s")
                    .check_interval()
                    .hint("Time between checks in each region."),
                look("severity", "Severity").hint("Severity of this monitor's incidents."),
            ],
        },
        REQUEST,
        ANSWER,
        INCIDENTS,
        DEPENDENCIES,
        ANNOTATIONS,
        MORE,
    ],
};
