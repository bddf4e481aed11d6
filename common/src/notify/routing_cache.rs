//! Caches whether an event has a recipient, for monitors that routes cannot distinguish. Checking
//! thousands of monitors then takes milliseconds.

use std::collections::{BTreeMap, HashMap};

use vigilmon_model::assertion::{LabelPatternSet, LabelValue};
use vigilmon_model::id::ChannelId;
use vigilmon_model::matcher::{Matcher, Operator};
use vigilmon_model::monitor::Severity;

use crate::notify::label_matchers::Condition;
use crate::notify::routing::Routing;
use crate::notify::unrouted::Watched;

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
    labels: Vec<ValueClass>,
    named: Vec<usize>,
    notify: Vec<ChannelId>,
}

/// Values of one class have the same result for every matcher of their key.
#[derive(Eq, Hash, PartialEq)]
struct ValueClass {
    key: usize,
    /// The index of the literal that it equals.
    literal: Option<usize>,
    /// The indexes of the expressions that match it.
    patterns: Vec<usize>,
}

/// The distinct matchers of one label key.
struct KeyMatchers<'a> {
    number: usize,
    /// An index for each value of `=` and `!=`.
    literals: HashMap<&'a str, usize>,
    /// `None` if all matchers are equalities.
    patterns: Option<LabelPatternSet<'a>>,
    /// The matches of `patterns`, by value.
    known: HashMap<String, Vec<usize>>,
}

impl<'a> KeyMatchers<'a> {
    fn new(number: usize, conditions: &[&'a Condition]) -> Self {
        let matchers = conditions.iter().map(|it| &it.matcher);
        let literals = matchers.clone().filter(|it| !it.operator.is_regex());
        let has_others = matchers.clone().any(|it| it.operator != Operator::Equal);
        let patterns = conditions.iter().filter_map(|it| it.pattern.as_ref());
        Self {
            number,
            literals: literals.map(|it| it.value.as_str()).zip(0..).collect(),
            patterns: has_others.then(|| LabelPatternSet::new(patterns.collect())),
            known: HashMap::new(),
        }
    }

    /// `None` if the value is equivalent to a missing label.
    fn classify(&mut self, value: &str) -> Option<ValueClass> {
        let value = LabelValue::new(value);
        let literal = self.literals.get(value.as_str()).copied();
        let patterns = self.patterns.as_ref().map(|set| {
            let known = self.known.entry(value.as_str().to_owned());
            known.or_insert_with(|| set.matches(&value)).clone()
        });
        (literal.is_some() || patterns.is_some()).then(|| ValueClass {
            key: self.number,
            literal,
            patterns: patterns.unwrap_or_default(),
        })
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
        let conditions = Vec::from_iter(conditions.into_values());
        let by_key = conditions.chunk_by(|a, b| a.matcher.key == b.matcher.key);
        let labels = by_key.enumerate().map(|(number, of_key)| {
            (
                of_key[0].matcher.key.as_str(),
                KeyMatchers::new(number, of_key),
            )
        });
        Self {
            routing,
            labels: labels.collect(),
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
        let labels = monitor.labels.iter();
        let labels =
            labels.filter_map(|(key, value)| self.labels.get_mut(key.as_str())?.classify(value));
        let key = Key {
            event,
            severity: monitor.severity,
            labels: labels.collect(),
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
