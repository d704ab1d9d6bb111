//! Errors are data: help is a field, and no public function fails with a bare string.

use proc_macro2::TokenTree;
use syn::visit::{self, Visit};
use syn::{Attribute, GenericArgument, Lit, PathArguments, Signature, Type, Visibility};

use crate::architecture::workspace;

/// The violations in some code, each with its line.
#[derive(Default)]
struct Violations(Vec<String>);

impl Violations {
    fn of(code: &str) -> Vec<String> {
        let mut found = Self::default();
        found.visit_file(&syn::parse_file(code).unwrap());
        found.0
    }

    fn check_function(&mut self, visibility: &Visibility, Signature { ident, output, .. }: &Signature) {
        let mut result = StringError(false);
        result.visit_return_type(output);
        if result.0 && matches!(visibility, Visibility::Public(_)) {
            self.0.push(format!("{}: `{ident}` must fail with an `Explanation`", ident.span().start().line));
        }
    }
}

impl Visit<'_> for Violations {
    fn visit_item_fn(&mut self, function: &syn::ItemFn) {
        self.check_function(&function.vis, &function.sig);
    }

    fn visit_impl_item_fn(&mut self, function: &syn::ImplItemFn) {
        self.check_function(&function.vis, &function.sig);
    }

    fn visit_item_trait(&mut self, definition: &syn::ItemTrait) {
        for item in &definition.items {
            if let syn::TraitItem::Fn(function) = item {
                self.check_function(&definition.vis, &function.sig);
            }
        }
    }

    fn visit_attribute(&mut self, attribute: &Attribute) {
        if let syn::Meta::List(list) = &attribute.meta
            && list.path.is_ident("error")
            && let Some(TokenTree::Literal(literal)) = list.tokens.clone().into_iter().next()
            && let Lit::Str(message) = Lit::new(literal)
            && has_help(&message.value())
        {
            self.0.push(format!("{}: move the help to `Explain`", message.span().start().line));
        }
    }
}

/// A message may continue on further lines only with values, such as the output of a program.
fn has_help(message: &str) -> bool {
    let is_value = |line: &str| line.starts_with('{') && line.ends_with('}');
    ["{help", "{remedy", "{hint", "docs/"].iter().any(|sign| message.contains(sign))
        || !message.lines().skip(1).all(is_value)
}

/// Whether a type contains `Result<_, String>`.
struct StringError(bool);

impl Visit<'_> for StringError {
    fn visit_path_segment(&mut self, segment: &syn::PathSegment) {
        if let PathArguments::AngleBracketed(generics) = &segment.arguments
            && let Some(GenericArgument::Type(Type::Path(error))) = generics.args.iter().nth(1)
        {
            self.0 |= segment.ident == "Result" && error.path.is_ident("String");
        }
        visit::visit_path_segment(self, segment);
    }
}

#[test]
fn errors_have_one_shape() {
    let mut found = std::collections::BTreeSet::new();
    for (_, _, module) in workspace().modules() {
        let code = fs_err::read_to_string(super::root().join(&module.file)).unwrap();
        found.extend(Violations::of(&code).iter().map(|it| format!("{}:{it}", module.file.display())));
    }
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn other_shapes_are_found() {
    for (code, count) in [
        ("pub fn f() -> Result<u8, String> {}", 1),
        ("impl A { pub fn f() -> Option<Result<(), String>> {} }", 1),
        ("pub trait A { fn f() -> Result<(), String>; }", 1),
        (r#"enum E { #[error("it failed\nTry again.")] A, #[error("it failed\n{help}")] B }"#, 2),
        ("fn f() -> Result<u8, String> {} pub fn g() -> Result<Map<u8, String>, E> {}", 0),
        (r#"#[error("it failed:\n{output}")] struct E;"#, 0),
    ] {
        assert_eq!(Violations::of(code).len(), count, "{code}");
    }
}
