use super::*;
use crate::notify::route::RouteDraft;
use crate::silence::tests::silence_from_flags;

const NOW: Time = Time::from_secs(1_800_000_000);

struct AnyName;

impl RouteNames for AnyName {
    fn monitor(&self, reference: &str) -> Option<Name> {
        Name::parse(reference).ok()
    }

    fn channel(&self, _: &str) -> Option<ChannelId> {
        Some(channel(1))
    }
}

fn channel(number: u8) -> ChannelId {
    ChannelId::from_bytes([number; 16])
}

fn names(list: &str) -> Vec<Name> {
    list.split_whitespace()
        .map(|name| Name::parse(name).unwrap())
        .collect()
}

fn rename(from: &str, to: &str) -> Edit {
    Edit::Rename {
        from: names(from).remove(0),
        to: names(to).remove(0),
    }
}

fn remove(list: &str) -> Edit {
    let ids = (0..).map(|number| MonitorId::from_bytes([number; 16]));
    Edit::Remove(ids.zip(names(list)).collect())
}

fn follow(routes: Vec<&Route>, silences: &[Silence], edit: &Edit) -> Updates {
    let referrers = Referrers {
        routes,
        silences,
        status_pages: Vec::new(),
        monitors: Vec::new(),
        heartbeats: Vec::new(),
        exists: &|name| name.as_str() != "stale",
    };
    referrers.follow(edit, NOW)
}

#[test]
fn routes_and_silences_follow_edits_and_never_widen() {
    for (before, edit, after, note) in [
        ("a b", rename("a", "c"), "c b", ""),
        ("a stale", rename("a", "stale"), "stale", ""),
        ("stale", rename("a", "stale"), "stale", ""),
        ("", rename("a", "c"), "", ""),
        ("", remove("a"), "", ""),
        ("a b", remove("a"), "b", "no longer matches a"),
        ("a", remove("a"), "a", "matches nothing without a"),
        ("a a", remove("a"), "a a", "matches nothing"),
        ("a b", remove("a b"), "a b", "matches nothing without a, b"),
        ("a stale", remove("a"), "a stale", "matches nothing"),
    ] {
        let draft = RouteDraft {
            name: "pager".to_owned(),
            monitors: before.split_whitespace().map(str::to_owned).collect(),
            to: vec!["phone".to_owned()],
            ..RouteDraft::default()
        };
        let route = draft.check(&AnyName).unwrap();
        let mut silence = silence_from_flags("for=1h", NOW).unwrap();
        silence.monitors = names(before);

        let updates = follow(vec![&route], std::slice::from_ref(&silence), &edit);

        let updated = updates.routes.first().unwrap_or(&route);
        assert_eq!(updated.monitors, names(after), "{before}: {edit:?}");
        assert_eq!(updated.version, u64::from(before != after));
        assert_eq!(
            updates.silences.first().unwrap_or(&silence).monitors,
            names(after)
        );
        assert_eq!(updates.notes.len(), if note.is_empty() { 0 } else { 2 });
        assert!(
            updates.notes.iter().all(|text| text.contains(note)),
            "{updates:?}"
        );
    }
}

#[test]
fn a_silence_ends_with_its_last_channel() {
    let silences =
        [vec![], vec![channel(1), channel(2)], vec![channel(1)]].map(|channels| Silence {
            channels,
            ..silence_from_flags("for=1h", NOW).unwrap()
        });
    let updates = follow(Vec::new(), &silences, &Edit::RemoveChannel(channel(1)));
    let [narrowed, ended] = &updates.silences[..] else {
        panic!("{updates:?}");
    };
    assert_eq!(narrowed.channels, [channel(2)]);
    assert!(!narrowed.is_over(NOW));
    assert_eq!(ended.channels, [channel(1)]);
    assert!(ended.is_over(NOW));
}

#[test]
fn dependents_lose_removed_parents_with_one_warning_per_parent() {
    let id = |number| MonitorId::from_bytes([number; 16]);
    let heartbeat = |number: u8| {
        let draft = crate::heartbeat::HeartbeatDraft {
            name: Some(format!("h{number:02}")),
            every: Some(std::time::Duration::from_secs(60)),
            depends_on: Some(vec![id(0).to_string(), id(99).to_string()]),
            ..Default::default()
        };
        let spec = draft.check(&Default::default()).unwrap();
        let token = crate::heartbeat::PingToken {
            digest: [number; 32],
            sealed: Vec::new(),
            until: None,
        };
        Arc::new(Heartbeat::new(id(number), spec, token, NOW))
    };
    let heartbeats: Vec<_> = (1..=13).map(heartbeat).collect();
    let referrers = Referrers {
        routes: Vec::new(),
        silences: &[],
        status_pages: Vec::new(),
        monitors: Vec::new(),
        heartbeats: heartbeats.iter().collect(),
        exists: &|_| true,
    };
    let renamed = referrers.follow(&rename("router", "gateway"), NOW);
    assert!(renamed.heartbeats.is_empty());

    let updates = referrers.follow(&remove("router h01"), NOW);
    assert_eq!(updates.heartbeats.len(), 12);
    for saved in &updates.heartbeats {
        assert_eq!(saved.spec.depends_on, [id(99)]);
        assert_eq!(saved.version, 2);
    }
    assert_eq!(
        updates.warnings.into_values().collect::<Vec<_>>(),
        [
            "h02, h03, h04, h05, h06, h07, h08, h09, h10, h11 and 2 others no longer depend on router"
        ]
    );
}
