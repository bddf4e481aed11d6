//! Caches whether an event has a recipient, for monitors that routes cannot distinguish. Checking
//! thousands of monitors then takes milliseconds.

use std::collections::{BTreeMap, HashMap};

use vigilmon_model::assertion::LabelValue;
use vigilmon_model::id::ChannelId;
use vigilmon_model::matcher::{Matcher, Operator};
use vigilmon_model::monitor::Severity;

use crate::notify::label_matchers::Condition;
use crate::notify::routing::Routing;
use crate::notify::unheard::Watched;

pub(super) struct RoutingCache<'a> {
    routing: &'a Routing,
    /// The matchers of all routes, by label key.
    labels: HashMap<&'a str, KeyMatchers<'a>>,
    /// The indexes of the routes that list each monitor name.
    named: HashMap<&'a str, Vec<usize>>,
    pub(super) known: HashMap<Key, bool>,
}

/// The event, and every attribute by which routing can distinguish monitors.
#[derive(Eq, Hash, PartialEq)]
pub(super) struct Key {
    event: &'static str,
    severity: Severity,
    labels: Vec<usize>,
    named: Vec<usize>,
    notify: Vec<ChannelId>,
}

/// The distinct matchers of one label key, each with a number that is unique among all keys.
#[derive(Default)]
struct KeyMatchers<'a> {
    /// The equalities, by value.
    equal: HashMap<&'a str, usize>,
    /// The other matchers, each with its result for a missing label.
    others: Vec<(usize, &'a Condition, bool)>,
    /// The result of [`Self::distinguishing`] among `others`, by value.
    known: HashMap<String, Vec<usize>>,
}

impl KeyMatchers<'_> {
    /// Adds the matchers whose result for `value` differs from that for a missing label.
    fn distinguishing(&mut self, value: &str, numbers: &mut Vec<usize>) {
        let value = LabelValue::new(value);
        numbers.extend(self.equal.get(value.as_str()));
        if let Some(known) = self.known.get(value.as_str()) {
            numbers.extend(known);
        } else if !self.others.is_empty() {
            let others = self.others.iter();
            let differing =
                others.filter(|(_, it, if_missing)| it.holds(Some(&value)) != *if_missing);
            let differing = Vec::from_iter(differing.map(|(number, ..)| *number));
            numbers.extend(&differing);
            self.known.insert(value.as_str().to_owned(), differing);
        }
    }
}

impl<'a> RoutingCache<'a> {
    pub(super) fn of(routing: &'a Routing) -> Self {
        let mut conditions: BTreeMap<&Matcher, &Condition> = BTreeMap::new();
        let mut named: HashMap<&str, Vec<usize>> = HashMap::new();
        for (number, route) in routing.routes.values().enumerate() {
            conditions.extend(route.labels.conditions().iter().map(|it| (&it.matcher, it)));
            for name in &route.monitors {
                named.entry(name.as_str()).or_default().push(number);
            }
        }
        let mut labels: HashMap<&str, KeyMatchers<'_>> = HashMap::new();
        for (number, (matcher, condition)) in conditions.into_iter().enumerate() {
            let of_key = labels.entry(&matcher.key).or_default();
            if matcher.operator == Operator::Equal {
                of_key.equal.insert(&matcher.value, number);
            } else {
                of_key
                    .others
                    .push((number, condition, condition.holds(None)));
            }
        }
        Self {
            routing,
            labels,
            named,
            known: HashMap::new(),
        }
    }

    /// The result of `has_recipient`, which is called unless an equivalent monitor preceded this one.
    pub(super) fn get(
        &mut self,
        monitor: &Watched<'_>,
        event: &'static str,
        has_recipient: impl FnOnce(&Routing) -> bool,
    ) -> bool {
        let mut labels = Vec::new();
        for (key, value) in monitor.labels {
            if let Some(matchers) = self.labels.get_mut(key.as_str()) {
                matchers.distinguishing(value, &mut labels);
            }
        }
        let key = Key {
            event,
            severity: monitor.severity,
            labels,
            named: self
                .named
                .get(monitor.name.as_str())
                .cloned()
                .unwrap_or_default(),
            notify: monitor.notify.to_vec(),
        };
        let routing = self.routing;
        *self
            .known
            .entry(key)
            .or_insert_with(|| has_recipient(routing))
    }
}
