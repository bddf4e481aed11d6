//! Describes the public interface of an item as a set of lines, one for each member.

use std::collections::BTreeSet;

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use quote::{ToTokens, quote};
use syn::{Attribute, Fields, FnArg, ImplItem, Item, ItemImpl, Signature, TraitItem, Visibility};

use crate::files::is_for_tests;

pub(super) const NON_EXHAUSTIVE: &str = "non_exhaustive";
pub(super) const PRIVATE_FIELDS: &str = "private fields";

/// The current and the released name of each renamed type.
const RENAMED: &[(&str, &str)] = &[
    ("CheckHash", "Meaning"),
    ("CheckHasher", "MeaningBytes"),
    ("CheckRequest", "Ask"),
    ("CheckedResponse", "Answer"),
    ("CloseReason", "Leave"),
    ("DeliveryOutcome", "Answer"),
    ("DesiredConfiguration", "Wanted"),
    ("ExpectedRecord", "Answer"),
    ("Keepalive", "Pulse"),
    ("LastStatus", "Said"),
    ("MergedEscalation", "Wanted"),
    ("OutboxEntry", "Row"),
    ("PageEntryStatus", "Standing"),
    ("ResultValidator", "Judge"),
    ("SelectedChannel", "Heard"),
    ("SelectionRule", "Picker"),
    ("Sourced", "Given"),
    ("Unrouted", "Unheard"),
    ("VoteState", "Standing"),
];

pub(super) type Members = BTreeSet<String>;

pub(super) fn current_names(released: &str) -> impl Iterator<Item = &str> {
    let renamed = RENAMED.iter().filter(move |(_, old)| *old == released);
    renamed.map(|(current, _)| *current)
}

pub(super) fn of_item(item: &Item) -> Members {
    let mut lines = Members::new();
    match item {
        Item::Struct(it) => {
            lines.extend(derives(&it.attrs));
            lines.insert(format!("struct{}", text(&it.generics)));
            for (index, field) in it.fields.iter().enumerate() {
                let name = field.ident.as_ref();
                let name = name.map_or_else(|| index.to_string(), ToString::to_string);
                lines.insert(match field.vis {
                    Visibility::Public(_) => format!("field {name}: {}", text(&field.ty)),
                    _ => PRIVATE_FIELDS.to_owned(),
                });
            }
        }
        Item::Enum(it) => {
            lines.extend(derives(&it.attrs));
            lines.insert(format!("enum{}", text(&it.generics)));
            lines.extend(it.variants.iter().map(variant));
        }
        Item::Trait(it) => {
            lines.insert(format!(
                "trait{}: {}",
                text(&it.generics),
                text(&it.supertraits)
            ));
            for member in &it.items {
                match member {
                    TraitItem::Fn(it) if it.default.is_none() => {
                        lines.insert(format!("required {}", signature(&it.sig)))
                    }
                    TraitItem::Fn(it) if is_hidden(&it.attrs) => continue,
                    TraitItem::Fn(it) => lines.insert(signature(&it.sig)),
                    TraitItem::Const(it) if it.default.is_none() => {
                        lines.insert(format!("required const {}: {}", it.ident, text(&it.ty)))
                    }
                    TraitItem::Const(it) => {
                        lines.insert(format!("const {}: {}", it.ident, text(&it.ty)))
                    }
                    TraitItem::Type(it) => {
                        lines.insert(format!("required type {}: {}", it.ident, text(&it.bounds)))
                    }
                    _ => continue,
                };
            }
        }
        Item::Fn(it) => lines.extend(function(&it.sig)),
        Item::Const(it) => lines.extend([format!("const {}", text(&it.ty))]),
        Item::Static(it) => lines.extend([format!("static {}", text(&it.ty))]),
        Item::Type(it) => lines.extend([format!("type{} = {}", text(&it.generics), text(&it.ty))]),
        _ => {}
    }
    lines
}

pub(super) fn of_impl(block: &ItemImpl) -> Members {
    if let Some((_, name, _)) = &block.trait_ {
        return [format!("impl {}", text(name))].into();
    }
    let is_offered = |visibility: &Visibility, attributes: &[Attribute]| {
        matches!(visibility, Visibility::Public(_))
            && !is_hidden(attributes)
            && !is_for_tests(attributes)
    };
    let lines = block.items.iter().flat_map(|member| match member {
        ImplItem::Fn(it) if is_offered(&it.vis, &it.attrs) => function(&it.sig),
        ImplItem::Const(it) if is_offered(&it.vis, &it.attrs) => {
            vec![format!("const {}: {}", it.ident, text(&it.ty))]
        }
        _ => Vec::new(),
    });
    lines.collect()
}

fn derives(attributes: &[Attribute]) -> Vec<String> {
    let mut lines = Vec::new();
    for attribute in attributes {
        if attribute.path().is_ident(NON_EXHAUSTIVE) {
            lines.push(NON_EXHAUSTIVE.to_owned());
        } else if attribute.path().is_ident("derive") {
            let parsed = attribute.parse_nested_meta(|derive| {
                lines.push(format!("impl {}", text(&derive.path)));
                Ok(())
            });
            parsed.expect("a derive lists paths");
        }
    }
    lines
}

fn variant(variant: &syn::Variant) -> String {
    let names = variant.fields.iter().map(|field| &field.ident);
    let types = variant.fields.iter().map(|field| &field.ty);
    let fields = match variant.fields {
        Fields::Named(_) => quote!({ #(#names: #types),* }),
        Fields::Unnamed(_) => quote!(( #(#types),* )),
        Fields::Unit => quote!(),
    };
    let attributes = derives(&variant.attrs).concat();
    format!("variant {}{}{attributes}", variant.ident, text(&fields))
}

/// `const` has its own line, because adding it is compatible.
fn function(sig: &Signature) -> Vec<String> {
    let constness = sig
        .constness
        .as_ref()
        .map(|_| format!("const fn {}", sig.ident));
    constness.into_iter().chain([signature(sig)]).collect()
}

/// Omits the names of parameters.
fn signature(sig: &Signature) -> String {
    let inputs = sig.inputs.iter().map(|input| match input {
        FnArg::Receiver(it) => &it.ty,
        FnArg::Typed(it) => &it.ty,
    });
    let (asyncness, name, generics) = (&sig.asyncness, &sig.ident, &sig.generics);
    let (output, bounds) = (&sig.output, &generics.where_clause);
    text(&quote!(#asyncness fn #name #generics(#(#inputs),*) #output #bounds))
}

fn is_hidden(attributes: &[Attribute]) -> bool {
    let text_of = |attribute: &Attribute| text(&attribute.meta);
    attributes.iter().any(|it| text_of(it) == "doc(hidden)")
}

/// Prints code without module names, and with the released names of types.
fn text(code: &impl ToTokens) -> String {
    let mut out = String::new();
    print(code.to_token_stream(), &mut out);
    out.replace(", >", ">").trim_end_matches(", ").to_owned()
}

fn print(tokens: TokenStream, out: &mut String) {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    for token in tokens {
        match token {
            TokenTree::Group(group) => {
                let (open, close) = match group.delimiter() {
                    Delimiter::Parenthesis => ("(", ")"),
                    Delimiter::Brace => ("{", "}"),
                    Delimiter::Bracket => ("[", "]"),
                    Delimiter::None => ("", ""),
                };
                *out += &format!("{open}{}{close}", text(&group.stream()));
            }
            TokenTree::Punct(it) if it.as_char() == ',' => out.push_str(", "),
            TokenTree::Punct(it) => {
                out.push(it.as_char());
                if let Some(before) = out.strip_suffix("::") {
                    let start = before.trim_end_matches(is_word).len();
                    if before[start..].starts_with(char::is_lowercase) {
                        out.truncate(start);
                    }
                }
            }
            TokenTree::Ident(_) | TokenTree::Literal(_) => {
                let word = token.to_string();
                let renamed = RENAMED.iter().find(|(current, _)| *current == word);
                if out.ends_with(is_word) {
                    out.push(' ');
                }
                out.push_str(renamed.map_or(&word, |(_, released)| released));
            }
        }
    }
}
