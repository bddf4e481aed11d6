use super::*;

fn heartbeat(name: &str) -> HeartbeatDraft {
    HeartbeatDraft {
        name: Some(name.to_owned()),
        every: Some(Duration::from_secs(90_000)),
        ..HeartbeatDraft::default()
    }
}

fn labels(team: &str) -> BTreeMap<String, String> {
    BTreeMap::from([("team".to_owned(), team.to_owned())])
}

/// The result of applying `desired` to an empty configuration.
fn after(desired: &Desired) -> Configuration {
    let nothing = Configuration::default();
    let first = planned(&nothing, desired).unwrap();
    nothing.with(&first)
}

fn with_heartbeats(heartbeats: Vec<HeartbeatDraft>) -> Desired {
    Desired {
        regions: vec![region("us-east")],
        channels: vec![mail("ops", "")],
        heartbeats,
        ..Desired::default()
    }
}

#[test]
fn a_new_heartbeat_gets_a_token_and_keeps_it() {
    let current = after(&with_heartbeats(vec![heartbeat("nightly")]));
    let first = current.heartbeats.values().next().unwrap();
    assert_eq!(first.tokens.len(), 1);

    let again = planned(&current, &with_heartbeats(vec![heartbeat("nightly")])).unwrap();
    assert!(again.is_empty());
    assert_eq!(again.unchanged, 3);

    let mut slower = heartbeat("nightly");
    slower.every = Some(Duration::from_secs(100_000));
    let changed = planned(&current, &with_heartbeats(vec![slower])).unwrap();
    let save = &changed.heartbeats[0];
    assert_eq!((save.after.id, save.after.version), (first.id, 2));
    assert_eq!(save.after.tokens, first.tokens);
}

#[test]
fn an_omitted_heartbeat_field_is_reset_to_its_default() {
    let mut strict = heartbeat("nightly");
    (strict.every, strict.cron) = (None, Some("0 2 * * *".to_owned()));
    strict.grace = Some(Duration::ZERO);
    strict.post_only = Some(true);
    let current = after(&with_heartbeats(vec![strict]));
    let plain = planned(&current, &with_heartbeats(vec![heartbeat("nightly")])).unwrap();
    let spec = &plain.heartbeats[0].after.spec;
    assert_eq!(spec.schedule.to_string(), "every 25h");
    assert_eq!(
        (spec.post_only, spec.grace),
        (false, Duration::from_mins(10))
    );
}

#[test]
fn references_between_routes_heartbeats_and_channels_resolve_in_any_order() {
    let mut nightly = heartbeat("nightly");
    nightly.notify = Some(vec!["ops".to_owned()]);
    let mut desired = with_heartbeats(vec![nightly]);
    desired.routes = vec![RouteDraft {
        monitors: vec!["nightly".to_owned()],
        ..route("all", "ops")
    }];
    let plan = planned(&Configuration::default(), &desired).unwrap();
    assert_eq!(plan.routes[0].after.monitors[0].as_str(), "nightly");
    let channel = plan.channels[0].after.id;
    assert_eq!(plan.heartbeats[0].after.spec.notify, [channel]);

    let current = Configuration::default().with(&plan);
    let id = plan.heartbeats[0].after.id.to_string();
    desired.routes[0].monitors = vec![id];
    assert!(
        planned(&current, &desired).unwrap().is_empty(),
        "a reference by ID also produces an empty plan"
    );
}

#[test]
fn no_heartbeat_has_the_name_of_a_monitor() {
    let both = Desired {
        monitors: vec![monitor("web"), monitor("api")],
        ..with_heartbeats(vec![heartbeat("api")])
    };
    let problems = planned(&Configuration::default(), &both).unwrap_err();
    let [problem] = problems.as_slice() else {
        panic!("{problems}");
    };
    assert_eq!(problem.field, "heartbeats[0].name");
    assert_eq!(problem.message, "`api` is already used by monitors[1]");

    let twice = with_heartbeats(vec![heartbeat("a"), heartbeat("a")]);
    let reported = fields(planned(&Configuration::default(), &twice));
    assert_eq!(reported, ["heartbeats[1].name"]);
}

#[test]
fn a_monitor_cannot_become_a_heartbeat_or_vice_versa() {
    let mut api = monitor("api");
    api.labels = Some(labels("web"));
    let current = after(&Desired {
        monitors: vec![api],
        ..with_heartbeats(vec![heartbeat("job")])
    });
    let mut swapped = Desired {
        monitors: vec![monitor("job")],
        ..with_heartbeats(vec![heartbeat("api")])
    };
    let problems = planned(&current, &swapped).unwrap_err();
    let reported: Vec<String> = problems
        .as_slice()
        .iter()
        .map(ToString::to_string)
        .collect();
    assert_eq!(
        reported,
        [
            "monitors[0].name: `job` is an existing heartbeat and cannot become a monitor; use a \
             different name, or remove the heartbeat first",
            "heartbeats[0].name: `api` is an existing monitor and cannot become a heartbeat; use \
             a different name, or remove the monitor first",
        ]
    );
    swapped.prune = Some(labels("web"));
    assert_eq!(
        fields(planned(&current, &swapped)).len(),
        2,
        "the swap is also rejected with pruning"
    );
}

#[test]
fn heartbeat_problems_are_reported_with_all_others() {
    let mut both = heartbeat("both");
    both.cron = Some("0 2 * * *".to_owned());
    let mut zone = heartbeat("zone");
    (zone.every, zone.cron) = (None, Some("99 * * * *".to_owned()));
    zone.notify = Some(vec!["nobody".to_owned()]);
    let mut desired = with_heartbeats(vec![both, heartbeat("a/b"), zone]);
    desired.routes = vec![RouteDraft {
        monitors: vec!["zone".to_owned(), "ghost".to_owned()],
        ..route("all", "ops")
    }];
    assert_eq!(
        fields(planned(&Configuration::default(), &desired)),
        [
            "heartbeats[0].cron",
            "heartbeats[1].name",
            "heartbeats[2].cron",
            "heartbeats[2].notify",
            "routes[0].monitor",
        ]
    );
}

#[test]
fn heartbeats_with_matching_labels_are_pruned_with_the_monitors() {
    let labelled = |name: &str, team: &str| HeartbeatDraft {
        labels: Some(labels(team)),
        ..heartbeat(name)
    };
    let mut web = monitor("web");
    web.labels = Some(labels("web"));
    let current = after(&Desired {
        monitors: vec![web],
        ..with_heartbeats(vec![
            labelled("a", "web"),
            labelled("b", "web"),
            labelled("c", "db"),
            heartbeat("d"),
        ])
    });
    let mut desired = with_heartbeats(vec![labelled("b", "web")]);
    desired.prune = Some(labels("web"));
    let plan = planned(&current, &desired).unwrap();
    let gone = plan.removed_heartbeats.iter();
    let gone: Vec<&str> = gone.map(|gone| gone.spec.name.as_str()).collect();
    assert_eq!((plan.removed_monitors.len(), gone), (1, vec!["a"]));

    desired.routes = vec![RouteDraft {
        monitors: vec!["a".to_owned()],
        ..route("all", "ops")
    }];
    assert_eq!(fields(planned(&current, &desired)), ["routes[0].monitor"]);
}

#[test]
fn a_new_name_for_a_pruned_target_or_schedule_is_rejected() {
    let file = |monitors: &[&str], heartbeats: &[&str]| {
        let monitors = monitors.iter().map(|name| MonitorDraft {
            labels: Some(labels("web")),
            ..monitor(name)
        });
        let heartbeats = heartbeats.iter().map(|name| HeartbeatDraft {
            labels: Some(labels("web")),
            ..heartbeat(name)
        });
        Desired {
            monitors: monitors.collect(),
            prune: Some(labels("web")),
            ..with_heartbeats(heartbeats.collect())
        }
    };
    let current = after(&file(&["api", "kept"], &["db backup", "sync"]));
    let mut renamed = file(&["kept", "api-prod"], &["dump", "sync"]);
    let problems = planned(&current, &renamed).unwrap_err();
    let reported = Vec::from_iter(problems.as_slice().iter().map(ToString::to_string));
    assert_eq!(
        reported,
        [
            "monitors[1].name: `api-prod` has the same target as `api`, which would be pruned with \
             its history and routes; to rename it, first run `vigilmon monitor edit api --rename \
             api-prod`; to replace it, first run `vigilmon monitor remove api`",
            "heartbeats[0].name: `dump` has the same schedule as `db backup`, which would be pruned \
             with its history and routes; to rename it, first run `vigilmon heartbeat edit \
             'db backup' --rename dump`; to replace it, first run `vigilmon heartbeat remove \
             'db backup'`",
        ]
    );

    // A copy replaces nothing, and neither does a stored object.
    let copies = file(&["api", "kept", "copy"], &["db backup", "sync", "dump"]);
    assert!(planned(&current, &copies).is_ok());
    let mut edited = file(&["kept"], &["sync"]);
    edited.monitors[0].severity = Some("warning".to_owned());
    edited.heartbeats[0].severity = Some("warning".to_owned());
    assert!(planned(&current, &edited).is_ok());

    renamed.monitors[1].invert = Some(true);
    renamed.heartbeats[0].every = Some(Duration::from_secs(3600));
    let plan = planned(&current, &renamed).unwrap();
    assert_eq!(
        (plan.removed_monitors.len(), plan.removed_heartbeats.len()),
        (1, 1)
    );
}

#[test]
fn a_new_heartbeat_needs_a_slug_that_is_unique_after_the_plan() {
    let old = HeartbeatDraft {
        labels: Some(labels("web")),
        ..heartbeat("db backup")
    };
    let current = after(&with_heartbeats(vec![old.clone()]));
    let mut desired = with_heartbeats(vec![
        heartbeat("db.backup"),
        heartbeat("x"),
        heartbeat("X"),
        HeartbeatDraft {
            severity: Some("foo".to_owned()),
            ..heartbeat("x.")
        },
        HeartbeatDraft {
            severity: Some("foo".to_owned()),
            ..heartbeat("a.b")
        },
        heartbeat("a b"),
    ]);
    let problems = planned(&current, &desired).unwrap_err();
    let reported = problems.as_slice().iter();
    let reported: Vec<(&str, &str)> = reported
        .map(|one| (one.field.as_str(), one.message.as_str()))
        .filter(|(field, _)| !field.ends_with("severity"))
        .collect();
    assert_eq!(
        reported[1..],
        [
            (
                "heartbeats[0].name",
                "`db.backup` has the same ping URL slug (`db-backup`) as heartbeat `db backup`"
            ),
            (
                "heartbeats[2].name",
                "`X` has the same ping URL slug (`x`) as heartbeat `x`"
            ),
            (
                "heartbeats[5].name",
                "`a b` has the same ping URL slug (`a-b`) as heartbeat `a.b`"
            ),
        ]
    );
    assert_eq!(
        reported[0].0, "heartbeats[3].name",
        "the invalid name is reported"
    );

    // A heartbeat that the same apply prunes frees its slug. Existing heartbeats keep theirs.
    let hourly = HeartbeatDraft {
        every: Some(Duration::from_secs(3600)),
        ..heartbeat("db.backup")
    };
    desired = with_heartbeats(vec![hourly.clone()]);
    desired.prune = Some(labels("web"));
    let plan = planned(&current, &desired).unwrap();
    assert_eq!(
        (plan.heartbeats.len(), plan.removed_heartbeats.len()),
        (1, 1)
    );
    let mut both = current.with(&plan);
    both.heartbeats.extend(current.heartbeats);
    let again = with_heartbeats(vec![hourly, old]);
    assert!(planned(&both, &again).unwrap().is_empty());
    let third = with_heartbeats(vec![heartbeat("DB backup")]);
    assert_eq!(fields(planned(&both, &third)), ["heartbeats[0].name"]);
}
