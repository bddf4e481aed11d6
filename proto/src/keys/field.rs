//! Accessors that map a key to its field in an API message.

/// A field of the message `M`, or of a message in one of its `oneof` cases.
pub struct Field<M, T> {
    /// The path in an update mask.
    pub path: &'static str,
    /// Returns `None` if the field is absent or the `oneof` holds another case.
    pub get: fn(&M) -> Option<&T>,
    /// Sets the field and selects its `oneof` case.
    pub set: fn(&mut M, T),
}

/// One case of a `oneof` of the message `M`.
pub struct Case<M> {
    /// Whether this case is selected.
    pub is: fn(&M) -> bool,
    /// Selects this case, with an empty message unless it was already selected.
    pub choose: fn(&mut M),
}

/// `field!(v1::Route, to)`, or `field!(v1::Channel, kind: v1::channel::Kind::Slack, "slack", url)`.
/// For a nested `oneof`: `field!(…, "check", kind: v1::check_kind::Kind::Tcp, "tcp", send)`.
macro_rules! field {
    ($message:ty, $name:ident) => {
        $crate::keys::Field::<$message, _> {
            path: stringify!($name),
            get: |message| Option::from(&message.$name),
            set: |message, value| message.$name = value.into(),
        }
    };
    ($message:ty, $oneof:ident: $case:path, $part:literal, $name:ident) => {
        $crate::keys::Field::<$message, _> {
            path: concat!($part, ".", stringify!($name)),
            get: |message| match &message.$oneof {
                Some($case(part)) => Option::from(&part.$name),
                _ => None,
            },
            set: |message, value| {
                let mut part = match message.$oneof.take() {
                    Some($case(part)) => part,
                    _ => Default::default(),
                };
                part.$name = value.into();
                message.$oneof = Some($case(part));
            },
        }
    };
    ($message:ty, $oneof:ident: $case:path, $part:literal,
        $inner:ident: $inner_case:path, $inner_part:literal, $name:ident) => {
        $crate::keys::Field::<$message, _> {
            path: concat!($part, ".", $inner_part, ".", stringify!($name)),
            get: |message| match &message.$oneof {
                Some($case(part)) => match &part.$inner {
                    Some($inner_case(inner)) => Option::from(&inner.$name),
                    _ => None,
                },
                _ => None,
            },
            set: |message, value| {
                let mut part = match message.$oneof.take() {
                    Some($case(part)) => part,
                    _ => Default::default(),
                };
                let mut inner = match part.$inner.take() {
                    Some($inner_case(inner)) => inner,
                    _ => Default::default(),
                };
                inner.$name = value.into();
                part.$inner = Some($inner_case(inner));
                message.$oneof = Some($case(part));
            },
        }
    };
}

/// `case!(v1::Channel, kind: v1::channel::Kind::Slack)`. For a nested `oneof`, whose sibling fields
/// are kept: `case!(…, kind: v1::check_kind::Kind::Tcp)`.
macro_rules! case {
    ($message:ty, $oneof:ident: $case:path) => {
        $crate::keys::Case::<$message> {
            is: |message| matches!(message.$oneof, Some($case(_))),
            choose: |message| {
                if !matches!(message.$oneof, Some($case(_))) {
                    message.$oneof = Some($case(Default::default()));
                }
            },
        }
    };
    ($message:ty, $oneof:ident: $case:path, $inner:ident: $inner_case:path) => {
        $crate::keys::Case::<$message> {
            is: |message| match &message.$oneof {
                Some($case(part)) => matches!(part.$inner, Some($inner_case(_))),
                _ => false,
            },
            choose: |message| {
                let mut part = match message.$oneof.take() {
                    Some($case(part)) => part,
                    _ => Default::default(),
                };
                if !matches!(part.$inner, Some($inner_case(_))) {
                    part.$inner = Some($inner_case(Default::default()));
                }
                message.$oneof = Some($case(part));
            },
        }
    };
}
