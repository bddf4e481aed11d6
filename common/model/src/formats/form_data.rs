//! Reads the fields of a submitted form.

use url::form_urlencoded;

/// The first value of a field in a URL-encoded or multipart body. The format is detected from the
/// body, because scripts often omit the content type.
#[must_use]
pub fn value(body: &str, name: &str) -> Option<String> {
    if let Some((_, value)) = parts(body).find(|(field, _)| *field == name) {
        return Some(value.trim_suffix("\r\n").to_owned());
    }
    let mut pairs = form_urlencoded::parse(body.trim_end_matches(['\r', '\n']).as_bytes());
    let (_, value) = pairs.find(|(field, _)| field == name)?;
    Some(value.into_owned())
}

/// The fields of a multipart body, as `curl -F` sends them, except files. Each value ends with the
/// line break before the next boundary.
pub fn parts(text: &str) -> impl Iterator<Item = (&str, &str)> {
    // The first line is the boundary.
    let boundary = text.lines().next().unwrap_or_default().trim_end();
    let is_boundary = boundary.len() > 2 && boundary.starts_with("--");
    let parts = is_boundary.then(|| text.split(boundary));
    parts.into_iter().flatten().filter_map(|part| {
        let (head, value) = part.split_once("\r\n\r\n")?;
        let name = head.split("; name=\"").nth(1)?.split('"').next()?;
        (!head.contains("filename=")).then_some((name, value))
    })
}

#[cfg(test)]
mod tests {
    use super::value;

    #[test]
    fn a_field_is_read_from_either_encoding() {
        for body in [
            "other=1&password=+a%3Ab%C3%A4&password=second",
            "password= a:bä\r\n",
            "--x\r\nContent-Disposition: form-data; name=\"password\"\r\n\r\n a:bä\r\n--x--\r\n",
        ] {
            assert_eq!(value(body, "password").as_deref(), Some(" a:bä"), "{body}");
            assert_eq!(value(body, "email"), None);
        }
    }
}
