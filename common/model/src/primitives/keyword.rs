//! Declares fieldless enums whose variants have fixed names in stored data and interfaces.
//!
//! Each name is explicit, so that renaming a variant cannot change it. The macro does not implement
//! `FromStr`, because the accepted spellings and the errors differ between types.

/// Declares an enum with `ALL`, `as_str`, `from_name` and `Display`. Write each variant as
/// `Variant = "name";`. The generated items have the visibility of the enum.
#[macro_export]
macro_rules! keyword_enum {
    (
        $(#[$attribute:meta])*
        $visibility:vis enum $name:ident {
            $($(#[$variant_attribute:meta])* $variant:ident = $text:literal;)+
        }
    ) => {
        $(#[$attribute])*
        $visibility enum $name {
            $($(#[$variant_attribute])* $variant,)+
        }

        #[allow(dead_code, reason = "a private enum may not need every item")]
        impl $name {
            /// All variants, in the order of their declaration.
            $visibility const ALL: [Self; [$($text),+].len()] = [$(Self::$variant),+];

            /// The variant's name in stored data and interfaces.
            #[must_use]
            $visibility const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                }
            }

            /// The inverse of [`Self::as_str`]. It is case-sensitive and does not trim whitespace.
            #[must_use]
            $visibility fn from_name(name: &str) -> Option<Self> {
                match name {
                    $($text => Some(Self::$variant),)+
                    _ => None,
                }
            }
        }

        impl ::std::fmt::Display for $name {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                f.pad(self.as_str())
            }
        }
    };
}

#[cfg(test)]
mod tests {
    keyword_enum! {
        #[derive(Clone, Copy, Debug, Default, PartialEq)]
        enum Fruit {
            Pear = "pear";
            #[default]
            Apple = "green_apple";
        }
    }

    #[test]
    fn variants_keep_their_order_and_attributes() {
        assert_eq!(Fruit::ALL, [Fruit::Pear, Fruit::Apple]);
        assert_eq!(Fruit::default(), Fruit::Apple);
    }

    #[test]
    fn only_the_exact_name_is_found() {
        assert_eq!(Fruit::from_name("green_apple"), Some(Fruit::Apple));
        for other in ["", "Apple", "Pear", " pear"] {
            assert_eq!(Fruit::from_name(other), None, "{other:?}");
        }
    }

    #[test]
    fn a_displayed_name_is_padded() {
        assert_eq!(format!("{:6}|", Fruit::Pear), "pear  |");
    }
}
