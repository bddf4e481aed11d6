//! The fields and the page that all forms share.

pub(crate) mod confirmation;
pub(crate) mod fields;
pub(crate) mod filter_form;
pub(crate) mod form_page;
pub(crate) mod saved;
