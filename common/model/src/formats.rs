//! Parsing, formatting and redaction of text.

pub mod csv;
pub mod difference;
pub mod form_data;
pub mod percent;
pub mod phrase;
pub mod plural;
pub mod redact;
pub mod scalar;
pub mod shell;
pub mod sql_dump;
pub mod text;
pub mod time_input;
pub mod zones;
