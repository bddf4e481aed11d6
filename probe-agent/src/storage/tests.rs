use std::assert_matches;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;

use vigilmon_model::id::{AgentId, MonitorId};
use vigilmon_model::identity::Place;
use vigilmon_model::monitor::{CheckHash, HttpSpec, Kind};
use vigilmon_model::outcome::Outcome;
use vigilmon_model::result::{CheckResult, Phases, Run};
use vigilmon_model::schedule::{Assignment, CheckSpec, CompactAssignment};
use vigilmon_model::session::agent::SavedAssignment;

use super::directory::{self, Directory, FILE_MAX};
use super::format::{self, ASSIGNMENT, InvalidFile, Now, RESULTS};
use super::*;

const MONITOR: MonitorId = MonitorId::from_bytes([1; 16]);

fn cipher(token: &str, name: &str) -> Cipher {
    Cipher::new(&Secret::new(token), &Name::parse(name).unwrap())
}

fn agent_cipher() -> Cipher {
    cipher("vta_1", "eu-1")
}

fn now(agent: i64, system: i64) -> Now {
    Now {
        agent: Time::from_secs(agent),
        system: Time::from_secs(system),
    }
}

fn assignment(last_contact: i64) -> SavedAssignment {
    let url = "https://api.example.org/?key=hunter2".parse().unwrap();
    SavedAssignment {
        monitors: vec![
            CompactAssignment::from(Assignment {
                project: 0,
                monitor: MONITOR,
                check_hash: CheckHash(2),
                spec_hash: 3,
                interval: Duration::from_secs(30),
                place: Place::ALONE,
                check: Arc::new(CheckSpec {
                    kind: Kind::Http(Box::new(HttpSpec::to(url))),
                    timeout: Duration::from_secs(10),
                    public_only: false,
                    invert: false,
                }),
            });
            2
        ],
        last_contact: Time::from_secs(last_contact),
        ttl: Duration::from_secs(3600),
    }
}

fn result(started: i64) -> CheckResult {
    CheckResult {
        monitor: MONITOR,
        agent: AgentId::from_bytes([0; 16]),
        run: Run::Slot(Time::from_secs(900)),
        check_hash: CheckHash(2),
        started: Time::from_secs(started),
        duration: Duration::from_millis(80),
        lateness: Duration::ZERO,
        outcome: Outcome::Up,
        phases: Phases::default(),
        observation: None,
        certificate: None,
        trace: None,
    }
}

fn sample() -> Vec<u8> {
    format::encode_assignment(assignment(900), &agent_cipher(), now(1000, 1000))
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

#[test]
fn ages_survive_a_restart_even_if_the_agents_clock_had_drifted() {
    // The system clock was set forward by 4000 seconds, and the agent is down for 50 seconds.
    let (written, read) = (now(1000, 5000), now(5050, 5050));
    let mut file = format::encode_assignment(assignment(900), &agent_cipher(), written);
    let restored = format::decode_assignment(&mut file, &agent_cipher(), read);
    assert_eq!(restored, Ok(assignment(4900)));
    let mut file = format::encode_results(&[result(900)], &agent_cipher(), written);
    let restored = format::decode_results(&mut file, &agent_cipher(), read);
    assert_eq!(restored, Ok(vec![result(4900)]));
}

#[test]
fn files_contain_no_plaintext_and_never_repeat_a_nonce() {
    let file = sample();
    assert!(!String::from_utf8_lossy(&file).contains("hunter2"));
    assert_ne!(file, sample());
}

#[test]
fn every_truncation_and_every_changed_byte_is_detected() {
    let decode =
        |mut file: Vec<u8>| format::decode_assignment(&mut file, &agent_cipher(), now(1000, 1000));
    let file = sample();
    assert!(decode(file.clone()).is_ok());
    for at in 0..file.len() {
        assert!(decode(file[..at].to_vec()).is_err(), "cut at {at}");
        let mut changed = file.clone();
        changed[at] ^= 1;
        assert!(decode(changed).is_err(), "changed at {at}");
    }
}

#[test]
fn a_file_is_bound_to_the_token_the_agent_name_and_its_own_name() {
    let now = now(1000, 1000);
    for other in [cipher("vta_2", "eu-1"), cipher("vta_1", "eu-2")] {
        let decoded = format::decode_assignment(&mut sample(), &other, now);
        assert_eq!(decoded, Err(InvalidFile::Authentication));
    }
    let renamed = format::decode_results(&mut sample(), &agent_cipher(), now);
    assert_eq!(renamed, Err(InvalidFile::Authentication));
}

#[test]
fn a_file_from_the_future_is_discarded_unless_the_clock_is_only_slightly_behind() {
    let decode = |at| format::decode_assignment(&mut sample(), &agent_cipher(), now(at, at));
    assert_eq!(decode(940), Ok(assignment(840)));
    assert_eq!(decode(939), Err(InvalidFile::Future));
}

#[test]
fn new_directories_and_files_are_private_and_a_leftover_write_is_replaced() {
    let parent = tempfile::tempdir().unwrap();
    let path = parent.path().join("new/data");
    let directory = Directory::open(&path).unwrap();
    fs::write(path.join(".results.tmp"), "interrupted").unwrap();
    directory.replace(RESULTS, Some(b"new")).unwrap();
    assert_eq!((mode(&path), mode(&path.join(RESULTS))), (0o700, 0o600));
    assert_eq!(directory.read(RESULTS).unwrap().unwrap(), b"new");
    directory.replace(RESULTS, None).unwrap();
    assert_eq!(directory.read(RESULTS).unwrap(), None);
    assert_eq!(
        fs::read_dir(&path).unwrap().count(),
        1,
        "the directory contains only the lock file"
    );
}

#[test]
fn an_existing_directory_keeps_its_mode_and_admits_one_agent_at_a_time() {
    let path = tempfile::tempdir().unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o770)).unwrap();
    let first = Directory::open(path.path()).unwrap();
    assert_eq!(mode(path.path()), 0o770);
    let error = Directory::open(path.path()).unwrap_err();
    assert!(directory::remedy(path.path(), &error).contains("its own --data"));
    drop(first);
    Directory::open(path.path()).unwrap();
}

#[test]
fn oversized_and_special_files_are_not_read() {
    let path = tempfile::tempdir().unwrap();
    let directory = Directory::open(path.path()).unwrap();
    let sparse = File::create(path.path().join(RESULTS)).unwrap();
    sparse.set_len(FILE_MAX + 1).unwrap();
    fs::create_dir(path.path().join(ASSIGNMENT)).unwrap();
    let error = |name| directory.read(name).unwrap_err().to_string();
    assert_eq!(error(RESULTS), "the file is larger than 128 MiB");
    assert_eq!(error(ASSIGNMENT), "not a regular file");
    for name in [RESULTS, ASSIGNMENT] {
        assert!(directory::is_invalid_file(
            &directory.read(name).unwrap_err()
        ));
    }
    assert!(directory.replace(ASSIGNMENT, Some(b"new")).is_err());
    assert!(!path.path().join(".assignment.tmp").exists());
}

#[test]
fn a_read_error_postpones_loading_instead_of_discarding_the_file() {
    let path = tempfile::tempdir().unwrap();
    let (file, intact) = (path.path().join(ASSIGNMENT), path.path().join("intact"));
    let clock = AgentClock::start(vigilmon_runtime::clock::SystemClock::shared());
    let secs = clock.system_time().as_millis() / 1000;
    fs::write(
        &intact,
        format::encode_assignment(assignment(secs), &agent_cipher(), now(secs, secs)),
    )
    .unwrap();
    // A regular file whose first byte cannot be read (EIO), even by root.
    std::os::unix::fs::symlink("/proc/self/mem", &file).unwrap();
    let (jobs, queue) = std::sync::mpsc::sync_channel(0);
    let (report, mut events) = mpsc::channel(QUEUE_MAX);
    let worker = Worker::new(path.path().to_owned(), clock);
    let thread = std::thread::spawn(move || worker.run(&agent_cipher(), &queue, &report));
    // A job ends the wait for the next attempt early.
    let wake = || {
        let (checkpoint, cipher) = (Checkpoint::Results(Vec::new()), agent_cipher());
        jobs.send(Job { checkpoint, cipher }).unwrap();
    };
    wake();
    assert!(events.try_recv().is_err());

    fs::rename(&intact, &file).unwrap();
    wake();
    let event = events.blocking_recv();
    assert_matches!(&event, Some(Event::Loaded(saved)) if saved.assignment.is_some());
    drop(jobs);
    thread.join().unwrap();
}
