//! Loads the system's DNS configuration: name servers, search list and hosts file.
//!
//! Like the system resolver, the agent reloads both files when they change, for example after a new
//! DHCP lease or VPN connection. It polls them at most once per second.

use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use hickory_proto::rr::Name;
use parking_lot::Mutex;
use resolv_conf::Config as ResolvConf;
use tracing::{info, warn};
use vigilmon_runtime::clock::Stopwatch;

use super::files::{self, Hosts};
use super::name_server::NameServer;

/// The maximum number of name servers used. The system resolver uses three.
const SERVERS_MAX: usize = 8;
/// The maximum number of search domains used.
const SEARCH_MAX: usize = 32;
/// glibc caps `options ndots` at this value.
const NDOTS_MAX: usize = 15;
/// The read limit for each file, in bytes. Ad-blocking hosts files reach several megabytes.
const FILE_MAX: u64 = 32 * 1024 * 1024;

/// The configuration files and the resolver's timing.
#[derive(Clone, Debug)]
pub(super) struct Source {
    pub(super) resolv_conf: PathBuf,
    pub(super) hosts: PathBuf,
    /// The port of all name servers, which `resolv.conf` does not specify.
    pub(super) port: u16,
    /// How long the search waits for one query to one name server.
    pub(super) query_timeout: Duration,
    /// How long to wait for late answers, from the start of the lookup or of its last completed query.
    pub(super) late_answers: Duration,
    /// How long to wait for a name server before also querying the next.
    pub(super) next_server: Duration,
    /// The minimum interval between polls of the files.
    pub(super) poll_interval: Duration,
}

impl Default for Source {
    fn default() -> Self {
        Self {
            resolv_conf: "/etc/resolv.conf".into(),
            hosts: "/etc/hosts".into(),
            port: 53,
            query_timeout: Duration::from_secs(4),
            late_answers: Duration::from_secs(10),
            next_server: Duration::from_secs(1),
            poll_interval: Duration::from_secs(1),
        }
    }
}

/// A file's modification time and size, used to detect changes.
type Version = Option<(Option<SystemTime>, u64)>;

impl Source {
    fn versions(&self) -> [Version; 2] {
        [&self.resolv_conf, &self.hosts].map(|path| {
            let metadata = fs::metadata(path).ok()?;
            Some((metadata.modified().ok(), metadata.len()))
        })
    }
}

/// The system's DNS configuration, and the time since its files were polled for changes.
#[derive(Debug)]
pub(super) struct System(Mutex<(Arc<DnsConfig>, Stopwatch)>);

impl System {
    pub(super) fn read(source: Source) -> Self {
        let names = DnsConfig::read(source);
        names.warn_if_unusable();
        Self(Mutex::new((Arc::new(names), Stopwatch::start())))
    }

    /// The current configuration, reloaded if a file has changed.
    pub(super) async fn names(&self) -> Arc<DnsConfig> {
        let (source, versions) = {
            let (names, since_poll) = &mut *self.0.lock();
            if since_poll.elapsed() < names.source.poll_interval {
                return Arc::clone(names);
            }
            *since_poll = Stopwatch::start();
            (names.source.clone(), names.versions)
        };
        // Large files must not block other checks. The versions stay equal while a file is unreadable.
        if source.versions() != versions
            && let Ok(read) = tokio::task::spawn_blocking(|| DnsConfig::read(source)).await
            && read.versions != versions
        {
            read.warn_if_unusable();
            let servers = read.servers.len();
            info!(servers, "system DNS configuration changed");
            self.0.lock().0 = Arc::new(read);
        }
        Arc::clone(&self.0.lock().0)
    }
}

/// A snapshot of the DNS configuration.
#[derive(Debug)]
pub(super) struct DnsConfig {
    versions: [Version; 2],
    /// In file order. May be empty.
    pub(super) servers: Vec<NameServer>,
    pub(super) source: Source,
    search: Vec<Name>,
    /// A name with fewer dots is looked for in the search list first.
    ndots: usize,
    pub(super) hosts: Hosts,
}

impl DnsConfig {
    fn read(source: Source) -> Self {
        // Record the versions first, so that the next poll detects a concurrent change.
        let mut versions = source.versions();
        let text = content(&source.resolv_conf, &mut versions[0]);
        let (conf, _) = ResolvConf::parse_with_errors(text.as_bytes());
        let addresses = files::name_servers(&text, source.port).take(SERVERS_MAX);
        let servers = addresses.map(|it| NameServer::new(it, conf.edns0));
        let mut search: Vec<Name> = Vec::new();
        let domains = conf.get_last_search_or_domain().map(ToOwned::to_owned);
        let mut domains: Vec<String> = domains.take(SEARCH_MAX).collect();
        // As in glibc, the domain of the machine's hostname is only the default.
        if domains.is_empty() {
            domains.extend(conf.get_system_domain());
        }
        for domain in domains {
            let domain = Name::from_str_relaxed(&domain).ok();
            search.extend(domain.filter(|domain| !domain.is_root() && !search.contains(domain)));
        }
        let hosts = files::hosts(&content(&source.hosts, &mut versions[1]));
        Self {
            versions,
            servers: servers.collect(),
            source,
            search,
            ndots: usize::try_from(conf.ndots).map_or(NDOTS_MAX, |ndots| ndots.min(NDOTS_MAX)),
            hosts,
        }
    }

    fn warn_if_unusable(&self) {
        if self.servers.is_empty() {
            let path = self.source.resolv_conf.display();
            warn!(%path, "no DNS server is configured, hostnames will not resolve");
        }
    }

    /// The fully qualified names to try, in order.
    pub(super) fn candidates(&self, name: &Name) -> Vec<Name> {
        let mut literal = name.clone();
        literal.set_fqdn(true);
        if name.is_fqdn() {
            return vec![literal];
        }
        let below = |domain: &Name| {
            let mut below = name.clone().append_domain(domain).ok()?;
            below.set_fqdn(true);
            Some(below)
        };
        let mut names: Vec<Name> = self.search.iter().filter_map(below).collect();
        let dots = usize::from(name.num_labels()).saturating_sub(1);
        let index = if dots >= self.ndots { 0 } else { names.len() };
        names.insert(index, literal);
        names
    }
}

/// A file's content. If it cannot be read, its version is cleared, so that the next poll tries again.
fn content(path: &Path, version: &mut Version) -> String {
    let mut content = Vec::new();
    let read = File::open(path).and_then(|file| file.take(FILE_MAX).read_to_end(&mut content));
    if read.is_err() {
        *version = None;
    }
    String::from_utf8_lossy(&content).replace('\u{feff}', "")
}
