//! Style checks for file names, ignored tests and log messages.

use proc_macro2::{TokenStream, TokenTree};
use syn::spanned::Spanned;
use syn::visit::{self, Visit};

use crate::assert_no_findings;
use crate::files::{self, File};

/// The macros that log.
const LOGGING: &[&str] = &["trace", "debug", "info", "warn", "error", "event"];

#[test]
fn no_file_is_named_mod_rs() {
    let paths = files::rust().map(|file| file.path);
    let findings = Vec::from_iter(paths.filter(|path| path.ends_with("/mod.rs")));
    assert_no_findings("move NAME/mod.rs to NAME.rs:", &findings);
}

#[test]
fn no_test_is_ignored() {
    assert_no_findings(
        "nothing is skipped:",
        &collect_findings(|found| &mut found.ignored),
    );
}

#[test]
fn log_messages_are_constant_lower_case_and_without_full_stop() {
    assert_no_findings(
        "a log message is constant, lower-case, without full stop; values are fields:",
        &collect_findings(|found| &mut found.messages),
    );
}

/// Collects one category of findings from all Rust files.
fn collect_findings(kind: fn(&mut Findings) -> &mut Vec<String>) -> Vec<String> {
    let mut all = Vec::new();
    for file in files::rust() {
        let mut found = Findings::of(&file);
        all.append(kind(&mut found));
    }
    all
}

#[derive(Default)]
struct Findings {
    path: String,
    in_tests: bool,
    ignored: Vec<String>,
    messages: Vec<String>,
}

impl Findings {
    fn of(file: &File) -> Self {
        let mut found = Self {
            path: file.path.clone(),
            in_tests: file.is_test(),
            ..Self::default()
        };
        found.visit_file(&file.parse());
        found
    }

    fn function(&mut self, attributes: &[syn::Attribute], name: &syn::Ident) {
        let is = |attribute: &syn::Attribute, what: &str| {
            attribute
                .path()
                .segments
                .last()
                .is_some_and(|last| last.ident == what)
        };
        let place = format!("{}:{}: {name}", self.path, name.span().start().line);
        if attributes.iter().any(|attribute| is(attribute, "ignore")) {
            self.ignored.push(place);
        }
    }
}

impl<'ast> Visit<'ast> for Findings {
    fn visit_item_mod(&mut self, module: &'ast syn::ItemMod) {
        let before = self.in_tests;
        self.in_tests |= files::is_for_tests(&module.attrs);
        visit::visit_item_mod(self, module);
        self.in_tests = before;
    }

    fn visit_item_fn(&mut self, item: &'ast syn::ItemFn) {
        self.function(&item.attrs, &item.sig.ident);
        visit::visit_item_fn(self, item);
    }

    fn visit_impl_item_fn(&mut self, item: &'ast syn::ImplItemFn) {
        self.function(&item.attrs, &item.sig.ident);
        visit::visit_impl_item_fn(self, item);
    }

    fn visit_macro(&mut self, called: &'ast syn::Macro) {
        let logs = called
            .path
            .segments
            .last()
            .is_some_and(|last| LOGGING.iter().any(|name| last.ident == name));
        if logs && !self.in_tests {
            let at = called.path.span().start().line;
            if let Err(why) = check_log_message(&called.tokens) {
                self.messages.push(format!("{}:{at}: {why}", self.path));
            }
        }
        visit::visit_macro(self, called);
    }
}

/// Validates the arguments of a logging macro.
fn check_log_message(arguments: &TokenStream) -> Result<(), String> {
    let Some(message) = message(arguments) else {
        return Err("no message".to_owned());
    };
    let first = message.chars().next();
    if first.is_none_or(char::is_uppercase) {
        return Err(format!("{message:?} does not begin in lower case"));
    }
    if message.ends_with(['.', '!', ':']) {
        return Err(format!("{message:?} ends with a mark"));
    }
    if message.contains('{') {
        return Err(format!("{message:?} is not constant"));
    }
    Ok(())
}

/// The last argument, if it is a string literal.
fn message(arguments: &TokenStream) -> Option<String> {
    let mut last = Vec::new();
    for tree in arguments.clone() {
        match &tree {
            TokenTree::Punct(punct) if punct.as_char() == ',' => last.clear(),
            _ => last.push(tree),
        }
    }
    if last.is_empty() {
        // A trailing comma.
        let tokens: Vec<TokenTree> = arguments.clone().into_iter().collect();
        let without = tokens[..tokens.len().saturating_sub(1)]
            .iter()
            .cloned()
            .collect();
        return if tokens.is_empty() {
            None
        } else {
            message(&without)
        };
    }
    let [TokenTree::Literal(literal)] = last.as_slice() else {
        return None;
    };
    syn::parse_str::<syn::LitStr>(&literal.to_string())
        .ok()
        .map(|text| text.value())
}

#[test]
fn the_log_message_check_rejects_only_invalid_messages() {
    let check = |text: &str| check_log_message(&text.parse().unwrap());
    assert_eq!(check(r#"monitor = %id, "monitor saved""#), Ok(()));
    assert_eq!(check(r#"monitor = %f(a, b), "monitor saved","#), Ok(()));
    assert!(check(r#""Monitor saved""#).is_err());
    assert!(check(r#""monitor saved.""#).is_err());
    assert!(check(r#""monitor {id} saved""#).is_err());
    assert!(check(r#""saved {}", id"#).is_err());
    assert!(check("?state").is_err());
    assert!(check("").is_err());
}
