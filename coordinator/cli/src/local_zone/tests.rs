use std::os::unix::fs::symlink;

use tempfile::TempDir;

use super::*;

const BERLIN: &str = "CET-1CEST,M3.5.0,M10.5.0/3";

/// A TZif file without transitions, whose footer has this POSIX rule.
fn tzif(rule: &str) -> Vec<u8> {
    let mut block = b"TZif2".to_vec();
    block.extend([0; 15]);
    block.extend(
        [0_u32, 0, 0, 0, 1, 4]
            .into_iter()
            .flat_map(u32::to_be_bytes),
    );
    block.extend(b"\0\0\0\0\0\0UTC\0");
    [&block[..], &block, b"\n", rule.as_bytes(), b"\n"].concat()
}

struct System(TempDir);

impl System {
    fn new() -> Self {
        let root = TempDir::new().unwrap();
        fs::create_dir(root.path().join("etc")).unwrap();
        Self(root)
    }

    fn file(self, path: &str, contents: impl AsRef<[u8]>) -> Self {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, contents).unwrap();
        self
    }

    fn linked_to(self, name: &str) -> Self {
        let target = format!("../{ZONEINFO}/{name}");
        symlink(target, self.0.path().join("etc/localtime")).unwrap();
        self
    }

    /// The zone's name and its offset in July, or the error.
    fn zone(&self, variable: Option<&str>) -> String {
        let july = "2027-07-01T00:00Z".parse().unwrap();
        match detect(variable, self.0.path(), july) {
            Ok(zone) => format!(
                "{} {}",
                name_of(&zone).unwrap_or("unnamed"),
                zone.to_offset(july)
            ),
            Err(error) => error,
        }
    }
}

#[test]
fn the_variable_can_be_a_name_a_rule_or_a_path() {
    let system = System::new()
        .file("usr/share/zoneinfo/Europe/Berlin", tzif(BERLIN))
        .file("copy", tzif("JST-9"))
        .linked_to("Europe/Berlin");
    let root = system.0.path().display();
    for (variable, expected) in [
        ("Asia/Tokyo", "Asia/Tokyo +09"),
        (":Asia/Tokyo", "Asia/Tokyo +09"),
        ("posix/Asia/Tokyo", "Asia/Tokyo +09"),
        ("", "UTC +00"),
        ("UTC0", "UTC +00"),
        ("JST-9", "unnamed +09"),
        ("<+0545>-5:45", "unnamed +05:45"),
        (BERLIN, "unnamed +02"),
        (&format!(":{root}/etc/localtime"), "Europe/Berlin +02"),
        (
            &format!("{root}/{ZONEINFO}/Europe/Berlin"),
            "Europe/Berlin +02",
        ),
        (&format!("{root}/copy"), "unnamed +09"),
        (
            "Mars/Base",
            "TZ=Mars/Base is not a time zone name, rule or file",
        ),
    ] {
        assert_eq!(system.zone(Some(variable)), expected, "{variable}");
    }
}

#[test]
fn a_copied_file_is_identified_by_etc_timezone_or_by_its_original() {
    let copied = || System::new().file("etc/localtime", tzif(BERLIN));
    assert_eq!(copied().zone(None), "unnamed +02");
    let configured = copied().file("etc/timezone", "Europe/Paris\n");
    assert_eq!(configured.zone(None), "Europe/Paris +02");
    let with_database = copied()
        .file(
            "usr/share/zoneinfo/zone1970.tab",
            "# zones\nDE\t+5230+01322\tEurope/Berlin\n",
        )
        .file("usr/share/zoneinfo/Europe/Berlin", tzif(BERLIN));
    assert_eq!(with_database.zone(None), "Europe/Berlin +02");
}

#[test]
fn a_name_that_contradicts_the_file_is_not_used() {
    let mounted = System::new()
        .file("usr/share/zoneinfo/Etc/UTC", tzif(BERLIN))
        .file("etc/timezone", "Etc/UTC\n")
        .linked_to("Etc/UTC");
    assert_eq!(mounted.zone(None), "unnamed +02");
}

#[test]
fn a_system_without_zone_files_uses_the_configured_name_or_utc() {
    assert_eq!(System::new().zone(None), "UTC +00");
    let configured = System::new().file("etc/timezone", "Asia/Tokyo\n");
    assert_eq!(configured.zone(None), "Asia/Tokyo +09");
    assert_eq!(
        System::new().linked_to("Asia/Tokyo").zone(None),
        "Asia/Tokyo +09"
    );
    let corrupt = System::new().file("etc/localtime", "text");
    assert_eq!(
        corrupt.zone(None),
        "/etc/localtime is not a valid time zone file"
    );
}
