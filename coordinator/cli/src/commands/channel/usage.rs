//! Describes which routes, escalation steps, monitors, rotations and fallbacks use a channel.

use vigilmon_common::monitor::Severity;
use vigilmon_common::notify::channel::event;
use vigilmon_common::notify::exclusion::NOBODY;
use vigilmon_common::shell::shell_word;
use vigilmon_proto::v1;

use super::rotation;
use crate::client::Client;
use crate::failure::Failure;
use crate::format;

/// One sentence that lists the channel's uses, or explains the effect of having none.
pub(super) async fn of(channel: &v1::Channel, client: &Client) -> Result<String, Failure> {
    let (mut uses, channels) = read(channel, client).await?;
    // Overrides cost one request per rotation, so they are read only if nothing else is found.
    if uses.is_unrouted() && rotation::of(channel).is_none() {
        uses.overrides = overrides_to(channel, &channels, client).await?;
    }
    Ok(uses.sentence(channel))
}

/// The same for a channel that was just created, and therefore is in no override.
pub(super) async fn of_new(channel: &v1::Channel, client: &Client) -> Result<String, Failure> {
    let (uses, _) = read(channel, client).await?;
    Ok(uses.sentence(channel))
}

/// Returns the uses other than overrides, and all channels.
async fn read(channel: &v1::Channel, client: &Client) -> Result<(Uses, Vec<v1::Channel>), Failure> {
    let routes = super::super::route::all(client).await?;
    let monitors = super::super::monitor::all_with_channels(client).await?;
    let channels = super::all(client).await?;
    Ok((Uses::find(channel, &routes, &monitors, &channels), channels))
}

/// Describes each override that puts the channel on call, as `1 of primary`.
async fn overrides_to(
    channel: &v1::Channel,
    channels: &[v1::Channel],
    client: &Client,
) -> Result<Vec<String>, Failure> {
    let mut found = Vec::new();
    for one in channels.iter().filter(|it| rotation::of(it).is_some()) {
        let request = v1::ListOverridesRequest {
            project: client.project.clone(),
            r#ref: one.id.clone(),
        };
        let response = client.channels().list_overrides(request).await?;
        let overrides = response.into_inner().overrides.into_iter();
        let overrides = overrides.filter(|it| it.to.contains(&channel.name));
        found.extend(overrides.map(|it| format!("{} of {}", it.id, one.name)));
    }
    Ok(found)
}

/// The objects that refer to a channel.
struct Uses {
    /// Whether any route has a channel.
    has_routes: bool,
    has_exclusions: bool,
    /// Whether no system incident is left for the default channels.
    routes_system_incidents: bool,
    routes: Vec<String>,
    monitors: Vec<String>,
    rotations: Vec<String>,
    overrides: Vec<String>,
    fallback_for: Vec<String>,
}

impl Uses {
    fn find(
        channel: &v1::Channel,
        routes: &[v1::Route],
        monitors: &[v1::Monitor],
        channels: &[v1::Channel],
    ) -> Self {
        let is_it = |reference: &String| *reference == channel.name || *reference == channel.id;
        let monitors = monitors
            .iter()
            .filter(|one| one.spec.iter().any(|spec| spec.notify.iter().any(is_it)));
        let rotations = channels.iter().filter(|one| {
            rotation::of(one).is_some_and(|it| {
                let members = it.members.iter().flat_map(|member| member.split('+'));
                let mut used = members.chain([it.otherwise.as_str()]);
                used.any(|name| name == channel.name)
            })
        });
        let fallback_for = channels.iter().filter(|one| is_it(&one.fallback));
        let is_to_nobody = |route: &&v1::Route| {
            route.to == [NOBODY] && channels.iter().all(|it| it.name != NOBODY)
        };
        let exclusions = routes.iter().filter(is_to_nobody).count();
        Self {
            has_routes: routes.len() > exclusions,
            has_exclusions: exclusions > 0,
            routes_system_incidents: match_all_system_incidents(routes),
            routes: routes.iter().filter_map(|it| by_route(it, is_it)).collect(),
            monitors: monitors.map(|one| one.name.clone()).collect(),
            rotations: rotations.map(|one| one.name.clone()).collect(),
            overrides: Vec::new(),
            fallback_for: fallback_for.map(|one| one.name.clone()).collect(),
        }
    }

    /// The objects that send notifications to the channel, with their nouns.
    fn senders(&self) -> [(&'static str, &Vec<String>); 4] {
        [
            ("route", &self.routes),
            ("monitor", &self.monitors),
            ("rotation", &self.rotations),
            ("override", &self.overrides),
        ]
    }

    /// Whether routes exist, but nothing sends notifications to the channel.
    fn is_unrouted(&self) -> bool {
        self.has_routes && self.senders().iter().all(|(_, names)| names.is_empty())
    }

    fn sentence(&self, channel: &v1::Channel) -> String {
        let mut clauses = Vec::new();
        let is_report_only = channel.report.as_ref().is_some_and(v1::ChannelReport::only);
        let recipient = match rotation::of(channel) {
            Some(_) => "whoever is on call",
            None => channel.name.as_str(),
        };
        if !self.has_routes && !is_report_only && self.rotations.is_empty() {
            let (cause, exception) = match self.has_exclusions {
                true => ("no route has a channel yet", " or a route to nobody"),
                false => ("no routes exist yet", ""),
            };
            clauses.push(format!(
                "{cause}, so {recipient} is notified of system incidents, and of every \
                 outage unless the monitor has its own --notify list{exception}"
            ));
        }
        for (noun, names) in self.senders() {
            if !names.is_empty() {
                clauses.push(used_by(noun, names));
            }
        }
        if !self.fallback_for.is_empty() {
            clauses.push(format!("fallback for {}", self.fallback_for.join(", ")));
        }
        if is_report_only && clauses.is_empty() {
            clauses.push(format!("{} receives only reports", channel.name));
        }
        if !is_report_only && self.is_unrouted() {
            let subject = rotation::of(channel).map_or("it", |_| recipient);
            let effect = match (self.routes_system_incidents, self.fallback_for.is_empty()) {
                (true, true) => "it receives no notifications".to_owned(),
                (true, false) => "it receives no other notifications".to_owned(),
                (false, true) => format!("{subject} receives only unrouted system incidents"),
                (false, false) => "it otherwise receives only unrouted system incidents".to_owned(),
            };
            clauses.push(format!(
                "no route uses {0}, so {effect} until you add it to a route \
                 (`vigilmon route add NAME --to {1}`) or a monitor \
                 (`vigilmon monitor edit NAME --add-notify {1}`)",
                channel.name,
                shell_word(&channel.name)
            ));
        }
        if super::is_call(channel) {
            clauses.push("only critical incidents cause a call".to_owned());
        }
        clauses.join("; ")
    }
}

/// Whether some route matches a system incident of each severity. Such an incident has no monitor
/// and no labels.
fn match_all_system_incidents(routes: &[v1::Route]) -> bool {
    Severity::ALL.into_iter().all(|severity| {
        let severity = v1::Severity::from(severity).into();
        routes.iter().any(|route| {
            route.events.iter().any(|it| it == event::SYSTEM)
                && (route.severities.is_empty() || route.severities.contains(&severity))
                && route.monitors.is_empty()
                && route.labels.is_empty()
                && route.matchers.is_empty()
        })
    })
}

/// `used by route day`, or `used by routes day, night`.
fn used_by(noun: &str, names: &[String]) -> String {
    let plural = if names.len() == 1 { "" } else { "s" };
    format!("used by {noun}{plural} {}", names.join(", "))
}

/// Describes a route that uses the channel: `night`, or `night (after 5m)` for an escalation step.
fn by_route(route: &v1::Route, is_it: impl Fn(&String) -> bool) -> Option<String> {
    if route.to.iter().any(&is_it) {
        return Some(route.name.clone());
    }
    let step = route.then.iter().find(|step| step.to.iter().any(&is_it))?;
    let after = format::span_text(step.after.as_ref());
    Some(format!("{} (after {after})", route.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sentence(
        channel: &v1::Channel,
        routes: &[v1::Route],
        monitors: &[v1::Monitor],
        channels: &[v1::Channel],
    ) -> String {
        Uses::find(channel, routes, monitors, channels).sentence(channel)
    }

    fn channel(name: &str, fallback: &str) -> v1::Channel {
        v1::Channel {
            id: format!("id-of-{name}"),
            name: name.to_owned(),
            fallback: fallback.to_owned(),
            ..Default::default()
        }
    }

    fn route(name: &str, to: &str, then: &str) -> v1::Route {
        let step = v1::RouteStep {
            after: Some(prost_types::Duration {
                seconds: 300,
                nanos: 0,
            }),
            to: vec![then.to_owned()],
        };
        v1::Route {
            name: name.to_owned(),
            to: vec![to.to_owned()],
            then: vec![step],
            ..Default::default()
        }
    }

    #[test]
    fn routes_and_escalation_steps_are_listed() {
        let routes = [route("day", "ops", "boss"), route("night", "boss", "ops")];
        let clauses = sentence(&channel("ops", ""), &routes, &[], &[]);
        assert_eq!(clauses, "used by routes day, night (after 5m)");
    }

    #[test]
    fn monitors_and_fallbacks_are_listed() {
        let monitor = v1::Monitor {
            name: "api".to_owned(),
            spec: Some(v1::MonitorSpec {
                notify: vec!["ops".to_owned()],
                ..Default::default()
            }),
            ..Default::default()
        };
        let (ops, mail) = (channel("ops", ""), channel("mail", "ops"));
        let routes = [route("day", "mail", "boss")];
        let all = [mail, ops.clone()];
        assert_eq!(
            sentence(&ops, &routes, &[monitor], &all),
            "used by monitor api; fallback for mail"
        );
        let clauses = sentence(&ops, &routes, &[], &all);
        assert!(
            clauses.starts_with(
                "fallback for mail; no route uses ops, so it otherwise receives only unrouted system"
            ),
            "{clauses}"
        );
    }

    #[test]
    fn a_channel_of_a_rotation_needs_no_route() {
        let rotation = v1::RotationChannel {
            members: vec!["phone+ops".to_owned()],
            otherwise: "night".to_owned(),
            ..Default::default()
        };
        let all = [v1::Channel {
            kind: Some(v1::channel::Kind::Rotation(rotation)),
            ..channel("primary", "")
        }];
        for routes in [vec![], vec![route("day", "primary", "boss")]] {
            for name in ["ops", "night"] {
                let clauses = sentence(&channel(name, ""), &routes, &[], &all);
                assert_eq!(clauses, "used by rotation primary");
            }
        }
    }

    #[test]
    fn an_unused_channel_is_explained() {
        let ops = channel("ops", "");
        let clauses = sentence(&ops, &[route("day", "mail", "boss")], &[], &[]);
        assert!(
            clauses.starts_with("no route uses ops, so it receives only unrouted system incidents"),
            "{clauses}"
        );
        assert!(clauses.contains("--add-notify ops"), "{clauses}");
        let clauses = sentence(&ops, &[], &[], &[]);
        assert!(
            clauses.starts_with("no routes exist yet, so ops is notified"),
            "{clauses}"
        );
    }
}
