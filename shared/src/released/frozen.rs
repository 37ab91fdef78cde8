//! Declares a frozen copy of a struct, and converts between the copy and today's type.

/// A released type that stands for one of today.
pub(super) trait Frozen {
    type Current;

    /// `current` without what was added since the release.
    fn freeze(current: Self::Current) -> Self;

    /// Today's value, with nothing in the added fields.
    fn thaw(&self) -> Self::Current;
}

impl<T: Frozen> Frozen for Vec<T> {
    type Current = Vec<T::Current>;

    fn freeze(current: Self::Current) -> Self {
        current.into_iter().map(T::freeze).collect()
    }

    fn thaw(&self) -> Self::Current {
        thaw_all(self)
    }
}

pub(super) fn thaw_all<T: Frozen>(frozen: &[T]) -> Vec<T::Current> {
    frozen.iter().map(T::thaw).collect()
}

/// The item of `frozen` that is at the place of `found` in `current`, which is the same list in today's type.
pub(super) fn counterpart<'f, 'c, F, C: 'c>(
    frozen: impl IntoIterator<Item = &'f F>,
    current: impl IntoIterator<Item = &'c C>,
    found: &C,
) -> Option<&'f F> {
    let mut pairs = frozen.into_iter().zip(current);
    pairs.find_map(|(frozen, current)| std::ptr::eq(current, found).then_some(frozen))
}

/// Declares a struct with the released fields of the type after `of`. A field whose type is frozen too is marked
/// `as frozen`. `added` has the values of the newer fields.
macro_rules! frozen {
    (
        $(#[$attribute:meta])*
        struct $name:ident of $($current:ident)::+ {
            $($(#[$doc:meta])* $field:ident: $type:ty $(as $mark:ident)?,)*
        }
        $(added { $($added:tt)* })?
    ) => {
        $(#[$attribute])*
        pub struct $name { $($(#[$doc])* pub $field: $type,)* }

        impl Frozen for $name {
            type Current = $($current)::+;

            fn freeze(current: Self::Current) -> Self {
                Self { $($field: frozen!(@freeze current.$field $(, $mark)?),)* }
            }

            fn thaw(&self) -> Self::Current {
                let Self { $($field,)* } = self;
                $($current)::+ { $($field: frozen!(@thaw $field $(, $mark)?),)* $($($added)*)? }
            }
        }
    };
    (@freeze $value:expr) => { $value };
    (@freeze $value:expr, frozen) => { Frozen::freeze($value) };
    (@thaw $value:expr) => { Clone::clone($value) };
    (@thaw $value:expr, frozen) => { Frozen::thaw($value) };
}
pub(super) use frozen;

/// Gives frozen types the JSON of today's types, without the added fields.
macro_rules! json_of_current {
    ($($name:ident),+) => {$(
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                self.thaw().serialize(serializer)
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                serde::Deserialize::deserialize(deserializer).map(Self::freeze)
            }
        }

        #[cfg(feature = "schemas")]
        impl schemars::JsonSchema for $name {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                <Self as Frozen>::Current::schema_name()
            }

            fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
                <Self as Frozen>::Current::json_schema(generator)
            }
        }
    )+};
}
pub(super) use json_of_current;
