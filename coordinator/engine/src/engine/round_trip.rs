//! Rejects a check that could not be loaded once it is stored.
//!
//! Validation reads the input, but the store holds the normalized check, which may exceed a limit of
//! its parser. The store cannot reject it, because a failed commit ends the process.

use vigilmon_common::monitor::Kind;
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::spec::{kind_from_wire, kind_to_wire};

pub(super) fn check(kind: &Kind) -> Result<(), Problems> {
    let mut problems = Problems::none();
    if let Err(nested) = kind_from_wire(&kind_to_wire(kind)) {
        problems.extend_with_prefix(kind.as_str(), nested);
    }
    problems.or(())
}

#[cfg(test)]
mod tests {
    use vigilmon_common::monitor::HttpSpec;

    use super::*;

    #[test]
    fn a_check_that_its_parser_rejects_is_reported_with_the_field() {
        let mut spec = HttpSpec::to("https://example.com/".parse().unwrap());
        assert_eq!(check(&Kind::Http(Box::new(spec.clone()))), Ok(()));
        spec.follow_redirects = 1000;
        let problems = check(&Kind::Http(Box::new(spec))).unwrap_err();
        assert_eq!(problems.as_slice()[0].field, "http.follow_redirects");
    }
}
