//! Derives routes from the rules and labels of Traefik 2 and 3. A rule is a boolean expression,
//! which is expanded into the combinations of host and path that it matches. Negations and other
//! matchers are ignored, because they specify no address to check.

use std::collections::BTreeMap;

use super::source::{Route, matches_root};

/// Each `&&` multiplies the combinations, so their number needs a limit.
const MATCHES_MAX: usize = 1024;
/// Limits the recursion of the parser.
const DEPTH_MAX: usize = 32;
/// The customary names of entry points with TLS. Their configuration is not visible here.
const SECURE_ENTRY_POINTS: [&str; 2] = ["websecure", "https"];

#[derive(Clone, Copy, Default)]
struct Match<'a> {
    host: Option<&'a str>,
    path: Path<'a>,
}

impl Match<'_> {
    fn route(self, https: bool) -> Route {
        Route {
            host: self.host.unwrap_or_default().to_owned(),
            path: match self.path {
                Path::Any => Some("/".to_owned()),
                Path::CatchAll | Path::Pattern => None,
                Path::Literal(path) => Some(path.to_owned()),
            },
            is_below_root: self.path == Path::Pattern,
            https,
            port: None,
        }
    }
}

/// Ordered from the least to the most specific. A path sorts after its prefixes.
#[derive(Clone, Copy, Default, Eq, Ord, PartialEq, PartialOrd)]
enum Path<'a> {
    #[default]
    Any,
    CatchAll,
    Pattern,
    Literal(&'a str),
}

#[derive(Default)]
struct Router<'a> {
    /// The label and its value. Without one, Traefik uses a default rule that is unknown here.
    rule: Option<(&'a str, &'a str)>,
    https: bool,
}

/// An invalid rule is an error. Traefik stops routing it, so its monitors must remain and alert.
pub(super) fn routes(labels: &BTreeMap<String, String>) -> Result<Vec<Route>, String> {
    let mut routers = BTreeMap::<String, Router>::new();
    for (label, value) in labels {
        let key = label.to_ascii_lowercase();
        if key == "traefik.enable" && is_false(value) {
            return Ok(Vec::new());
        }
        let key = key.strip_prefix("traefik.http.routers.");
        let Some((name, option)) = key.and_then(|key| key.split_once('.')) else {
            continue;
        };
        let router = routers.entry(name.to_owned()).or_default();
        match option {
            "rule" => router.rule = Some((label, value)),
            _ => router.https |= selects_https(option, value),
        }
    }
    let mut routes = Vec::new();
    for router in routers.values() {
        routes.extend(match router.rule {
            Some((label, rule)) => rule_routes(label, rule, router.https)?,
            None => vec![Match::default().route(router.https)],
        });
    }
    Ok(routes)
}

/// Expands a rule. The error starts with `field`.
pub(super) fn rule_routes(field: &str, rule: &str, https: bool) -> Result<Vec<Route>, String> {
    let mut parser = Parser(rule);
    let matches = parser.or(0).filter(|_| parser.0.trim().is_empty());
    let matches = matches.ok_or_else(|| {
        format!("{field}: invalid rule; expected matchers such as Host(`example.com`)")
    })?;
    Ok(matches.into_iter().map(|it| it.route(https)).collect())
}

/// Whether a router's option, in lowercase, enables TLS.
pub(super) fn selects_https(option: &str, value: &str) -> bool {
    match option {
        "entrypoints" => value.split(',').any(is_secure_entry_point),
        "tls" => !is_false(value),
        _ => option.starts_with("tls."),
    }
}

pub(super) fn is_secure_entry_point(name: &str) -> bool {
    SECURE_ENTRY_POINTS.contains(&name.trim().to_ascii_lowercase().as_str())
}

fn is_false(value: &str) -> bool {
    matches!(value.to_ascii_lowercase().as_str(), "false" | "f" | "0")
}

/// The rest of a rule. The methods return `None` if it is invalid.
struct Parser<'a>(&'a str);

impl<'a> Parser<'a> {
    fn or(&mut self, depth: usize) -> Option<Vec<Match<'a>>> {
        let mut matches = self.and(depth)?;
        while self.accept("||") {
            matches.extend(self.and(depth)?);
            matches.truncate(MATCHES_MAX);
        }
        Some(matches)
    }

    fn and(&mut self, depth: usize) -> Option<Vec<Match<'a>>> {
        let mut matches = self.operand(depth)?;
        while self.accept("&&") {
            let others = self.operand(depth)?;
            let product = matches.iter().flat_map(|left| {
                others.iter().map(move |right| Match {
                    host: left.host.or(right.host),
                    path: left.path.max(right.path),
                })
            });
            matches = product.take(MATCHES_MAX).collect();
        }
        Some(matches)
    }

    fn operand(&mut self, depth: usize) -> Option<Vec<Match<'a>>> {
        if depth > DEPTH_MAX {
            return None;
        }
        if self.accept("!") {
            return self.operand(depth + 1).map(|_| vec![Match::default()]);
        }
        if self.accept("(") {
            return self.or(depth + 1).filter(|_| self.accept(")"));
        }
        let (name, rest) = self.0.split_once('(')?;
        let name = name.trim().to_ascii_lowercase();
        self.0 = rest;
        // In Traefik 2, a matcher can have several values.
        let mut matches = Vec::new();
        while !self.accept(")") {
            let value = self.string()?;
            let mut found = Match::default();
            match name.as_str() {
                // An unset variable in a Compose file leaves an empty host.
                "host" | "hostheader" if value.trim().is_empty() => return None,
                "host" | "hostheader" => found.host = Some(value),
                "path" | "pathprefix" if !value.contains('{') => found.path = Path::Literal(value),
                "path" | "pathprefix" | "pathregexp" if matches_root(value) => {
                    found.path = Path::CatchAll;
                }
                "path" | "pathprefix" | "pathregexp" => found.path = Path::Pattern,
                "hostregexp" | "clientip" | "method" | "query" | "queryregexp" => {}
                "header" | "headers" | "headerregexp" | "headersregexp" => {}
                _ => return None,
            }
            matches.push(found);
            self.accept(",");
        }
        (!matches.is_empty()).then_some(matches)
    }

    /// Reads a Go string literal. Hosts and paths need no escapes, so these are not decoded.
    fn string(&mut self) -> Option<&'a str> {
        let quote = ["`", "\""].into_iter().find(|quote| self.accept(quote))?;
        let mut escaped = false;
        let (value, rest) = self.0.split_once(|next: char| {
            let is_end = !escaped && quote.starts_with(next);
            escaped = !escaped && next == '\\' && quote != "`";
            is_end
        })?;
        self.0 = rest;
        Some(value)
    }

    fn accept(&mut self, token: &str) -> bool {
        let rest = self.0.trim_start().strip_prefix(token);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULE: &str = "traefik.http.routers.web.rule";

    fn derive(labels: &[(&str, &str)]) -> Result<Vec<Route>, String> {
        let labels = labels
            .iter()
            .map(|&(key, value)| (key.into(), value.into()));
        routes(&labels.collect())
    }

    #[test]
    fn a_rule_yields_each_combination_of_host_and_path() {
        for (rule, expected) in [
            ("Host(`a`)", "a/"),
            ("host(\"a\", `b`) && Path(`/x`,`/y`)", "a/x a/y b/x b/y"),
            ("HostHeader(`a`)", "a/"),
            ("Host(`a`) || Host(`b`) && PathPrefix(`/x`)", "a/ b/x"),
            (" ( Host(`a`)\n|| Host(`b`) ) && Path(`/x`) ", "a/x b/x"),
            ("Path(`/x/y`) && Host(`a`) && PathPrefix(`/x`)", "a/x/y"),
            ("Host(`a`) && !PathPrefix(`/x`)", "a/"),
            ("Host(`a`) && !(Path(`/x`) || Host(`b`))", "a/"),
            ("Host(`a`) && PathPrefix(`/{id:[0-9]+}`)", "a*"),
            ("Host(`a`) && PathRegexp(`^/(x||y)\\`)", "a*"),
            (r#"Header("x", "\") || Host(`b`)") && Host(`a`)"#, "a/"),
            ("HostRegexp(`.+`) || !Host(`b`)", "/"),
            ("PathPrefix(`/x`)", "/x"),
        ] {
            let routes = derive(&[(RULE, rule)]).unwrap().into_iter();
            let urls = routes.map(|it| it.host + it.path.as_deref().unwrap_or("*"));
            let mut urls: Vec<_> = urls.collect();
            urls.dedup();
            assert_eq!(urls.join(" "), expected, "{rule}");
        }
        let exponential = ["Host(`a`, `b`)"; 64].join(" && ");
        assert_eq!(derive(&[(RULE, &exponential)]).unwrap().len(), MATCHES_MAX);
    }

    #[test]
    fn an_invalid_rule_is_reported_by_label() {
        for rule in [
            "",
            "Host('a')",
            "Host(`a`",
            "Host(`a`))",
            "Host(`a`) &&",
            "Host(`a`) & Path(`/x`)",
            "Host()",
            "Host(``)",
            "Hots(`a`)",
            &"(".repeat(100_000),
        ] {
            let error = derive(&[(RULE, rule)]).unwrap_err();
            assert!(error.starts_with(RULE), "{error}");
        }
    }

    #[test]
    fn only_the_options_of_the_same_router_select_https() {
        for (option, value, https) in [
            ("web.tls", "true", true),
            ("web.tls", "false", false),
            ("web.tls.certResolver", "acme", true),
            ("web.entryPoints", "web, websecure", true),
            ("web.entrypoints", "https", true),
            ("web.entrypoints", "web", false),
            ("web.entrypoints", "http", false),
            ("other.tls", "true", false),
        ] {
            let key = format!("traefik.http.routers.{option}");
            let routes = derive(&[(RULE, "Host(`a`)"), (&key, value)]).unwrap();
            let route = routes.iter().find(|it| it.host == "a").unwrap();
            assert_eq!(route.https, https, "{option}={value}");
        }
    }

    #[test]
    fn only_a_pattern_that_requires_text_is_below_the_root() {
        for (matcher, expected) in [
            ("PathRegexp(`^/api`)", true),
            ("PathPrefix(`/{id:[0-9]+}`)", true),
            ("PathRegexp(`^/.*`) && PathRegexp(`^/api`)", true),
            ("PathRegexp(`^/.*$`)", false),
            ("PathPrefix(`/{path:.*}`)", false),
            ("PathPrefix(`/api`)", false),
        ] {
            let routes = derive(&[(RULE, &format!("Host(`a`) && {matcher}"))]).unwrap();
            assert_eq!(routes[0].is_below_root, expected, "{matcher}");
        }
    }

    #[test]
    fn a_container_that_traefik_ignores_has_no_routes() {
        let labels = [(RULE, "Host(`a`)"), ("traefik.enable", "False")];
        assert_eq!(derive(&labels).unwrap(), []);
    }
}
