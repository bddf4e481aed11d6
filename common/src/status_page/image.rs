//! Checks that browsers can display a logo. Images are not decoded or sanitized: they are served
//! with a policy that disables scripts.

mod png;
mod svg;
mod xml;

use super::{Logo, LogoKind};

impl Logo {
    /// Returns the logo in a form that browsers display. An SVG that was copied from an HTML page gets
    /// the namespace declarations that a standalone file needs.
    ///
    /// # Errors
    /// The reason why browsers would not display it.
    pub fn displayable(self) -> Result<Self, String> {
        match self.kind {
            LogoKind::Png => match png::check(&self.bytes) {
                Ok(()) => Ok(self),
                Err(cause) => Err(format!("the PNG is damaged: {cause}")),
            },
            LogoKind::Svg => {
                let repaired = svg::repair(&String::from_utf8_lossy(&self.bytes))
                    .map_err(|cause| format!("browsers cannot display this SVG: {cause}"))?;
                Self::of(repaired.as_bytes())
            }
        }
    }
}

#[cfg(test)]
mod tests;
