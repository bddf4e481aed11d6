//! Maps the keys of configuration files, which validation errors name, to fields of the API.

use super::{HTTP_STEP, Table, ValueType};

impl<M: 'static> Table<M> {
    /// The path in `M` of the field that a key sets: `interval` for `every`, and `check.tcp.address`
    /// for `tcp.address`. Anything after the key, such as an index, is kept.
    ///
    /// Returns `None` for unknown keys, and for `name`, which is not a field of `M`.
    #[must_use]
    pub fn api_path(&self, path: &str) -> Option<String> {
        let (name, rest) = path.split_at(path.find(['.', '[']).unwrap_or(path.len()));
        let field = match &self.key(name)?.value {
            ValueType::Name => return None,
            ValueType::Map(table) | ValueType::Kind(table, _) => {
                return match rest.strip_prefix('.') {
                    Some(below) => table.api_path(below),
                    // The first key of a table is in the message that represents the table.
                    None => {
                        let first = table.api_path(table.keys.first()?.name)?;
                        Some(first.rsplit_once('.')?.0.to_owned())
                    }
                };
            }
            ValueType::Text(field)
            | ValueType::Body(field)
            | ValueType::SecretBody(field)
            | ValueType::Image(field)
            | ValueType::Certificates(field)
            | ValueType::PrivateKey(field)
            | ValueType::TimeZone(field)
            | ValueType::Secret(field)
            | ValueType::Joined(field) => field.path,
            ValueType::Events(field)
            | ValueType::Texts(field)
            | ValueType::Names(field)
            | ValueType::Regions(field) => field.path,
            ValueType::RequestHeaders(field) | ValueType::ResponseHeaders(field) => field.path,
            ValueType::Basic(field) => field.path,
            ValueType::Word(_, field) => field.path,
            ValueType::Words(_, field) => field.path,
            ValueType::Duration(field) => field.path,
            ValueType::Durations(field) => field.path,
            ValueType::Count(field) => field.path,
            ValueType::Boolean(field) => field.path,
            ValueType::Labels(field) => field.path,
            ValueType::Matchers(fields) => fields.labels.path,
            ValueType::Steps(field) => field.path,
            ValueType::Pairs(field) | ValueType::Secrets(field) => field.path,
            ValueType::HttpSteps(field) => match rest.split_once('.') {
                Some((index, key)) => {
                    return Some(format!(
                        "{}{index}.{}",
                        field.path,
                        HTTP_STEP.api_path(key)?
                    ));
                }
                None => field.path,
            },
        };
        Some(format!("{field}{rest}"))
    }
}
