//! A real PostgreSQL that a test can stop and start again.

use std::fs;
use std::io::Write;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder, unprivileged_account};
use crate::{ports, programs, wait};

const START_TIMEOUT: Duration = Duration::from_secs(30);
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// A temporary database cluster on its own port.
pub struct Postgres {
    directory: TempDir,
    account: Option<u32>,
    port: u16,
    server: Option<Process>,
}

impl Postgres {
    /// Creates a cluster and starts it.
    #[must_use]
    pub fn start() -> Self {
        Self::start_with(|_| String::new())
    }

    /// Starts a cluster with these lines of `postgresql.conf`. `settings` may write PEM files to the data
    /// directory, and may replace `pg_hba.conf`, which trusts the role `app` and requires SCRAM of all others.
    #[must_use]
    pub fn start_with(settings: impl FnOnce(&Path) -> String) -> Self {
        let mut postgres = Self::empty();
        postgres.create_data_directory(
            "initdb",
            &["-U", "app", "-A", "trust", "-E", "UTF8", "--locale=C"],
        );
        let data = postgres.data();
        let access = "host all,replication app all trust\nhost all all all scram-sha-256\n";
        fs::write(data.join("pg_hba.conf"), access).expect("the directory is writable");
        let settings = format!("fsync = off\n{}\n", settings(&data));
        fs::write(data.join("postgresql.conf"), settings).expect("the directory is writable");
        for file in fs::read_dir(&data)
            .expect("the directory is writable")
            .flatten()
        {
            if file
                .path()
                .extension()
                .is_some_and(|extension| extension == "pem")
            {
                postgres.set_owner_and_mode(&file.path(), 0o600);
            }
        }
        postgres.start_again();
        postgres
    }

    /// Starts a server that replicates this one.
    #[must_use]
    pub fn start_standby(&self) -> Self {
        let mut standby = Self::empty();
        standby.create_data_directory("pg_basebackup", &["-R", "-c", "fast", "-d", &self.url()]);
        standby.start_again();
        standby
    }

    /// Starts PgBouncer in transaction mode with two server connections. Returns its URL.
    #[must_use]
    pub fn start_pooler(&self) -> (Process, String) {
        let (pooler, port) = self.start_pooler_with("auth_type = any");
        (pooler, format!("postgres://app@127.0.0.1:{port}/postgres"))
    }

    /// Starts PgBouncer, which accepts one user by SCRAM. Returns its port.
    #[must_use]
    pub fn start_pooler_for(&self, user: &str, password: &str) -> (Process, u16) {
        let file = self.directory.path().join("users.txt");
        fs::write(&file, format!("\"{user}\" \"{password}\"\n"))
            .expect("the directory is writable");
        self.set_owner_and_mode(&file, 0o600);
        let auth = format!("auth_type = scram-sha-256\nauth_file = {}", file.display());
        self.start_pooler_with(&auth)
    }

    fn start_pooler_with(&self, auth: &str) -> (Process, u16) {
        let (port, file) = (ports::free(), self.directory.path().join("pgbouncer.ini"));
        let settings = format!(
            "[databases]\npostgres = host=127.0.0.1 port={} user=app\n[pgbouncer]\nlisten_addr = 127.0.0.1\n\
             listen_port = {port}\nunix_socket_dir =\n{auth}\npool_mode = transaction\ndefault_pool_size = 2\n",
            self.port
        );
        fs::write(&file, settings).expect("the directory is writable");
        self.set_owner_and_mode(&file, 0o600);
        let builder = ProcessBuilder::system("pgbouncer")
            .args([&file])
            .account(self.account);
        let mut pooler = builder.start(&file.with_extension("log"));
        wait::until_true("PgBouncer listens", START_TIMEOUT, || {
            pooler.must_run();
            std::net::TcpStream::connect(("127.0.0.1", port)).is_ok()
        });
        (pooler, port)
    }

    fn empty() -> Self {
        let directory = TempDir::with_prefix("vigilmon-postgres-")
            .expect("a temporary directory can be created");
        let postgres = Self {
            directory,
            account: unprivileged_account(),
            port: ports::free(),
            server: None,
        };
        postgres.set_owner_and_mode(postgres.directory.path(), 0o700);
        postgres
    }

    /// Makes the server's account the owner of a file, and sets its mode.
    fn set_owner_and_mode(&self, path: &Path, mode: u32) {
        chown(path, self.account, self.account).expect("the directory's owner can be changed");
        fs::set_permissions(path, fs::Permissions::from_mode(mode))
            .expect("the permissions can be set");
    }

    /// Runs a program that creates the data directory.
    fn create_data_directory(&self, program: &str, arguments: &[&str]) {
        let output = ProcessBuilder::new(programs::postgres(program))
            .args(arguments)
            .args(["--no-sync", "-D"])
            .args([self.data()])
            .directory(self.directory.path())
            .account(self.account)
            .command()
            .output()
            .expect("the command can be started");
        assert!(
            output.status.success(),
            "{program}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }

    /// Starts the server on the same port, and waits until it is ready.
    pub fn start_again(&mut self) {
        let log = std::env::temp_dir().join(format!("{}.log", self.name()));
        let server = ProcessBuilder::new(programs::postgres("postgres"))
            .args(["-h", "127.0.0.1", "-p"])
            .args([self.port.to_string()])
            .args([
                "-k".as_ref(),
                self.directory.path(),
                "-D".as_ref(),
                &self.data(),
            ])
            .directory(self.directory.path())
            .account(self.account)
            .start(&log);
        let server = self.server.insert(server);
        let ready = programs::postgres("pg_isready");
        wait::until_true("PostgreSQL accepts queries", START_TIMEOUT, || {
            server.must_run();
            let mut command = Command::new(&ready);
            command.args([
                "-q",
                "-h",
                "127.0.0.1",
                "-U",
                "app",
                "-p",
                &self.port.to_string(),
            ]);
            command.status().is_ok_and(|status| status.success())
        });
    }

    /// Performs a fast shutdown, which closes connections immediately.
    pub fn stop(&mut self) {
        let mut server = self.server.take().expect("the server is running");
        server.signal(Signal::INT);
        server.wait(STOP_TIMEOUT);
    }

    /// Stops the server immediately, without a checkpoint.
    pub fn crash(&mut self) {
        if let Some(mut server) = self.server.take() {
            // SIGKILL would leak shared memory.
            server.signal(Signal::QUIT);
            server.wait(STOP_TIMEOUT);
        }
    }

    /// Runs statements and returns their rows.
    #[track_caller]
    pub fn sql(&self, statements: &str) -> String {
        sql(&self.url(), statements)
    }

    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The PID of the postmaster.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.server.as_ref().expect("the server is running").id()
    }

    /// The URL of the `postgres` database.
    #[must_use]
    pub fn url(&self) -> String {
        format!("postgresql://app@127.0.0.1:{}/postgres", self.port)
    }

    fn data(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    fn name(&self) -> String {
        let name = self
            .directory
            .path()
            .file_name()
            .expect("the directory has a name");
        name.to_string_lossy().into_owned()
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        self.crash();
        let _ = fs::remove_file(std::env::temp_dir().join(format!("{}.log", self.name())));
    }
}

#[track_caller]
pub(crate) fn sql(url: &str, statements: &str) -> String {
    let mut psql = Command::new(programs::postgres("psql"));
    psql.args(["-XAtq", "-v", "ON_ERROR_STOP=1", url]);
    let mut psql = psql
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("psql can be started");
    psql.stdin
        .take()
        .expect("stdin is piped")
        .write_all(statements.as_bytes())
        .expect("psql reads its input");
    let output = psql.wait_with_output().expect("psql exits");
    assert!(output.status.success(), "{statements}");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}
