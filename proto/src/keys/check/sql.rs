//! The keys and the message of PostgreSQL and MySQL checks.

use vigilmon_common::monitor::{OptionsDraft, SqlDraft, SqlProtocol, SqlSpec};

use super::shared::{password, server_url};
use super::{Family, SpecField, SpecKey, SpecTable, WireKind, check_type, with_options};
use crate::convert::spec::text;
use crate::keys::ValueType::{Body, Text};
use crate::keys::key;
use crate::v1;

pub(in crate::keys) const POSTGRES: SpecKey = check_type(
    "postgres",
    "PostgreSQL",
    Family::Data,
    &POSTGRES_KEYS,
    kind!(Postgres),
    "Log in to a PostgreSQL server and run a query",
);

pub(in crate::keys) const MYSQL: SpecKey = check_type(
    "mysql",
    "MySQL",
    Family::Data,
    &MYSQL_KEYS,
    kind!(Mysql),
    "Log in to a MySQL or MariaDB server and run a query",
);

#[rustfmt::skip] // one key per row
static POSTGRES_KEYS: SpecTable = SpecTable {
    noun: "a PostgreSQL check",
    keys: keys_with_tls![
        server_url(check!(Postgres, "postgres", url)).example("postgres://monitor@db.internal/shop?sslmode=require")
            .flag_with_help("--postgres <URL>", "PostgreSQL server to log in to; accepts @FILE or env:NAME"),
        password(check!(Postgres, "postgres", password)),
        query(check!(Postgres, "postgres", query)),
        expect_value(check!(Postgres, "postgres", expect_value)),
    ],
    one_of: None,
};

#[rustfmt::skip] // one key per row
static MYSQL_KEYS: SpecTable = SpecTable {
    noun: "a MySQL check",
    keys: keys_with_tls![
        server_url(check!(Mysql, "mysql", url)).example("mysql://monitor@db.internal/shop?sslmode=require")
            .flag_with_help("--mysql <URL>", "MySQL or MariaDB server to log in to; accepts @FILE or env:NAME"),
        password(check!(Mysql, "mysql", password)),
        query(check!(Mysql, "mysql", query)),
        expect_value(check!(Mysql, "mysql", expect_value)),
    ],
    one_of: None,
};

const QUERY_SECTION: &str = "Query";

const fn query(field: SpecField<String>) -> SpecKey {
    let help = "SQL statement to run in a read-only transaction";
    let flag_help = "SQL statement to run in a read-only transaction; accepts @FILE";
    key("query", Body(field), help)
        .default_text(SqlSpec::DEFAULT_QUERY)
        .flag_with_help("--query <SQL>", flag_help)
        .allow_hyphen()
        .label("SQL statement")
        .hint("One statement, which runs in a read-only transaction.")
        .section(QUERY_SECTION)
}

const fn expect_value(field: SpecField<String>) -> SpecKey {
    let help = "Text that the first column of every row must equal";
    key("expect_value", Text(field), help)
        .flag("--expect-value <VALUE>")
        .allow_hyphen()
        .label("Expected value")
        .assertion("every row equals")
        .section(QUERY_SECTION)
}

pub(super) fn to_wire(spec: &SqlSpec) -> v1::CheckKind {
    let sql = v1::SqlCheck {
        url: spec.to_url(),
        password: spec.url.exposed_password(),
        query: spec.query.clone().unwrap_or_default(),
        expect_value: spec.expect_value.clone().unwrap_or_default(),
    };
    let kind = match spec.protocol {
        SqlProtocol::Postgres => WireKind::Postgres(sql),
        SqlProtocol::Mysql => WireKind::Mysql(sql),
    };
    with_options(kind, &spec.options)
}

pub(super) fn from_wire(
    protocol: SqlProtocol,
    wire: &v1::SqlCheck,
    options: OptionsDraft,
) -> SqlDraft {
    SqlDraft {
        protocol,
        url: text(&wire.url),
        password: wire.password.clone().map(Into::into),
        query: text(&wire.query),
        expect_value: text(&wire.expect_value),
        options,
    }
}
