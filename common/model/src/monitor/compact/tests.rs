use super::*;
use crate::monitor::draft::ValidationContext;
use crate::monitor::{HttpDraft, HttpSpec, KindDraft, MonitorDraft, TcpDraft};
use crate::redact::Secret;

fn monitor(name: &str, kind: Kind) -> Monitor {
    let regions = vec![Region::parse("eu-west").unwrap()];
    let mut spec = MonitorSpec::new(Name::parse(name).unwrap(), kind, regions);
    spec.labels.insert("team".to_owned(), "compact".to_owned());
    spec.depends_on.push(MonitorId::from_bytes([2; 16]));
    Monitor::new(MonitorId::from_bytes([1; 16]), spec, Time::from_secs(5))
}

fn http(url: &str, token: &str) -> Kind {
    let mut http = HttpSpec::to(url.parse().unwrap());
    http.bearer = Some(Secret::new(token));
    Kind::Http(Box::new(http))
}

fn validated(kind: KindDraft) -> Kind {
    let draft = MonitorDraft {
        name: Some("api".to_owned()),
        kind: Some(kind),
        regions: Some(vec!["eu-west".to_owned()]),
        ..MonitorDraft::default()
    };
    draft.check(&ValidationContext::default()).unwrap().kind
}

#[test]
fn a_compact_monitor_has_the_properties_of_the_original() {
    let web = HttpDraft {
        url: Some("https://api.example.com/health?key=hunter2".to_owned()),
        ..HttpDraft::default()
    };
    let tcp = TcpDraft {
        address: Some("db.example.com:5432".to_owned()),
        ..TcpDraft::default()
    };
    for kind in [validated(web.into()), validated(tcp.into())] {
        let mut full = monitor("api", kind);
        (full.paused, full.version, full.spec.invert) = (true, 7, true);
        let compact = CompactMonitor::from(&full);
        assert_eq!(compact.expand(), full);
        let (ours, theirs) = (&compact.spec, &full.spec);
        assert_eq!(ours.check_hash(), theirs.check_hash());
        assert_eq!(ours.kind.as_str(), theirs.kind.as_str());
        assert_eq!(ours.kind.host(), theirs.kind.host());
        assert_eq!(ours.kind.target(), theirs.kind.target());
        let missing = missing_capability(&theirs.kind, theirs.invert, false, &[]);
        assert_eq!(ours.missing_capability(false, &[]), missing);
        assert!(!format!("{compact:?}").contains("hunter2"));
    }
}

#[test]
fn monitors_share_only_the_parts_that_are_equal() {
    let all = [
        monitor("a", http("https://a.example.com/", "one")),
        monitor("b", http("https://b.example.com/", "one")),
        monitor("c", http("https://a.example.com/", "two")),
    ];
    let compact = all.each_ref().map(CompactMonitor::from);
    let [a, b, c] = compact.each_ref().map(|it| &it.spec);
    assert!(Arc::ptr_eq(&a.labels, &b.labels) && Arc::ptr_eq(&a.settings, &b.settings));
    assert!(Arc::ptr_eq(&a.kind.template, &b.kind.template));
    assert!(!Arc::ptr_eq(&a.kind.template, &c.kind.template));
    assert_eq!(compact.each_ref().map(CompactMonitor::expand), all);
}
