//! Expands `${NAME}` in strings to the value of an environment variable. Expansion happens after
//! parsing, so a value cannot inject YAML. `$${` is a literal `${`.

/// Returns the expanded string, or `None` if there is nothing to expand.
pub(crate) fn expand(
    text: &str,
    env: &dyn Fn(&str) -> Option<String>,
) -> Result<Option<String>, String> {
    if !text.contains("${") {
        return Ok(None);
    }
    let mut expanded = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("${") {
        let (before, from) = rest.split_at(at);
        if let Some(literal) = before.strip_suffix('$') {
            expanded.push_str(literal);
            expanded.push_str("${");
            rest = &from[2..];
            continue;
        }
        expanded.push_str(before);
        let name = from[2..].split('}').next().unwrap_or_default();
        let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let closed = from[2 + name.len()..].starts_with('}');
        if !closed || name.is_empty() || !name.chars().all(is_name) {
            return Err("`${` starts an environment variable; use $${ for a literal ${".to_owned());
        }
        let value = env(name).ok_or_else(|| format!("environment variable {name} is not set"))?;
        expanded.push_str(&value);
        rest = &from[2 + name.len() + 1..];
    }
    expanded.push_str(rest);
    Ok(Some(expanded))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn env(name: &str) -> Option<String> {
        (name == "TOKEN").then(|| "a: [b]".to_owned())
    }

    #[test]
    fn a_variable_is_substituted_as_a_string() {
        let expanded = expand("x-${TOKEN}-${TOKEN}", &env).unwrap();
        assert_eq!(expanded.as_deref(), Some("x-a: [b]-a: [b]"));
        assert_eq!(expand("no $variable", &env).unwrap(), None);
    }

    #[test]
    fn a_double_dollar_escapes_expansion() {
        let expanded = expand("$${TOKEN} and ${TOKEN}", &env).unwrap();
        assert_eq!(expanded.as_deref(), Some("${TOKEN} and a: [b]"));
    }

    #[test]
    fn an_unset_variable_is_reported_by_name() {
        let error = expand("${MISSING}", &env).unwrap_err();
        assert!(error.contains("MISSING"), "{error}");
        for text in ["${", "${}", "${A-B}", "${A"] {
            assert!(expand(text, &env).is_err(), "{text}");
        }
    }
}
