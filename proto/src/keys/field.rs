//! How a key reaches its field in a message of the public API.

/// A field of the message `M`, or of the part that one case of a `oneof` in it holds.
pub struct Field<M, T> {
    /// Its name in an update mask.
    pub path: &'static str,
    /// What it is; nothing where it is absent, or where the `oneof` holds something else.
    pub get: fn(&M) -> Option<&T>,
    /// Sets it, and with it the case of the `oneof`.
    pub set: fn(&mut M, T),
}

/// One case of a `oneof` of the message `M`.
pub struct Case<M> {
    /// Whether the `oneof` holds it.
    pub is: fn(&M) -> bool,
    /// Makes the `oneof` hold it, empty where it held something else.
    pub choose: fn(&mut M),
}

/// `field!(v1::Route, to)`, or `field!(v1::Channel, kind: v1::channel::Kind::Slack, "slack", url)`; of a `oneof` in
/// that part `field!(…, "check", kind: v1::check_kind::Kind::Tcp, "tcp", send)`.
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

/// `case!(v1::Channel, kind: v1::channel::Kind::Slack)`; of a `oneof` in that part, whose other fields stay,
/// `case!(…, kind: v1::check_kind::Kind::Tcp)`.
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
