//! Declares a group of keys that a job can inherit from `[defaults]`.

use super::{Field, InvalidValue, Section, Value};

/// Declares a struct with two methods: `read` parses the keys of one table, and `with_defaults` fills in the absent
/// ones from another.
///
/// Each field is followed by a function that reads it from a [`Section`]: [`key`] for a single key, or the `read` of a
/// nested group. A value in the job replaces the default, unless `#[merge(FUNCTION)]` combines the two. Messages list
/// the keys in the order of the fields.
macro_rules! key_group {
    (
        $(#[doc = $doc:literal])*
        pub struct $name:ident {
            $(
                $(#[doc = $field_doc:literal])*
                $(#[merge($merge:expr)])?
                $visibility:vis $field:ident: $type:ty = $read:expr,
            )+
        }
    ) => {
        $(#[doc = $doc])*
        #[derive(Clone, Debug, Default)]
        pub struct $name {
            $($(#[doc = $field_doc])* $visibility $field: $type,)+
        }

        impl $name {
            pub fn read(section: &mut $crate::config::document::Section<'_>) -> Self {
                Self { $($field: $read(section),)+ }
            }

            pub fn with_defaults(&self, defaults: &Self) -> Self {
                Self { $($field: key_group!(@inherit self.$field, &defaults.$field $(, $merge)?),)+ }
            }
        }
    };
    (@inherit $own:expr, $default:expr) => { $own.with_defaults($default) };
    (@inherit $own:expr, $default:expr, $merge:expr) => { $own.merged($default, $merge) };
}

pub(crate) use key_group;

/// Returns a function that calls [`Section::field`].
pub fn key<'a, T>(
    name: &'static str,
    read: impl FnOnce(&Value<'a>) -> Result<T, InvalidValue>,
) -> impl FnOnce(&mut Section<'a>) -> Field<T> {
    move |section| section.field(name, read)
}

/// Like [`key`], but messages never show the value.
pub fn secret_key<'a, T>(
    name: &'static str,
    read: impl FnOnce(&Value<'a>) -> Result<T, InvalidValue>,
) -> impl FnOnce(&mut Section<'a>) -> Field<T> {
    move |section| section.secret_field(name, read)
}
