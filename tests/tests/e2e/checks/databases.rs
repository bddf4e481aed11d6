//! PostgreSQL, PgBouncer, MariaDB and Redis checks against real servers.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use vigilmon_tests::authority::Authority;
use vigilmon_tests::mariadb::MariaDb;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::redis::Redis;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{docs, ports, wait};

use super::{Case, assert_cases};
use crate::fixture::WAIT_TIMEOUT;

/// A password that is invalid in a URL unless it is encoded.
const PASSWORD: &str = "hunter2@/#?";
const ENCODED: &str = "hunter2%40%2F%23%3F";

/// Writes `cert.pem` and `key.pem` for `localhost` but not 127.0.0.1. Returns the path of the CA.
fn issue_certificate(directory: &Path) -> String {
    let authority = Authority::new();
    authority.issue(directory, |params| params.subject_alt_names.truncate(1));
    let ca = directory.join("ca.crt");
    fs::write(&ca, authority.pem()).unwrap();
    ca.display().to_string()
}

/// The cases of a port that is closed and of one that accepts connections without responding.
fn unavailable(flag: &str, silent: &TcpListener) -> [Case; 2] {
    let closed = format!("127.0.0.1:{}", ports::free());
    let silent = silent.local_addr().unwrap().to_string();
    [
        Case::down(&[flag, &closed], "tcp_refused"),
        Case::down(&[flag, &silent, "--timeout", "500ms"], "timeout"),
    ]
}

/// The cases that are the same for both SQL types. The account may write to the table `orders`.
#[rustfmt::skip] // one case per row
fn sql_cases(check_type: &str, port: u16, ca: &str) -> Vec<Case> {
    let (flag, error) = match check_type {
        "postgres" => ("--postgres", "postgres_reply"),
        _ => ("--mysql", "mysql_reply"),
    };
    let url_of = |host: &str, rest: &str| format!("{check_type}://mon:{ENCODED}@{host}:{port}/{rest}");
    let url = url_of("127.0.0.1", "shop");
    let mode = |host: &str, mode: &str| url_of(host, &format!("shop?sslmode={mode}"));
    let query = |sql, value| [flag, url.as_str(), "--query", sql, "--expect-value", value];
    vec![
        Case::up(&[flag, &url]),
        Case::up(&[flag, &url.replace(ENCODED, "wrong"), "--password", PASSWORD]),
        Case::down(&[flag, &url, "--password", "hunter3"], "auth_failed").containing("mon").without("hunter"),
        Case::down(&[flag, &url, "--password", ""], "auth_failed").containing("specify the password"),
        Case::down(&[flag, &url_of("127.0.0.1", "missing")], error).containing("missing"),
        Case::up(&query("SELECT 'a;ü', 2; -- comment", "a;ü")),
        Case::up(&query("SELECT 'ok', repeat('x', 3000000)", "ok")),
        Case::down(&query("SELECT repeat('x', 3000000)", "x"), "reply_mismatch"),
        Case::down(&query("SELECT 2", "1"), "reply_mismatch").containing("returned `2`"),
        Case::down(&query("SELECT NULL", "NULL"), "reply_mismatch").containing("COALESCE"),
        Case::down(&query("SELECT id FROM orders", "1"), "reply_mismatch").containing("no row"),
        Case::up(&query("SELECT id FROM orders", "")),
        Case::up(&query("SELECT 1 UNION ALL SELECT 1", "1")),
        Case::down(&query("SELECT 1 UNION ALL SELECT 2", "1"), "reply_mismatch").containing("`2` in row 2"),
        Case::down(&query("SELECT 1 UNION ALL SELECT NULL", "1"), "reply_mismatch").containing("NULL in row 2"),
        Case::down(&query("SELECT 1, repeat('x', 99999) UNION ALL SELECT 2, ''", "1"), "reply_mismatch").containing("row 2"),
        Case::down(&[flag, &url, "--password", "hunter3", "--invert"], "unexpectedly_up"),
        Case::down(&[flag, &url_of("127.0.0.1", "missing"), "--invert"], "unexpectedly_up"),
        Case::up(&[&query("SELECT 2", "1")[..], &["--invert"]].concat()),
        Case::down(&query("SELECT 1 FROM missing", ""), error).containing("missing"),
        Case::down(&query("INSERT INTO orders VALUES (1)", ""), error).containing("read-only"),
        Case::down(&query("DROP TABLE orders", ""), error).containing("read-only"),
        Case::down(&query("COMMIT; INSERT INTO orders VALUES (1)", ""), error),
        Case::up(&[flag, &mode("127.0.0.1", "disable")]),
        Case::up(&[flag, &mode("127.0.0.1", "require")]),
        Case::up(&[flag, &mode("127.0.0.1", "verify-ca"), "--tls-ca", ca]),
        Case::up(&[flag, &mode("localhost", "verify-full"), "--tls-ca", ca, "--ip", "4"]),
        Case::down(&[flag, &mode("127.0.0.1", "verify-ca")], "tls_untrusted"),
        Case::down(&[flag, &mode("127.0.0.1", "verify-full"), "--tls-ca", ca], "tls_wrong_host"),
    ]
}

/// The manual's health queries for a server. Those whose condition starts with one of `unmet` fail.
fn documented_queries(server: &str, target: &[&str], unmet: &[&str]) -> Vec<Case> {
    let page = docs::page("monitoring/check-types.md");
    let rows = page.lines().filter_map(|line| {
        let cells: Vec<_> = line
            .split('|')
            .map(|cell| cell.trim_matches([' ', '`']))
            .collect();
        let ["", purpose, servers, query, value, ""] = cells[..] else {
            return None;
        };
        let flags = [target, &["--query", query, "--expect-value", value]].concat();
        servers.contains(server).then(|| {
            match unmet.iter().any(|start| purpose.starts_with(start)) {
                true => Case::down(&flags, "reply_mismatch"),
                false => Case::up(&flags),
            }
        })
    });
    let cases: Vec<_> = rows.collect();
    assert!(cases.len() >= 3, "{cases:?}");
    cases
}

#[test]
fn postgres_is_checked_directly_and_through_pgbouncer() {
    let mut ca = String::new();
    let postgres = Postgres::start_with(|data| {
        ca = issue_certificate(data);
        let rules = "host all app all trust\nhost all mon all scram-sha-256\n\
                     hostnossl all plain all md5\nhostssl all secure all password\n";
        fs::write(data.join("pg_hba.conf"), rules).unwrap();
        "ssl = on\nssl_cert_file = 'cert.pem'\nssl_key_file = 'key.pem'".to_owned()
    });
    postgres.sql(&format!(
        "CREATE ROLE mon SUPERUSER LOGIN PASSWORD '{PASSWORD}'; CREATE ROLE secure LOGIN PASSWORD 'pw';
         SET password_encryption = md5; CREATE ROLE plain LOGIN PASSWORD 'pw'; CREATE DATABASE shop;
         \\c shop
         CREATE TABLE orders (id int)"
    ));
    let (_pooler, pooler_port) = postgres.start_pooler_for("mon", "pw");
    let (up, port) = (Up::start(&Options::new()), postgres.port());
    let url = |user: &str, query: &str| {
        format!("postgresql://{user}:pw@127.0.0.1:{port}/postgres{query}")
    };
    let pooled = format!("postgres://mon:pw@127.0.0.1:{pooler_port}/postgres");
    let (flag, app) = ("--postgres", postgres.url());
    let query = |url, sql, value| [flag, url, "--query", sql, "--expect-value", value];
    let uses_tls = "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut cases = sql_cases("postgres", port, &ca);
    cases.extend(unavailable(flag, &silent));
    #[rustfmt::skip] // one case per row
    let specific = [
        Case::up(&query(&app, uses_tls, "t")),
        Case::up(&query(&app, "SELECT 7 + 0 * generate_series(1, 1000000000)", "7")),
        Case::down(&query(&app, "SELECT 1 / (3 - generate_series(1, 3))", ""), "postgres_reply").containing("division by zero"),
        Case::up(&[&query(&app, "SHOW statement_timeout", "9s")[..], &["--timeout", "9s"]].concat()),
        Case::down(&[flag, &app, "--query", "SELECT pg_sleep(60)", "--timeout", "1s"], "timeout"),
        Case::up(&[flag, &url("plain", "")]),
        Case::down(&[flag, &url("plain", "?sslmode=require")], "auth_failed").containing("pg_hba.conf"),
        Case::up(&[flag, &url("secure", "?sslmode=allow")]),
        Case::down(&[flag, &url("secure", "?sslmode=disable")], "auth_failed"),
        Case::up(&[flag, &pooled]),
        Case::up(&query(&pooled, "SELECT ';'", ";")),
        Case::down(&query(&pooled, "SELECT 1 / 0", ""), "postgres_reply").containing("division by zero"),
        Case::down(&[flag, &pooled, "--password", "wrong"], "auth_failed"),
        Case::down(&[flag, &format!("{pooled}?sslmode=require")], "tls_unavailable"),
    ];
    cases.extend(specific);
    cases.extend(documented_queries(
        "PostgreSQL",
        &[flag, &app],
        &["Replica"],
    ));
    assert_cases(&up.cli(), &cases);
    assert_eq!(postgres.sql("\\c shop\nSELECT count(*) FROM orders"), "0");
    wait::until_true("the server ends the abandoned query", WAIT_TIMEOUT, || {
        postgres.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "0"
    });
}

#[test]
fn the_documented_queries_recognize_a_postgres_replica() {
    let primary = Postgres::start();
    let standby = primary.start_standby();
    primary.sql("CREATE TABLE orders (id int)");
    wait::until_true("the standby replays the change", WAIT_TIMEOUT, || {
        standby.sql("SELECT count(*) FROM pg_tables WHERE tablename = 'orders'") == "1"
    });
    let (up, url) = (Up::start(&Options::new()), standby.url());
    let unmet = ["Writable", "Replication slots"];
    let cases = documented_queries("PostgreSQL", &["--postgres", &url], &unmet);
    assert_cases(&up.cli(), &cases);
}

#[test]
fn mariadb_is_checked_without_aborted_connections() {
    let directory = tempfile::tempdir().unwrap();
    let ca = issue_certificate(directory.path());
    // As in the CA certificate that MySQL generates.
    fs::write(&ca, fs::read_to_string(&ca).unwrap() + "\0").unwrap();
    let path = directory.path().display();
    let mariadb = MariaDb::start(&[
        format!("--ssl-cert={path}/cert.pem"),
        format!("--ssl-key={path}/key.pem"),
        "--max-connect-errors=2".to_owned(),
    ]);
    mariadb.sql(&format!(
        "CREATE DATABASE shop; CREATE TABLE shop.orders (id int);
         CREATE USER mon IDENTIFIED BY '{PASSWORD}'; GRANT ALL ON shop.* TO mon;
         CREATE USER secure IDENTIFIED BY 'pw' REQUIRE SSL; CREATE USER open;
         GRANT ALL ON shop.* TO open"
    ));
    mariadb.sql(
        "DELIMITER //
         CREATE PROCEDURE shop.two(n int) BEGIN SELECT 1; SELECT n; END//
         CREATE PROCEDURE shop.fails() BEGIN SELECT 1; SELECT 1 FROM missing; END//",
    );
    let (up, port) = (Up::start(&Options::new()), mariadb.port());
    let url = |user: &str, query: &str| format!("mariadb://{user}@127.0.0.1:{port}{query}");
    let (flag, open) = ("--mysql", url("open", ""));
    let query = |sql, value| [flag, open.as_str(), "--query", sql, "--expect-value", value];

    // The server never blocks 127.0.0.1, but these counters include every error that would count.
    let aborted = || mariadb.sql("SHOW GLOBAL STATUS LIKE 'Aborted_c%'");
    let before = aborted();
    #[rustfmt::skip] // one case per row
    let successful = [
        Case::up(&[flag, &open]),
        Case::up(&[flag, &url("open", "?ssl-mode=DISABLED")]),
        Case::up(&[flag, &url("secure:pw", "")]),
        Case::up(&[flag, &url("secure:pw", "?ssl-mode=REQUIRED")]),
        Case::up(&[&query("SELECT @@max_statement_time = 9", "1")[..], &["--timeout", "9s"]].concat()),
    ];
    assert_cases(&up.cli(), &successful);
    assert_eq!(aborted(), before);

    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut cases = sql_cases("mysql", port, &ca);
    cases.extend(unavailable(flag, &silent));
    #[rustfmt::skip] // one case per row
    let specific = [
        Case::down(&[flag, &open, "--query", "SELECT SLEEP(60)", "--timeout", "1s"], "timeout"),
        Case::up(&query("CALL shop.two(1)", "1")),
        Case::down(&query("CALL shop.two(2)", "1"), "reply_mismatch").containing("row 2"),
        Case::down(&query("CALL shop.fails()", "1"), "mysql_reply").containing("missing"),
        Case::up(&query("SELECT '' FROM shop.seq_1_to_1000000000", "")),
        Case::up(&[flag, &url("secure:pw", "?sslmode=allow")]),
        Case::down(&[flag, &url("secure:pw", "?sslmode=disable")], "auth_failed"),
    ];
    cases.extend(specific);
    cases.extend(documented_queries("MariaDB", &[flag, &open], &["Replica"]));
    assert_cases(&up.cli(), &cases);
    assert_eq!(mariadb.sql("SELECT count(*) FROM shop.orders"), "0");
}

#[test]
fn redis_is_checked_and_its_password_stays_secret() {
    let directory = tempfile::tempdir().unwrap();
    let ca = issue_certificate(directory.path());
    let (path, tls_port) = (directory.path().display(), ports::free());
    let redis = Redis::start_with(&format!(
        "requirepass \"{PASSWORD}\"\nuser mon on >pw +ping\nuser open on nopass +ping\ntls-port {tls_port}\n\
         tls-cert-file {path}/cert.pem\ntls-key-file {path}/key.pem\ntls-auth-clients no\n"
    ));
    let without_primary = format!(
        "replicaof 127.0.0.1 {}\nreplica-serve-stale-data no\n",
        ports::free()
    );
    let replica = Redis::start_with(&without_primary);
    let without_slots = Redis::start_with(&format!(
        "cluster-enabled yes\ncluster-port {}\n",
        ports::free()
    ));
    let (up, port) = (Up::start(&Options::new()), redis.port());
    let url = |login: &str, path: &str| format!("redis://{login}@127.0.0.1:{port}{path}");
    let (flag, login) = ("--redis", format!(":{ENCODED}"));
    let tls = format!("rediss://mon:pw@localhost:{tls_port}");
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    #[rustfmt::skip] // one case per row
    let mut cases = vec![
        Case::up(&[flag, &url(&login, "/3")]),
        Case::up(&[flag, &url("mon:pw", "/0")]),
        Case::up(&[flag, &url("open:any", "")]),
        Case::down(&[flag, &url(":", "")], "auth_failed").containing("NOAUTH"),
        Case::down(&[flag, &url(":hunter3", "")], "auth_failed").containing("WRONGPASS").without("hunter"),
        Case::down(&[flag, &url(&login, "/99")], "redis_reply").containing("out of range"),
        Case::down(&[flag, &url("mon:pw", "/1")], "redis_reply").containing("NOPERM"),
        Case::down(&[flag, &replica.url()], "redis_reply").containing("MASTERDOWN"),
        Case::down(&[flag, &without_slots.url()], "redis_reply").containing("cluster_state:fail"),
        Case::down(&[flag, &url(":hunter3", ""), "--invert"], "unexpectedly_up"),
        Case::up(&[flag, &tls, "--tls-ca", &ca, "--ip", "4"]),
        Case::down(&[flag, &tls, "--ip", "4"], "tls_untrusted"),
    ];
    cases.extend(unavailable(flag, &silent));
    assert_cases(&up.cli(), &cases);
    assert_password_lifecycle(up, &url(&login, "/3"));
}

/// Follows a password in a URL through `add`, `edit`, `export`, `apply` and the dashboard.
fn assert_password_lifecycle(mut up: Up, url: &str) {
    let cli = up.cli().env("CACHE_URL", &format!("{url}?timeout=5"));
    let wait_for_result = |name: &str, text: &str| {
        wait::until_true_slow(&format!("a check returns {text}"), WAIT_TIMEOUT, || {
            cli.run(&["monitor", "check", name, "-o", "json"])
                .out
                .contains(text)
        });
    };
    let added = cli.run(&["monitor", "add", "cache", "--redis", "env:CACHE_URL"]);
    assert!(added.err.contains("`timeout` is ignored"), "{added:#?}");
    let checked = cli.run(&["monitor", "check", "--redis", "env:CACHE_URL"]);
    assert!(checked.err.contains("`timeout` is ignored"), "{checked:#?}");

    // A new password in the URL replaces the stored one, and a URL without one keeps it.
    let edit = |flags: &[&str]| cli.ok(&[&["monitor", "edit", "cache"], flags].concat());
    let mut output = edit(&["--redis", &url.replace(ENCODED, "hunter3")]);
    wait_for_result("cache", "WRONGPASS");
    output += &edit(&["--password", PASSWORD]);
    output += &edit(&["--redis", &url.replace(&format!(":{ENCODED}@"), "")]);
    wait_for_result("cache", "\"up\"");

    let misplaced = cli.run(&["monitor", "check", url]);
    assert!(misplaced.err.contains("--redis"), "{misplaced:#?}");
    output += &misplaced.err;

    let exported = cli.ok(&["export"]);
    assert!(exported.contains("password: keep"), "{exported}");
    let original = format!("monitors:\n- name: cache\n  redis: {{url: '{url}'}}\n");
    for file in [&exported, &original] {
        fs::write(up.directory().join("cache.yaml"), file).unwrap();
        assert_eq!(cli.ok(&["apply", "-f", "cache.yaml"]), "no changes\n");
    }
    output.extend([added.out, added.err, exported, up.process().log()]);
    output += &cli.ok(&["monitor", "show", "cache"]);
    output += &cli.ok(&["monitor", "show", "cache", "-o", "json"]);
    output += &cli.ok(&["audit", "-o", "json"]);

    // The form's empty password field does not override the URL.
    let (editor, form) = (Visitor::with_role(&up, "editor"), "/new/monitor/redis");
    let fields = [("name", "web"), ("redis.url", url)];
    let saved = editor.submit_form(form, &editor.get(form), &fields);
    assert_eq!(saved.status, 303, "{}", saved.body);
    wait_for_result("web", "\"up\"");
    assert!(!output.contains("hunter"), "{output}");
}
