//! Rejects URLs that earlier versions accepted and misread. A value that the stored monitor already has
//! is accepted, so that an unchanged file still applies. Errors do not quote the input.

use url::Url;

use crate::monitor::kind::http::parts::take_user_info;
use crate::monitor::{Kind, KindDraft};
use crate::percent;

/// A message and its remedy.
type Defect = (String, &'static str);

pub(super) fn defect(draft: &KindDraft, stored: Option<&Kind>) -> Option<Defect> {
    match draft {
        KindDraft::Http(draft) => encoding_defect(draft.url.as_deref()?, stored),
        KindDraft::Ws(draft) => encoding_defect(draft.url.as_deref()?, stored),
        _ => None,
    }
}

/// The check would send U+FFFD instead of the bytes that are not UTF-8.
fn encoding_defect(text: &str, stored: Option<&Kind>) -> Option<Defect> {
    let mut url = Url::parse(text.trim()).ok()?;
    let message = percent::check_login(&url).err()?;
    let has_valid_user = percent::decode("username", url.username()).is_ok();
    let login = take_user_info(&mut url)?;
    let stored = match stored {
        Some(Kind::Http(spec)) => spec.basic.as_ref(),
        Some(Kind::Ws(spec)) => spec.request.basic.as_ref(),
        _ => None,
    };
    let is_stored = stored.is_some_and(|stored| {
        stored.password == login.password && (has_valid_user || stored.user == login.user)
    });
    (!is_stored).then_some((message, percent::DECODE_REMEDY))
}
