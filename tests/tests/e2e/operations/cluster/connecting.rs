//! Connecting to PostgreSQL: passwords, privileges, TLS, poolers and error messages.

use std::fs;
use std::path::Path;
use std::process::Command;

use vigilmon_tests::authority::Authority;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::database::Database;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::target::Behaviour;
use vigilmon_tests::up::{Options, Up, launch_in};
use vigilmon_tests::{ports, wait};

use super::{ClusterFixture, assert_contains_all, curl};
use crate::fixture::WAIT_TIMEOUT;

/// Asserts that a coordinator in `directory` exits with `code`, and logs all `parts` but no password.
#[track_caller]
pub(super) fn assert_startup_fails(
    directory: &Path,
    arguments: &[&str],
    code: i32,
    parts: &[&str],
) {
    let mut process = launch_in(directory, &Options::coordinator().args(arguments));
    assert_eq!(process.wait(WAIT_TIMEOUT).code(), Some(code));
    assert_contains_all(&process.log(), parts);
    assert!(!process.log().contains("hunter"));
}

#[test]
fn a_permanent_error_aborts_startup_with_the_fix() {
    let (postgres, directory) = (Postgres::start(), tempfile::tempdir().unwrap());
    postgres.sql("CREATE ROLE mon LOGIN PASSWORD 'hunter2'");
    let url = |password: &str, rest: &str| {
        format!(
            "postgres://mon:{password}@127.0.0.1:{}/{rest}",
            postgres.port()
        )
    };
    let fails = |url: &str, remedy: &str| {
        assert_startup_fails(directory.path(), &["--store", url], 1, &[remedy])
    };
    let good = url("hunter2", "postgres");

    for (invalid_url, part) in [
        (good.replacen("postgres", "mysql", 1), "postgres://"),
        (format!("{good}?pool=5"), "`pool`"),
    ] {
        assert_startup_fails(directory.path(), &["--store", &invalid_url], 2, &[part]);
        assert_startup_fails(
            directory.path(),
            &["--store", &invalid_url, "--check-config"],
            2,
            &[part],
        );
    }
    assert_startup_fails(
        directory.path(),
        &["--store-file", &good, "--advertise", "0.0.0.0:1"],
        2,
        &["not a file", "--advertise"],
    );
    fails(&url("hunter3", "postgres"), "ALTER ROLE \"mon\" PASSWORD");
    fails(&url("", "postgres"), "password missing");
    fails(
        &url("hunter2", "none"),
        "CREATE DATABASE \"none\" OWNER \"mon\";",
    );
    fails(&format!("{good}?sslmode=require"), "sslmode=disable");
    postgres.sql("ALTER DATABASE postgres SET synchronous_commit = off");
    for remedy in [
        "ALTER ROLE \"mon\" SET synchronous_commit = on;",
        "GRANT CONNECT, CREATE ON DATABASE \"postgres\" TO \"mon\";",
    ] {
        fails(&good, remedy);
        postgres.sql(remedy);
    }
    Up::start(&Options::coordinator().args(&["--store", &good])).stop();
    postgres.sql("ALTER TABLE vigilmon.state OWNER TO app");
    fails(&good, "ALTER TABLE vigilmon.state OWNER TO mon;");
}

#[test]
fn missing_or_mismatched_keys_are_rejected_without_creating_any() {
    let database = Database::create();
    let (cluster, url) = (Cluster::start(&database.url(), 1), database.url());
    let (directory, files) = (
        tempfile::tempdir().unwrap(),
        ["secret.key", "ca.pem", "ca.key"],
    );
    assert_startup_fails(directory.path(), &["--store", &url], 1, &files);
    assert!(
        !files
            .iter()
            .any(|file| directory.path().join("data").join(file).exists())
    );

    let other = Up::start(&Options::coordinator());
    for foreign_file in files.map(Some).into_iter().chain([None]) {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        fs::create_dir(&data).unwrap();
        for file in files {
            let from = if foreign_file == Some(file) {
                other.data()
            } else {
                cluster.keys()
            };
            fs::copy(from.join(file), data.join(file)).unwrap();
        }
        match foreign_file {
            Some(_) => assert_startup_fails(directory.path(), &["--store", &url], 1, &files),
            None => {
                Up::start_in(directory, &Options::coordinator().args(&["--store", &url])).stop()
            }
        }
    }
}

#[test]
fn coordinators_wait_for_an_empty_database_and_set_it_up_together() {
    let mut postgres = Postgres::start();
    postgres.sql("ALTER SYSTEM SET default_transaction_read_only = on");
    postgres.stop();
    let shared = tempfile::tempdir().unwrap();
    let [file, keys] = ["url", "keys"].map(|name| shared.path().join(name).display().to_string());
    fs::write(&file, format!("\u{feff}{}\r\n", postgres.url())).unwrap();
    let mut nodes = [(); 3].map(|()| {
        let (directory, http) = (
            tempfile::tempdir().unwrap(),
            format!("127.0.0.1:{}", ports::free()),
        );
        let options =
            Options::coordinator().args(&["--store-file", &file, "--keys", &keys, "--http", &http]);
        (launch_in(directory.path(), &options), http, directory)
    });
    let mut wait_for_readiness_text = |expected: &str| {
        for (process, http, _) in &mut nodes {
            wait::until_true_slow(expected, WAIT_TIMEOUT, || {
                process.must_run();
                curl(&[&format!("http://{http}/health/ready")]).contains(expected)
            });
        }
    };

    wait_for_readiness_text("database is not available");
    postgres.start_again();
    wait_for_readiness_text("read-only");
    postgres.sql("ALTER SYSTEM RESET ALL; SELECT pg_reload_conf()");
    wait_for_readiness_text("\"ready\"");
}

#[test]
fn each_sslmode_verifies_what_it_promises() {
    let (authority, directory) = (Authority::new(), tempfile::tempdir().unwrap());
    let [ours, other, keys] = ["ours.pem", "other.pem", "keys"]
        .map(|name| directory.path().join(name).display().to_string());
    fs::write(&ours, authority.pem()).unwrap();
    fs::write(&other, Authority::new().pem()).unwrap();
    let postgres = Postgres::start_with(|data| {
        authority.issue(data, |params| params.subject_alt_names.truncate(1));
        "ssl = on\nssl_cert_file = 'cert.pem'\nssl_key_file = 'key.pem'".to_owned()
    });
    postgres.sql("CREATE ROLE mon SUPERUSER LOGIN PASSWORD 'hunter2'");

    for (host, query, remedy) in [
        (
            "localhost",
            format!("verify-full&sslrootcert={ours}&channel_binding=require"),
            None,
        ),
        ("127.0.0.1", format!("verify-ca&sslrootcert={ours}"), None),
        ("127.0.0.1", "require".to_owned(), None),
        (
            "127.0.0.1",
            format!("verify-full&sslrootcert={ours}"),
            Some("use a hostname"),
        ),
        (
            "localhost",
            format!("require&sslrootcert={other}"),
            Some("sslrootcert=FILE"),
        ),
        (
            "localhost",
            "verify-full".to_owned(),
            Some("sslrootcert=FILE"),
        ),
    ] {
        let url = format!(
            "postgres://mon:hunter2@{host}:{}/postgres?sslmode={query}",
            postgres.port()
        );
        let arguments = ["--store", &url, "--keys", &keys];
        if let Some(remedy) = remedy {
            assert_startup_fails(directory.path(), &arguments, 1, &[remedy]);
            continue;
        }
        let mut up = Up::start(&Options::coordinator().args(&arguments));
        let ssl = "SELECT bool_and(ssl) FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE usename = 'mon'";
        assert_eq!(postgres.sql(ssl), "t");
        up.stop();
    }
}

/// Starts a coordinator, waits until it is ready, and stops it.
fn assert_connects(url: &str, keys: &Path) {
    let keys = keys.display().to_string();
    Up::start(&Options::coordinator().args(&["--store", url, "--keys", &keys])).stop();
}

#[test]
fn a_socket_directory_with_a_port_connects() {
    let directory = tempfile::tempdir().unwrap();
    let postgres = Postgres::start_with(|data| {
        let rules = "local all app trust\nhost all app all trust\n";
        fs::write(data.join("pg_hba.conf"), rules).unwrap();
        String::new()
    });
    let sockets = postgres
        .sql("SHOW unix_socket_directories")
        .replace('/', "%2F");
    let url = format!("postgres://app@{sockets}:{}/postgres", postgres.port());
    assert_connects(&url, &directory.path().join("keys"));
}

#[test]
fn only_optional_tls_falls_back_to_plaintext_for_a_hostnossl_rule() {
    let directory = tempfile::tempdir().unwrap();
    let postgres = Postgres::start_with(|data| {
        Authority::new().issue(data, |_| {});
        fs::write(data.join("pg_hba.conf"), "hostnossl all app all trust\n").unwrap();
        "ssl = on\nssl_cert_file = 'cert.pem'\nssl_key_file = 'key.pem'".to_owned()
    });
    let url = postgres.url();
    for mode in ["allow", "prefer"] {
        assert_connects(
            &format!("{url}?sslmode={mode}"),
            &directory.path().join("keys"),
        );
    }
    for (query, remedy) in [
        ("sslmode=require", "sslmode=disable for hostnossl"),
        ("ssl=true", "sslmode=disable for hostnossl"),
        ("user=other", "allow the connection in pg_hba.conf"),
        ("dbname=none", "CREATE DATABASE"),
    ] {
        assert_startup_fails(
            directory.path(),
            &["--store", &format!("{url}?{query}")],
            1,
            &[remedy],
        );
    }
}

#[test]
fn certificates_created_as_in_the_postgresql_manual_are_accepted() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str| directory.path().join(name).display().to_string();
    // Before OpenSSL 3.2, `x509 -req` creates X.509 version 1 certificates.
    for arguments in [
        "req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout ca.key -out ca.pem",
        "req -newkey rsa:2048 -nodes -subj /CN=localhost -keyout key.pem -out server.csr",
        "x509 -req -in server.csr -CA ca.pem -CAkey ca.key -set_serial 1 -out cert.pem",
        "req -newkey rsa:2048 -nodes -subj /CN=mon -keyout mon.key -out mon.csr",
        "x509 -req -in mon.csr -CA ca.pem -CAkey ca.key -set_serial 2 -out mon.pem",
    ] {
        let mut openssl = Command::new(vigilmon_tests::programs::system("openssl"));
        let output = openssl
            .args(arguments.split(' '))
            .current_dir(directory.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    }
    for version in ["TLSv1.2", "TLSv1.3"] {
        let postgres = Postgres::start_with(|data| {
            for name in ["ca.pem", "cert.pem", "key.pem"] {
                fs::copy(file(name), data.join(name)).unwrap();
            }
            let rules = "host all app all trust\n\
                         hostssl all mon all scram-sha-256 clientcert=verify-full\n";
            fs::write(data.join("pg_hba.conf"), rules).unwrap();
            format!(
                "ssl = on\nssl_cert_file = 'cert.pem'\nssl_key_file = 'key.pem'\n\
                 ssl_ca_file = 'ca.pem'\nssl_max_protocol_version = '{version}'"
            )
        });
        postgres.sql("CREATE ROLE mon SUPERUSER LOGIN PASSWORD 'hunter2'");
        let url = |key: &str| {
            format!(
                "postgres://mon:hunter2@127.0.0.1:{}/postgres?sslmode=require\
                 &channel_binding=require&sslcert={}&sslkey={}",
                postgres.port(),
                file("mon.pem"),
                file(key)
            )
        };
        assert_connects(&url("mon.key"), &directory.path().join("keys"));
        assert_startup_fails(
            directory.path(),
            &["--store", &url("ca.key")],
            2,
            &["matching private key"],
        );
    }
}

#[test]
fn transaction_pooling_is_supported() {
    let postgres = Postgres::start();
    let (_pooler, url) = postgres.start_pooler();
    let mut fixture = ClusterFixture::with_cluster(Cluster::start(&url, 2));
    fixture.site.behave(Behaviour::status(503));
    fixture.cluster.nodes[0].stop();
    fixture.end_outage(1);
    fixture.assert_results_stored(1);
}

#[test]
fn a_version_that_cannot_read_the_state_exits_without_raising_the_format() {
    let (database, directory) = (Database::create(), tempfile::tempdir().unwrap());
    let mut cluster = Cluster::start(&database.url(), 1);
    super::add_job(&cluster.nodes[0].cli(), "damaged-job", "1h");
    let format = || database.sql("SELECT format FROM vigilmon.leader");
    let current = format();
    database.sql(
        "UPDATE vigilmon.leader SET format = 28;
         CREATE TABLE intact AS SELECT * FROM vigilmon.state WHERE position('damaged-job' IN v) > 0 AND get_byte(k, 5) = 14;
         UPDATE vigilmon.state SET v = substring(v FOR 10) WHERE k IN (SELECT k FROM intact)",
    );
    let (url, keys) = (database.url(), cluster.keys().display().to_string());
    let assert_exits = || {
        assert_startup_fails(
            directory.path(),
            &["--store", &url, "--keys", &keys],
            1,
            &["keep the previous version", "heartbeat"],
        );
        assert_eq!(format(), "28");
    };
    assert_exits();
    cluster.nodes[0].stop();
    assert_exits();

    database.sql("UPDATE vigilmon.state s SET v = intact.v FROM intact WHERE s.k = intact.k");
    cluster.start_again(0);
    assert_eq!(format(), current);
}

#[test]
fn a_rotated_password_and_ca_are_read_after_a_database_restart() {
    let directory = tempfile::tempdir().unwrap();
    let [ca, file] =
        ["ca.pem", "url"].map(|name| directory.path().join(name).display().to_string());
    let rotate_ca = |data: &Path| {
        let authority = Authority::new();
        authority.issue(data, |_| {});
        fs::write(&ca, authority.pem()).unwrap();
    };
    let mut postgres = Postgres::start_with(|data| {
        rotate_ca(data);
        "ssl = on\nssl_cert_file = 'cert.pem'\nssl_key_file = 'key.pem'".to_owned()
    });
    let rotate_password = |postgres: &Postgres, password: &str| {
        postgres.sql(&format!("ALTER ROLE mon PASSWORD '{password}'"));
        let url = postgres.url().replace("app@", &format!("mon:{password}@"));
        fs::write(
            &file,
            format!("{url}?sslmode=verify-full&sslrootcert={ca}\n"),
        )
        .unwrap();
    };
    postgres.sql("CREATE ROLE mon SUPERUSER LOGIN");
    rotate_password(&postgres, "hunter2");
    let mut up = Up::start(
        &Options::coordinator()
            .embedded()
            .args(&["--store-file", &file]),
    );
    let job = up.url(&super::add_job(&up.cli(), "job", "1h"));

    for has_valid_url in [true, false] {
        rotate_ca(Path::new(&postgres.sql("SHOW data_directory")));
        match has_valid_url {
            true => rotate_password(&postgres, "hunter3"),
            false => fs::write(&file, "postgres://mon:hunter4").unwrap(),
        }
        postgres.stop();
        postgres.start_again();
        wait::until_true_slow("a ping is stored", WAIT_TIMEOUT, || curl(&[&job]) == "OK");
    }
    let log = up.process().log();
    assert_eq!(log.matches("ignoring a changed database URL").count(), 1);
    assert!(!log.contains("hunter"));
}
