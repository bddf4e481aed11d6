use std::collections::BTreeMap;
use std::os::unix::fs::{PermissionsExt, symlink};

use tempfile::TempDir;
use vigilmon_common::id::Epoch;
use vigilmon_runtime::clock::Clock;

use super::*;
use crate::history::month_of;
use crate::tables::Table;
use crate::tests::samples::{self, DAY_START};
use crate::{Change, DataDir, FORMAT, HistoryRecord, backup, keys, open};

const DAY: Duration = Duration::from_hours(24);
/// Low enough for a nearly full test machine.
const LITTLE: MinFree = MinFree::Bytes(1);

/// Starts on a Monday.
#[derive(Default)]
struct TestClock {
    elapsed: Mutex<Duration>,
    /// Added at each reading of the monotonic clock.
    drift: Mutex<Duration>,
}

impl Clock for TestClock {
    fn now(&self) -> Time {
        Time::parse_rfc3339("2027-01-04T12:00:00Z").unwrap() + *self.elapsed.lock()
    }

    fn monotonic(&self) -> Duration {
        let mut elapsed = self.elapsed.lock();
        *elapsed += *self.drift.lock();
        *elapsed
    }
}

struct Fixture {
    data: DataDir,
    keys: Keys,
    stores: Stores,
    clock: Arc<TestClock>,
    _directory: TempDir,
}

impl Fixture {
    async fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let data = DataDir::open(directory.path()).unwrap();
        let keys = Keys::open(data.path()).unwrap();
        let (epoch, seal) = (Epoch::from_bytes([1; 16]), Arc::new(keys.secret.clone()));
        let stores = open(&data, epoch, seal).await.unwrap().stores;
        let monitor = Change::PutMonitor(Box::new(samples::monitor(1)));
        stores.state.commit(vec![monitor]).await.unwrap();
        Self {
            data,
            keys,
            stores,
            clock: Arc::default(),
            _directory: directory,
        }
    }

    /// The backups of a new process.
    async fn restart(&self, min_free: MinFree) -> Arc<AutoBackups> {
        let backups = AutoBackups::new(self.data.path(), &self.keys, min_free, self.clock.clone());
        backups.discard_unfinished().await;
        backups
    }

    /// Skips this time, and returns the cause if the latest attempt has then failed.
    async fn daily(&self, backups: &Arc<AutoBackups>, after: Duration) -> Option<String> {
        *self.clock.elapsed.lock() += after;
        backups
            .write_daily(&self.stores, async { Ok(self.clock.now()) })
            .await;
        backups.status().failure.map(|it| it.cause)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.data.path().join(DIRECTORY).join(name)
    }

    fn files(&self) -> BTreeMap<String, Vec<u8>> {
        let entries = fs::read_dir(self.path("")).unwrap().map(Result::unwrap);
        entries
            .filter(|it| it.path().is_file())
            .map(|it| {
                (
                    it.file_name().into_string().unwrap(),
                    fs::read(it.path()).unwrap(),
                )
            })
            .collect()
    }

    /// The paths of the copies in `keys-ID`, sorted.
    fn own_keys(&self) -> Vec<PathBuf> {
        let entries = |path| fs::read_dir(path).unwrap().map(|it| it.unwrap().path());
        let directories = entries(self.path("")).filter(|it| it.is_dir());
        let mut keys = Vec::from_iter(directories.flat_map(entries));
        keys.sort();
        keys
    }

    fn created_at(&self, name: &str) -> Time {
        let (key, _) = secret::load(&self.path(secret::FILE)).unwrap();
        backup::read(&self.path(name), &key).unwrap().created_at
    }
}

fn small_disk<const FREE: u64>(directory: &Path) -> io::Result<DiskSpace> {
    let mut space = DiskSpace::measure(directory)?;
    (space.bytes.free, space.bytes.total) = (FREE, 5000);
    Ok(space)
}

#[tokio::test]
async fn a_small_disk_keeps_the_file_just_written_and_the_newest_other_daily_file() {
    let fixture = Fixture::start().await;
    let backups = fixture.restart(LITTLE).await;
    backups
        .write_before_upgrade(&fixture.stores, FORMAT - 1, true)
        .await;
    for _ in 0..7 {
        assert_eq!(fixture.daily(&backups, DAY).await, None);
    }
    fs::copy(
        fixture.path("monday.backup"),
        fixture.path("monday.backup~"),
    )
    .unwrap();
    fs::write(fixture.path("friday.backup"), "unreadable").unwrap();
    // It cannot be deleted as a file.
    fs::remove_file(fixture.path("wednesday.backup")).unwrap();
    fs::create_dir(fixture.path("wednesday.backup")).unwrap();

    // After the clock is set back, the new file is the oldest.
    *fixture.clock.elapsed.lock() = Duration::ZERO;
    let mut backups = fixture.restart(LITTLE).await;
    Arc::get_mut(&mut backups).unwrap().measure = small_disk::<5000>;
    assert_eq!(fixture.daily(&backups, Duration::ZERO).await, None);
    assert_eq!(fixture.created_at("monday.backup"), fixture.clock.now());
    assert_eq!(
        Vec::from_iter(fixture.files().into_keys()),
        [
            UPGRADE,
            "ca.key",
            "ca.pem",
            "monday.backup",
            "monday.backup~",
            "secret.key",
            "sunday.backup"
        ]
    );
}

#[tokio::test]
async fn a_large_backup_is_written_before_an_upgrade() {
    let fixture = Fixture::start().await;
    let mut backups = fixture.restart(LITTLE).await;
    Arc::get_mut(&mut backups).unwrap().measure = small_disk::<5000>;
    backups
        .write_before_upgrade(&fixture.stores, FORMAT - 1, true)
        .await;
    assert_eq!(backups.status().upgrade_failure.map(|it| it.cause), None);
    assert_eq!(fixture.created_at(UPGRADE), fixture.clock.now());
}

#[tokio::test]
async fn a_year_with_upgrades_leaves_nine_private_backups_and_the_keys() {
    let fixture = Fixture::start().await;
    let backups = fixture.restart(LITTLE).await;
    let mut upgrades = Vec::new();
    for day in 1..=364 {
        assert_eq!(fixture.daily(&backups, DAY).await, None);
        if day % 90 == 0 {
            backups
                .write_before_upgrade(&fixture.stores, FORMAT - 1, true)
                .await;
            upgrades.push(fixture.clock.now());
        }
    }
    let now = fixture.clock.now();
    assert_eq!(
        backups.status().newest,
        Some((now, fixture.path("monday.backup")))
    );
    assert_eq!(fixture.created_at("tuesday.backup"), now - DAY * 6);
    assert_eq!(
        [PREVIOUS_UPGRADE, UPGRADE].map(|it| fixture.created_at(it)),
        upgrades[2..]
    );
    let files = fixture.files();
    assert_eq!(files.len(), 9 + keys::FILES.len());
    let mode = |name: &str| fixture.path(name).metadata().unwrap().permissions().mode() & 0o777;
    assert!(mode("") == 0o700 && files.keys().all(|it| mode(it) == 0o600));
    let own_keys = fixture.own_keys();
    assert_eq!(own_keys.len(), keys::FILES.len());
    for key in own_keys {
        let modes = [key.parent().unwrap(), &key].map(|it| mode(it.to_str().unwrap()));
        assert_eq!(modes, [0o700, 0o600]);
    }
}

#[tokio::test]
async fn a_backup_omits_the_delivery_log_and_the_summaries() {
    let fixture = Fixture::start().await;
    let (history, now) = (&fixture.stores.history, DAY_START + DAY);
    let records = vec![
        HistoryRecord::Audit(samples::audit(1)),
        HistoryRecord::Delivery(samples::delivery(1, 1)),
    ];
    history.record(records).await.unwrap();
    let group = history.append(&[samples::up(1, 1, DAY_START)]).await;
    history.compact_results(group.unwrap(), now).await.unwrap();
    while history.summarize(now).await.unwrap() {}
    fixture.daily(&fixture.restart(LITTLE).await, DAY).await;

    let (into, epoch) = (tempfile::tempdir().unwrap(), Epoch::from_bytes([2; 16]));
    let read = backup::read(&fixture.path("tuesday.backup"), &fixture.keys.secret).unwrap();
    read.restore(into.path(), &[], epoch).unwrap();
    let (data, seal) = (
        DataDir::open(into.path()).unwrap(),
        Arc::new(fixture.keys.secret.clone()),
    );
    let restored = open(&data, epoch, seal).await.unwrap().stores;
    for table in [
        Table::Audit,
        Table::Deliveries,
        Table::Month(month_of(DAY_START)),
    ] {
        for (stores, expected) in [(&fixture.stores, true), (&restored, table == Table::Audit)] {
            let page = stores.history.page(table, Vec::new());
            assert_eq!(!page.await.unwrap().is_empty(), expected, "{table:?}");
        }
    }
}

#[tokio::test]
async fn a_file_is_replaced_unless_it_is_an_intact_backup_of_today() {
    let (fixture, hour) = (Fixture::start().await, DAY / 24);
    for (after, is_replaced) in [(Duration::ZERO, true), (hour, false), (DAY * 7 * 200, true)] {
        fixture.daily(&fixture.restart(LITTLE).await, after).await;
        assert_eq!(
            fixture.created_at("monday.backup") == fixture.clock.now(),
            is_replaced
        );
    }
    let whole = &fixture.files()["monday.backup"];
    fs::write(fixture.path("monday.backup"), &whole[..whole.len() - 1]).unwrap();
    let backups = fixture.restart(LITTLE).await;
    fixture.daily(&backups, hour).await;
    fixture.daily(&backups, hour).await;
    assert_eq!(
        fixture.created_at("monday.backup"),
        fixture.clock.now() - hour
    );
    fs::remove_dir_all(fixture.path("")).unwrap();
    fixture.daily(&backups, hour).await;
    assert_eq!(fixture.created_at("monday.backup"), fixture.clock.now());
}

#[tokio::test]
async fn a_failed_backup_changes_no_file_and_is_retried_on_the_next_day() {
    let fixture = Fixture::start().await;
    fixture
        .daily(&fixture.restart(LITTLE).await, Duration::ZERO)
        .await;
    let key = fixture.data.path().join(secret::FILE);
    let (original, other) = (fs::read(&key).unwrap(), secret::new_key_file());
    for (fault, cause) in [
        ("high threshold", "free space"),
        ("full disk", "free space"),
        ("killed", "previous attempt"),
        ("no key", "is missing"),
        ("other key", "not the key in use"),
        ("other copy", "differs"),
    ] {
        *fixture.clock.elapsed.lock() += DAY * 7;
        let (mut before, mut min_free) = (fixture.files(), LITTLE);
        match fault {
            "high threshold" => min_free = MinFree::Bytes(u64::MAX),
            "full disk" => {}
            "killed" => fs::write(fixture.path(DAILY_PARTIAL), "x").unwrap(),
            "no key" => fs::remove_file(&key).unwrap(),
            "other key" => fs::write(&key, &*other).unwrap(),
            _ => {
                fs::write(fixture.path(secret::FILE), &*other).unwrap();
                before = fixture.files();
            }
        }
        let mut backups = fixture.restart(min_free).await;
        let is_disk_small = fault == "full disk";
        if is_disk_small {
            Arc::get_mut(&mut backups).unwrap().measure = small_disk::<100>;
        }
        let failure = fixture.daily(&backups, Duration::ZERO).await.unwrap();
        assert!(failure.contains(cause), "{failure}");
        assert!(fixture.files() == before, "{fault}");
        assert_eq!(key.exists(), fault != "no key");

        for path in [&key, &fixture.path(secret::FILE)] {
            fs::write(path, &original).unwrap();
        }
        assert!(fixture.daily(&backups, DAY / 24).await.is_some());
        let next = fixture.daily(&backups, DAY).await;
        assert_eq!(
            next.is_none(),
            min_free == LITTLE && !is_disk_small,
            "{next:?}"
        );
        *fixture.clock.elapsed.lock() += DAY * 6 - DAY / 24;
    }
}

#[tokio::test]
async fn a_backup_that_a_restore_would_reject_for_its_key_fails() {
    let fixture = Fixture::start().await;
    let mut heartbeat = samples::heartbeat(2);
    heartbeat.tokens[0].sealed = secret::generate().0.seal(b"token");
    let changes = vec![
        Change::RemoveMonitor(samples::monitor_id(1)),
        Change::PutHeartbeat(Box::new(heartbeat)),
    ];
    fixture.stores.state.commit(changes).await.unwrap();
    let failure = fixture.daily(&fixture.restart(LITTLE).await, DAY).await;
    assert!(failure.unwrap().contains("decrypts none"));
}

#[tokio::test]
async fn a_canceled_backup_leaves_no_file() {
    let fixture = Fixture::start().await;
    let backups = fixture.restart(LITTLE).await;
    let (started, has_started) = tokio::sync::oneshot::channel();
    let checkpoint = async {
        started.send(fixture.files().len()).unwrap();
        std::future::pending().await
    };
    tokio::select! {
        () = backups.write_daily(&fixture.stores, checkpoint) => unreachable!(),
        files = has_started => assert_eq!(files, Ok(1)),
    }
    assert_eq!(fixture.files().len(), 0);
}

#[tokio::test]
async fn an_upgrade_without_a_backup_leaves_no_older_file_under_its_name() {
    for fault in ["killed", "slow", "repaired"] {
        let fixture = Fixture::start().await;
        let backups = fixture.restart(LITTLE).await;
        backups
            .write_before_upgrade(&fixture.stores, FORMAT - 2, true)
            .await;
        let mut expected = fixture.files();
        let first = expected.remove(UPGRADE).unwrap();
        expected.insert(PREVIOUS_UPGRADE.to_owned(), first);
        match fault {
            "killed" => fs::write(fixture.path(UPGRADE_PARTIAL), "x").unwrap(),
            "slow" => *fixture.clock.drift.lock() = UPGRADE_TIMEOUT * 2,
            _ => {}
        }
        backups
            .write_before_upgrade(&fixture.stores, FORMAT - 1, fault != "repaired")
            .await;
        assert!(fixture.files() == expected, "{fault}");
        fixture.daily(&backups, DAY).await;
        assert!(backups.status().upgrade_failure.is_some(), "{fault}");
    }
}

#[tokio::test]
async fn keys_that_are_kept_apart_from_the_data_are_not_copied() {
    let (mut fixture, elsewhere) = (Fixture::start().await, tempfile::tempdir().unwrap());
    let link = fixture.data.path().join(secret::FILE);
    fs::rename(&link, elsewhere.path().join(secret::FILE)).unwrap();
    symlink(elsewhere.path().join(secret::FILE), &link).unwrap();
    for expected in [
        &["ca.key", "ca.pem", "monday.backup"][..],
        &["monday.backup"],
    ] {
        fixture
            .daily(&fixture.restart(LITTLE).await, Duration::ZERO)
            .await;
        assert_eq!(Vec::from_iter(fixture.files().into_keys()), expected);
        let keys = expected.len() - 1;
        assert_eq!(fixture.own_keys().len(), keys);
        let entries = fs::read_dir(fixture.path("")).unwrap().count();
        assert_eq!(entries, expected.len() + usize::from(keys > 0));
        fs::remove_dir_all(fixture.path("")).unwrap();
        fixture.keys = Keys::open(elsewhere.path()).unwrap();
    }
}
