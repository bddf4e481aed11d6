//! Offers the setup page of a new installation.

use vigilmon_common::setup_code;
use vigilmon_coordinator::app::App;
use vigilmon_runtime::random;

use crate::output;

/// A shorter code could be guessed despite the rate limit.
const RECOMMENDED_LENGTH: usize = 8;

/// Whether setup is offered, and with which code.
pub(super) enum Offer {
    None,
    /// The operator chose the code, so it is not printed.
    Specified,
    Generated(String),
}

pub(super) fn offer(app: &App, specified: Option<&str>) -> Offer {
    let specified = specified.map(setup_code::normalize);
    let Some(code) = specified.filter(|code| !code.is_empty()) else {
        let code = setup_code::generate(random::bytes());
        return match app.offer_setup(&code) {
            true => Offer::Generated(code),
            false => Offer::None,
        };
    };
    if !app.offer_setup(&code) {
        return Offer::None;
    }
    if code.chars().count() < RECOMMENDED_LENGTH {
        output::note(&format!(
            "the setup code could be guessed; use at least {RECOMMENDED_LENGTH} characters"
        ));
    }
    Offer::Specified
}
