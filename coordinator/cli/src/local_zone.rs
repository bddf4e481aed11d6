//! Determines the user's time zone from `TZ`, `/etc/localtime` and `/etc/timezone`.
//!
//! The rules of a zone are enough to convert a time. A recurring schedule is evaluated by the
//! coordinator and needs the zone's IANA name, which a POSIX rule or a copied file does not contain.

use std::fs;
use std::io::Read;
use std::path::Path;
use std::sync::LazyLock;

use jiff::tz::{TimeZone, TimeZoneDatabase};
use jiff::{SignedDuration, Timestamp};

use crate::failure::Failure;
use crate::format;

/// The value of `--tz` that selects the local time zone.
pub(crate) const LOCAL: &str = "local";

const HINT: &str = "specify the time zone with --tz, such as --tz Europe/Berlin or --tz UTC";
const ZONEINFO: &str = "usr/share/zoneinfo";
/// Far more than any zone file. `TZ` can name any file, including an endless one.
const FILE_MAX: u64 = 1024 * 1024;
/// More than a year, so that a comparison covers every daylight saving time change.
const HOURS_COMPARED: i64 = 400 * 24;

/// The local time zone. It has an IANA name if one can be determined.
pub(crate) fn get() -> Result<TimeZone, Failure> {
    let variable = std::env::var_os("TZ");
    let variable = variable.as_ref().map(|text| text.to_string_lossy());
    detect(variable.as_deref(), Path::new("/"), now()).map_err(|cause| {
        Failure::usage(
            format!("cannot determine the local time zone: {cause}"),
            HINT,
        )
    })
}

/// The zone of the times in text output. Times are labeled, so UTC is a safe fallback.
pub(crate) fn for_display() -> &'static TimeZone {
    static ZONE: LazyLock<TimeZone> = LazyLock::new(|| {
        // Unit tests must not depend on the machine's zone.
        let local = get().ok().filter(|_| !cfg!(test));
        local.unwrap_or(TimeZone::UTC)
    });
    &ZONE
}

/// How table headers refer to the zone of [`for_display`]. An abbreviation such as `EST` would be
/// wrong for half of the year.
pub(crate) fn label() -> &'static str {
    static IS_LOCAL: LazyLock<bool> = LazyLock::new(|| !cfg!(test) && differs_from_utc());
    if *IS_LOCAL { LOCAL } else { "UTC" }
}

/// The IANA name of the local time zone, for a setting that is stored.
pub(crate) fn name() -> Result<String, Failure> {
    let zone = get()?;
    let message = "an IANA time zone name is required, but the local time zone has none";
    let name = name_of(&zone).map(str::to_owned);
    name.ok_or_else(|| Failure::usage(message, HINT))
}

/// The IANA name of a zone that [`get`] returned. A zone from an unidentified file has an empty name.
pub(crate) fn name_of(zone: &TimeZone) -> Option<&str> {
    zone.iana_name().filter(|name| !name.is_empty())
}

/// Whether local time is known to differ from UTC during the coming year.
pub(crate) fn differs_from_utc() -> bool {
    get().is_ok_and(|zone| !have_same_offsets(&zone, &TimeZone::UTC, now()))
}

fn now() -> Timestamp {
    Timestamp::from_millisecond(format::now().as_millis()).unwrap_or_default()
}

/// `variable` is the value of `TZ`, and `root` is the root of the file system.
fn detect(variable: Option<&str>, root: &Path, now: Timestamp) -> Result<TimeZone, String> {
    let Some(variable) = variable else {
        let path = root.join("etc/localtime");
        if path.symlink_metadata().is_err() {
            // Without any configuration, the C library uses UTC too.
            return Ok(configured(root).unwrap_or(TimeZone::UTC));
        }
        let zone = from_file(&path, root, now);
        return zone.ok_or_else(|| "/etc/localtime is not a valid time zone file".to_owned());
    };
    let text = variable.trim_prefix(':');
    if text.is_empty() {
        return Ok(TimeZone::UTC);
    }
    let from_rule = || {
        let zone = TimeZone::posix(text).ok()?;
        let is_utc = have_same_offsets(&zone, &TimeZone::UTC, now);
        Some(if is_utc { TimeZone::UTC } else { zone })
    };
    // An absolute path replaces the directory.
    let from_path = || from_file(&root.join(ZONEINFO).join(text), root, now);
    let zone = named(text).or_else(from_rule).or_else(from_path);
    zone.ok_or_else(|| {
        let variable = variable.escape_debug();
        format!("TZ={variable} is not a time zone name, rule or file")
    })
}

/// Uses the bundled database, because a file that is mounted over `/etc/localtime` in a container
/// replaces the target of that link in the system's database.
fn named(name: &str) -> Option<TimeZone> {
    let name = name
        .trim_start_matches("posix/")
        .trim_start_matches("right/");
    let zone = TimeZoneDatabase::bundled().get(name).ok();
    zone.filter(|zone| zone.iana_name().is_some())
}

fn configured(root: &Path) -> Option<TimeZone> {
    let text = String::from_utf8(read(&root.join("etc/timezone"))?).ok()?;
    named(text.lines().next()?.trim())
}

/// The zone in a TZif file. A name is used only if its rules agree with the contents of the file.
fn from_file(path: &Path, root: &Path, now: Timestamp) -> Option<TimeZone> {
    let paths = [
        Some(path.to_owned()),
        fs::read_link(path).ok(),
        fs::canonicalize(path).ok(),
    ];
    let by_path = paths.iter().flatten().find_map(|path| {
        let (_, name) = path.to_str()?.rsplit_once("zoneinfo/")?;
        named(name)
    });
    // A link still identifies the zone if the system has no time zone database.
    let Some(contents) = read(path) else {
        return by_path;
    };
    let rules = TimeZone::tzif("", &contents).ok()?;
    let agrees = |zone: &TimeZone| have_same_offsets(zone, &rules, now);
    let zone = by_path
        .filter(agrees)
        .or_else(|| configured(root).filter(agrees))
        .or_else(|| Some(TimeZone::UTC).filter(agrees))
        .or_else(|| original(&contents, root).filter(agrees));
    Some(zone.unwrap_or(rules))
}

/// The zone in the system's database that a file is a copy of.
fn original(contents: &[u8], root: &Path) -> Option<TimeZone> {
    let directory = root.join(ZONEINFO);
    let table = String::from_utf8(read(&directory.join("zone1970.tab"))?).ok()?;
    let rows = table.lines().filter(|line| !line.starts_with('#'));
    let mut names = rows.filter_map(|row| row.split('\t').nth(2));
    named(names.find(|name| read(&directory.join(name)).as_deref() == Some(contents))?)
}

fn have_same_offsets(one: &TimeZone, other: &TimeZone, now: Timestamp) -> bool {
    let hours = (0..HOURS_COMPARED).map(SignedDuration::from_hours);
    let mut times = hours.filter_map(|hours| now.checked_add(hours).ok());
    times.all(|time| one.to_offset(time) == other.to_offset(time))
}

fn read(path: &Path) -> Option<Vec<u8>> {
    let mut contents = Vec::new();
    let file = fs::File::open(path).ok()?;
    file.take(FILE_MAX).read_to_end(&mut contents).ok()?;
    Some(contents)
}

#[cfg(test)]
mod tests;
