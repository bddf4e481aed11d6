//! The form in which an agent keeps outcomes, most of which are `Up`.

use crate::outcome::Outcome;

/// An [`Outcome`] in the size of a pointer. `Up` needs no allocation.
#[derive(Debug)]
pub(super) struct CompactOutcome(Option<Box<Outcome>>);

impl CompactOutcome {
    pub(super) fn new(outcome: Outcome) -> Self {
        Self((outcome != Outcome::Up).then(|| Box::new(outcome)))
    }

    pub(super) fn into_inner(self) -> Outcome {
        self.0.map_or(Outcome::Up, |boxed| *boxed)
    }

    pub(super) fn get(&self) -> &Outcome {
        self.0.as_deref().unwrap_or(&Outcome::Up)
    }
}
