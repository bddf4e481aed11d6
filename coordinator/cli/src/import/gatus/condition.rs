//! Parses Gatus conditions, such as `len([BODY].items) > 2`. `assertions` translates them.

use crate::import::{Object, Text, units};

/// In the order in which Gatus looks for them.
const OPERATORS: [(&str, Operator); 6] = [
    (" == ", Operator::Equal),
    (" != ", Operator::NotEqual),
    (" <= ", Operator::AtMost),
    (" >= ", Operator::AtLeast),
    (" > ", Operator::Greater),
    (" < ", Operator::Less),
];

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Operator {
    Equal,
    NotEqual,
    AtMost,
    AtLeast,
    Greater,
    Less,
}

impl Operator {
    pub(super) fn symbol(self) -> &'static str {
        let found = OPERATORS.iter().find(|(_, operator)| *operator == self);
        found.map_or("", |(symbol, _)| symbol.trim())
    }

    pub(super) fn is_equality(self) -> bool {
        matches!(self, Self::Equal | Self::NotEqual)
    }

    pub(super) fn holds(self, left: i64, right: i64) -> bool {
        match self {
            Self::Equal => left == right,
            Self::NotEqual => left != right,
            Self::AtMost => left <= right,
            Self::AtLeast => left >= right,
            Self::Greater => left > right,
            Self::Less => left < right,
        }
    }

    /// The operator that means the same when the operands are swapped.
    fn mirrored(self) -> Self {
        match self {
            Self::Equal | Self::NotEqual => self,
            Self::AtMost => Self::AtLeast,
            Self::AtLeast => Self::AtMost,
            Self::Greater => Self::Less,
            Self::Less => Self::Greater,
        }
    }
}

/// What a condition examines. The strings are paths below `[BODY]`, empty for the whole body.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Subject {
    Status,
    ResponseTime,
    Connected,
    Ip,
    DnsRcode,
    CertificateExpiration,
    DomainExpiration,
    Body(String),
    Length(String),
    Has(String),
}

impl Subject {
    pub(super) fn parse(text: &str) -> Option<Self> {
        if let Some(inner) = argument("len", text) {
            return body_path(inner).map(Self::Length);
        }
        if let Some(inner) = argument("has", text) {
            return body_path(inner).map(Self::Has);
        }
        match text.to_ascii_uppercase().as_str() {
            "[STATUS]" => Some(Self::Status),
            "[RESPONSE_TIME]" => Some(Self::ResponseTime),
            "[CONNECTED]" => Some(Self::Connected),
            "[IP]" => Some(Self::Ip),
            "[DNS_RCODE]" => Some(Self::DnsRcode),
            "[CERTIFICATE_EXPIRATION]" => Some(Self::CertificateExpiration),
            "[DOMAIN_EXPIRATION]" => Some(Self::DomainExpiration),
            _ => body_path(text).map(Self::Body),
        }
    }
}

/// The value that a subject is compared with.
#[derive(Clone, Debug)]
pub(super) enum Operand {
    /// A single value, or the arguments of `any(…)`.
    Values(Vec<Text>),
    /// The argument of `pat(…)`.
    Glob(Text),
}

#[derive(Clone, Debug)]
pub(super) struct Condition {
    pub(super) subject: Subject,
    pub(super) operator: Operator,
    pub(super) operand: Operand,
    /// Identifies the condition in warnings. It omits body values, which can be secrets.
    pub(super) label: String,
    /// Its text in the input.
    pub(super) source: String,
}

impl Condition {
    /// Parses an entry of `conditions`, and warns about whatever cannot be used.
    pub(super) fn parse_entry(source: &str, number: usize, monitor: &mut Object) -> Vec<Self> {
        if let Some(parts) = split_compound(source, "||") {
            let condition = Self::parse_alternatives(&parts, monitor);
            let warning = format!("condition {number} uses `||`, which Gatus does not support");
            let Some(condition) = condition else {
                monitor.drop_assertion(source, format!("{warning}; it is not checked"));
                return Vec::new();
            };
            monitor.warn(format!("{warning}; each alternative is now accepted"));
            return vec![Self {
                source: source.to_owned(),
                ..condition
            }];
        }
        let parts = split_compound(source, "&&").inspect(|_| {
            monitor.warn(format!(
                "condition {number} uses `&&`, which Gatus does not support; each part is now \
                 checked"
            ));
        });
        let mut conditions = Vec::new();
        for part in parts.unwrap_or_else(|| vec![source]) {
            match Self::parse(part, monitor) {
                Some(condition) => conditions.push(condition),
                None if lacks_spaces(part) => monitor.drop_assertion(part, format!(
                    "condition {number} is not checked, because Gatus requires spaces around its \
                     operator; add them and import again"
                )),
                None => monitor.drop_assertion(part, format!(
                    "condition {number} is not checked: it does not compare a known placeholder \
                     with a value"
                )),
            }
        }
        conditions
    }

    /// Combines `A == x || A == y` into `A == any(x, y)`.
    fn parse_alternatives(parts: &[&str], monitor: &mut Object) -> Option<Self> {
        let first = Self::parse(parts.first()?, monitor)?;
        let mut values = Vec::new();
        for part in parts {
            let part = Self::parse(part, monitor)?;
            if part.subject != first.subject || part.operator != Operator::Equal {
                return None;
            }
            values.extend_from_slice(part.values()?);
        }
        let operand = Operand::Values(values);
        Some(Self { operand, ..first })
    }

    fn parse(source: &str, monitor: &mut Object) -> Option<Self> {
        let (left, operator, right) = split(source)?;
        let (subject, name, operator, value) = match (Subject::parse(left), Subject::parse(right)) {
            (Some(subject), None) => (subject, left, operator, right),
            (None, Some(subject)) => (subject, right, operator.mirrored(), left),
            (Some(_), Some(_)) | (None, None) => return None,
        };
        let is_text = matches!(subject, Subject::Body(_)) && operator.is_equality();
        let mut read = |source: &str| {
            if is_text {
                Text::with_variables(source)
            } else {
                super::resolve_defaults(source, monitor)
            }
        };
        let operand = match (argument("pat", value), argument("any", value)) {
            (Some(glob), _) => Operand::Glob(read(glob)),
            (_, Some(list)) => Operand::Values(list.split(',').map(|it| read(it.trim())).collect()),
            (None, None) => Operand::Values(vec![read(value)]),
        };
        let shown = if is_text { "…" } else { value };
        Some(Self {
            subject,
            operator,
            operand,
            label: format!("`{name} {} {shown}`", operator.symbol()),
            source: source.to_owned(),
        })
    }

    pub(super) fn values(&self) -> Option<&[Text]> {
        match &self.operand {
            Operand::Values(values) => Some(values),
            Operand::Glob(_) => None,
        }
    }

    pub(super) fn value(&self) -> Option<&Text> {
        match self.values()? {
            [value] => Some(value),
            _ => None,
        }
    }

    /// The operand as Gatus reads numbers: durations are milliseconds, and fractions are dropped.
    pub(super) fn number(&self) -> Option<i64> {
        let text = self.value()?.literal()?;
        let number = text.parse::<f64>().ok().filter(|it| it.is_finite());
        let millis = || i64::try_from(units::go_duration(text)?.as_millis()).ok();
        let integer = text.parse().ok();
        integer.or(number.map(|it| it as i64)).or_else(millis)
    }

    /// Whether the condition holds for a value. `None` if that depends on a variable, or if the
    /// operand makes no sense.
    pub(super) fn holds_for(&self, actual: &str) -> Option<bool> {
        if !self.operator.is_equality() {
            return Some(self.operator.holds(actual.parse().ok()?, self.number()?));
        }
        let is_equal = match &self.operand {
            Operand::Glob(glob) => matches_glob(glob.literal()?, actual)?,
            Operand::Values(values) => {
                let literals: Option<Vec<_>> = values.iter().map(Text::literal).collect();
                literals?.contains(&actual)
            }
        };
        Some(is_equal == (self.operator == Operator::Equal))
    }

    /// The only boolean that satisfies the condition.
    pub(super) fn required_boolean(&self) -> Option<bool> {
        let when_true = self.holds_for("true")?;
        (when_true != self.holds_for("false")?).then_some(when_true)
    }
}

/// The operands and the operator of a condition.
pub(super) fn split(source: &str) -> Option<(&str, Operator, &str)> {
    let (symbol, operator) = OPERATORS.iter().find(|(it, _)| source.contains(it))?;
    // Gatus ignores everything after a second occurrence of the operator.
    let mut sides = source.split(symbol).map(str::trim);
    Some((sides.next()?, *operator, sides.next()?))
}

/// Matches a short value, such as a status. `None` if the glob has more than `*` and `?`.
fn matches_glob(glob: &str, text: &str) -> Option<bool> {
    if glob.contains(['[', '\\']) {
        return None;
    }
    let text: Vec<char> = text.chars().collect();
    // `matched[n]`: the glob so far matches the first `n` characters.
    let mut matched = vec![false; text.len() + 1];
    matched[0] = true;
    for symbol in glob.chars() {
        let before = matched.clone();
        matched[0] &= symbol == '*';
        for (index, character) in text.iter().enumerate() {
            matched[index + 1] = match symbol {
                '*' => before[index + 1] || matched[index],
                _ => before[index] && (symbol == '?' || symbol == *character),
            };
        }
    }
    matched.last().copied()
}

fn lacks_spaces(source: &str) -> bool {
    let symbols = OPERATORS.map(|(symbol, _)| symbol);
    symbols.iter().any(|it| source.contains(it.trim()))
        && !symbols.iter().any(|it| source.contains(it))
}

/// Splits at `&&` or `||`, unless that is just text in a value.
fn split_compound<'a>(source: &'a str, connective: &str) -> Option<Vec<&'a str>> {
    let parts: Vec<_> = source.split(connective).map(str::trim).collect();
    let has_operator = |part: &&str| OPERATORS.iter().any(|(it, _)| part.contains(it));
    let is_compound = parts.len() > 1 && parts.iter().all(has_operator);
    is_compound.then_some(parts)
}

fn argument<'a>(function: &str, text: &'a str) -> Option<&'a str> {
    let call = text.strip_prefix(function)?;
    call.strip_circumfix('(', ')')
}

fn body_path(text: &str) -> Option<String> {
    let (placeholder, path) = text.split_at_checked("[BODY]".len())?;
    let is_path = path.is_empty() || path.starts_with(['.', '[']);
    (placeholder.eq_ignore_ascii_case("[BODY]") && is_path).then(|| path.to_owned())
}
